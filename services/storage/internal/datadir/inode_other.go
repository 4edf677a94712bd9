//go:build !linux

package datadir

import "os"

// leadsTo reports whether a path leads to a file.
func leadsTo(path string, file os.FileInfo) (bool, error) { return statLeadsTo(path, file) }
