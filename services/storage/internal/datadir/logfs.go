package datadir

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// logFS makes write-ahead logs at their full size (see Preallocate), and has a sync of one fail when the log's path does not lead to it any more: an open file takes writes and syncs as before when
// its folder is removed, renamed or hidden, and the next start would not find what was confirmed. It costs one look at the path for each sync.
type logFS struct {
	vfs.FS
	dir *Dir
}

// ForLogs is the file system for the Raft log.
func (d *Dir) ForLogs() vfs.FS {
	if d.info == nil {
		return d.FS
	}
	return logFS{d.FS, d}
}

// Create makes a file.
func (l logFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := l.FS.Create(path, category)
	if err != nil || !strings.HasSuffix(path, ".log") {
		return f, err
	}
	made, err := os.Stat(path)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	w, err := openLogWriter(path)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &logFile{File: f, writer: w, path: path, made: made, dir: l.dir}, nil
}

// Unwrap is the file system below.
func (l logFS) Unwrap() vfs.FS { return l.FS }

// logFile is written by its writer, and synced through the file that Pebble would use: a sync covers all descriptors of a file.
type logFile struct {
	vfs.File
	writer *logWriter
	path   string
	made   os.FileInfo
	dir    *Dir
}

// Preallocate reserves space, and lets the file count as so long at once: a sync then has data to write and no new length, which saves about a fifth of its
// time. What is behind the last record reads as zeros, which Pebble takes for the end of the log.
func (f *logFile) Preallocate(offset, length int64) error {
	if err := f.File.Preallocate(offset, length); err != nil {
		return err
	}
	return syscall.Ftruncate(int(f.Fd()), offset+length)
}

// Write appends to the log.
func (f *logFile) Write(p []byte) (int, error) { return f.writer.Write(p) }

// Sync makes durable what was written.
func (f *logFile) Sync() error {
	if err := f.writer.flush(); err != nil {
		return err
	}
	return f.there(f.File.Sync())
}

// SyncData does, without the file's times.
func (f *logFile) SyncData() error {
	if err := f.writer.flush(); err != nil {
		return err
	}
	return f.there(f.File.SyncData())
}

// SyncTo starts to sync a prefix of the log.
func (f *logFile) SyncTo(length int64) (fullSync bool, err error) {
	if err := f.writer.flush(); err != nil {
		return false, err
	}
	return f.File.SyncTo(length)
}

// Close closes both descriptors.
func (f *logFile) Close() error {
	err := f.writer.Close()
	return errors.Join(err, f.File.Close())
}

// there adds to the outcome of a sync whether the next start would find the file.
func (f *logFile) there(err error) error {
	if err != nil {
		return err
	}
	if same, err := leadsTo(f.path, f.made); same || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := f.dir.there(); err != nil {
		return err
	}
	return dberr.New(dberr.Unavailable, "%s was removed while the node was writing to it: restore it, then restart", f.path)
}

func statLeadsTo(path string, file os.FileInfo) (bool, error) {
	now, err := os.Stat(path)
	return err == nil && os.SameFile(file, now), err
}
