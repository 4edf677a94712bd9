package importer

import "io"

const (
	// aheadBytes is the size of a piece that is unpacked ahead, aheadMax how many there may be. Together they fit into a processor's cache.
	aheadBytes = 256 << 10
	aheadMax   = 4
)

// ahead unpacks a file while what came before is worked on.
type ahead struct {
	pieces chan []byte
	spare  chan []byte
	stop   chan struct{}
	err    error // set before pieces is closed

	piece, rest []byte
}

func readAhead(r io.Reader) *ahead {
	a := &ahead{pieces: make(chan []byte, aheadMax), spare: make(chan []byte, aheadMax+2), stop: make(chan struct{})}
	go a.run(r)
	return a
}

func (a *ahead) run(r io.Reader) {
	defer close(a.pieces)
	for {
		var piece []byte
		select {
		case piece = <-a.spare:
		default:
			piece = make([]byte, aheadBytes)
		}
		n, err := 0, error(nil)
		for n < len(piece) && err == nil {
			var some int
			some, err = r.Read(piece[n:])
			n += some
		}
		select {
		case a.pieces <- piece[:n]:
		case <-a.stop:
			return
		}
		if err != nil {
			a.err = err
			return
		}
	}
}

func (a *ahead) Read(p []byte) (int, error) {
	for len(a.rest) == 0 {
		piece, more := <-a.pieces
		if !more {
			return 0, a.err
		}
		if a.piece != nil {
			a.spare <- a.piece[:aheadBytes]
		}
		a.piece, a.rest = piece, piece
	}
	n := copy(p, a.rest)
	a.rest = a.rest[n:]
	return n, nil
}

// Close ends the reading.
func (a *ahead) Close() error {
	close(a.stop)
	for range a.pieces { // until run has ended
	}
	return nil
}
