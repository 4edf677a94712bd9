package datadir

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// TestALogHasWhatWasAppendedAndThenZeros: after each flush and after Close, whatever the sizes of the writes.
func TestALogHasWhatWasAppendedAndThenZeros(t *testing.T) {
	for name, misaligned := range map[string]bool{"aligned": false, "alignment refused": true} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "1.log")
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			w, err := openLogWriter(path)
			if err != nil {
				t.Fatal(err)
			}
			if misaligned {
				w.buffer = alignedBytes(len(w.buffer) + 1)[1:]
			}
			var want []byte
			rng := rand.New(rand.NewPCG(3, 4))
			sizes := []int{blockBytes, 1, blockBytes - 1, collectedMax, 0, 300, smallWriteMax, 2*collectedMax + 5}
			for range 100 {
				sizes = append(sizes, rng.IntN(3*blockBytes))
			}
			for i, size := range sizes {
				record := bytes.Repeat([]byte{byte(1 + i)}, size)
				if n, err := w.Write(record); n != size || err != nil {
					t.Fatalf("wrote %d of %d bytes: %v", n, size, err)
				}
				if want = append(want, record...); i%3 == 2 || i == len(sizes)-1 {
					continue
				}
				if err := w.flush(); err != nil {
					t.Fatal(err)
				}
				wantLog(t, path, want)
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
			wantLog(t, path, want)
		})
	}
}

func wantLog(t *testing.T, path string, want []byte) {
	t.Helper()
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got = bytes.TrimRight(got, "\x00"); !bytes.Equal(got, want) {
		t.Fatalf("the file has %d bytes before its zeros, which differ from the %d that were appended", len(got), len(want))
	}
}
