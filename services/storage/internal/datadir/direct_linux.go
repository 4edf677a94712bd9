package datadir

import "syscall"

// directIO is the flag that opens a file for writes past the page cache.
const directIO = syscall.O_DIRECT
