package datadir

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// leadsTo reports whether a path leads to a file. It does not ask for the file's times: Linux gives a file whose times were
// read a new time with its next write, and the sync after that write would have to store the inode too.
func leadsTo(path string, file os.FileInfo) (bool, error) {
	var now unix.Statx_t
	known, ok := file.Sys().(*syscall.Stat_t)
	if ok && unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO, &now) == nil && now.Mask&unix.STATX_INO != 0 &&
		now.Ino == known.Ino && unix.Mkdev(now.Dev_major, now.Dev_minor) == known.Dev {
		return true, nil
	}
	return statLeadsTo(path, file) // also where statx is missing or forbidden
}
