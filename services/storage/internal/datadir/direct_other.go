//go:build !linux

package datadir

// directIO is no flag on this system: writes go through the page cache.
const directIO = 0
