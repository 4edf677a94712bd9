package datadir

// Pebble appends records to its write-ahead log, and syncs. This file collects the records and writes them when the sync is
// asked for, in whole blocks and past the page cache: nobody reads a log before the next start, and finding and writing back
// its dirty pages is about a tenth of the time of a small sync. The file has the same bytes as with plain writes, and is synced
// by the same call. Bytes that were never synced are lost with the process, as they would be with the machine.

import (
	"errors"
	"os"
	"syscall"
	"unsafe"
)

const (
	// blockBytes is the alignment of offsets, lengths and memory. Direct I/O requires it.
	blockBytes = 4 << 10
	// collectedMax bounds the bytes that wait for a sync. More are written without waiting.
	collectedMax = 1 << 20
	// zeroedAhead is how many zeros a small write takes along when it enters blocks that were never written. The first write to
	// a preallocated block changes the file's metadata, which its sync must store too. This way one sync pays for many blocks.
	zeroedAhead = 128 << 10
	// smallWriteMax is the largest write that does so. For larger ones the zeros would cost more than they save.
	smallWriteMax = 16 << 10
)

// logWriter appends to a new file. It is for one goroutine at a time.
type logWriter struct {
	file   *os.File
	direct bool
	// buffer holds the file from the offset start, which is that of a block. Its first used bytes are data, of which the first
	// written are in the file. The rest is zeros.
	buffer        []byte
	start         int64
	used, written int
	// touched is the offset up to which the file's blocks have been written, if only with zeros.
	touched int64
}

func openLogWriter(path string) (*logWriter, error) {
	w := &logWriter{buffer: alignedBytes(collectedMax + zeroedAhead), direct: directIO != 0}
	var err error
	if w.file, err = os.OpenFile(path, os.O_WRONLY|directIO, 0); err != nil { // not every file system has direct I/O
		w.direct = false
		w.file, err = os.OpenFile(path, os.O_WRONLY, 0)
	}
	return w, err
}

func alignedBytes(n int) []byte {
	b := make([]byte, n+blockBytes)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % blockBytes)
	return b[skip : skip+n]
}

// Write appends p. It is in the file after flush.
func (w *logWriter) Write(p []byte) (n int, err error) {
	for n < len(p) {
		if w.used == collectedMax {
			if err := w.flush(); err != nil {
				return n, err
			}
		}
		copied := copy(w.buffer[w.used:collectedMax], p[n:])
		w.used, n = w.used+copied, n+copied
	}
	return n, nil
}

// flush writes what was appended. The last block is written again by the next flush, as the page cache would do.
func (w *logWriter) flush() error {
	if w.written == w.used {
		return nil
	}
	length := (w.used + blockBytes - 1) / blockBytes * blockBytes
	if w.start+int64(length) > w.touched && length <= smallWriteMax {
		length += zeroedAhead
	}
	if err := w.writeBuffer(length); err != nil {
		return err
	}
	w.touched = max(w.touched, w.start+int64(length))
	if full := w.used / blockBytes * blockBytes; full > 0 {
		rest := copy(w.buffer, w.buffer[full:w.used])
		clear(w.buffer[rest:w.used])
		w.start, w.used = w.start+int64(full), rest
	}
	w.written = w.used
	return nil
}

func (w *logWriter) writeBuffer(length int) error {
	_, err := w.file.WriteAt(w.buffer[:length], w.start)
	if !w.direct || !errors.Is(err, syscall.EINVAL) {
		return err
	}
	// The file system accepts direct I/O when a file is opened, but not with this alignment.
	cached, err := os.OpenFile(w.file.Name(), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = w.file.Close()
	w.file, w.direct = cached, false
	return errors.Join(err, w.writeBuffer(length))
}

// Close writes what is left, without a sync.
func (w *logWriter) Close() error {
	err := w.flush()
	return errors.Join(err, w.file.Close())
}
