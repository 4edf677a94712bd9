package entry

import "encoding/binary"

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

func appendList(dst []byte, l [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(l)))
	for _, b := range l {
		dst = appendBytes(dst, b)
	}
	return dst
}

// appendNumbers encodes numbers as uvarints.
func appendNumbers(dst []byte, numbers ...uint32) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

// reader cuts fields off src; after the first that is malformed it returns zeros.
type reader struct {
	src []byte
	bad bool
	// lists is room for those of many rows.
	lists [][]byte
	made  int // lists so far
}

func (r *reader) fail() { r.bad, r.src = true, nil }

// done reports whether everything was read and well-formed.
func (r *reader) done() bool { return !r.bad && len(r.src) == 0 }

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.src)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.src = r.src[n:]
	return v
}

func (r *reader) uint32() uint32 {
	v := r.uvarint()
	if v != uint64(uint32(v)) {
		r.fail()
		return 0
	}
	return uint32(v)
}

func (r *reader) uint64() uint64 {
	if len(r.src) < 8 {
		r.fail()
		return 0
	}
	v := binary.BigEndian.Uint64(r.src)
	r.src = r.src[8:]
	return v
}

// count reads how many items of at least size bytes follow.
func (r *reader) count(size int) int {
	v := r.uvarint()
	if v > uint64(len(r.src)/size) {
		r.fail()
		return 0
	}
	return int(v)
}

// flags reads a byte that has no other bits than known.
func (r *reader) flags(known byte) byte {
	if len(r.src) == 0 || r.src[0]&^known != 0 {
		r.fail()
		return 0
	}
	b := r.src[0]
	r.src = r.src[1:]
	return b
}

func (r *reader) bytes() []byte {
	n := r.uvarint()
	if n > uint64(len(r.src)) {
		r.fail()
		return nil
	}
	return r.take(int(n))
}

// take cuts off n bytes.
func (r *reader) take(n int) []byte {
	if len(r.src) < n {
		r.fail()
		return nil
	}
	b := r.src[:n:n]
	r.src = r.src[n:]
	return b
}

func (r *reader) list() [][]byte {
	n := r.count(1)
	if n == 0 {
		return nil
	}
	l := r.room(n)
	for i := range l {
		l[i] = r.bytes()
	}
	return l
}

// room is a list of n. The first ones are made alone, as most entries have one row, which has two lists.
func (r *reader) room(n int) [][]byte {
	const alone, rows = 4, 256
	if r.made++; r.made <= alone {
		return make([][]byte, n)
	}
	if len(r.lists) < n {
		r.lists = make([][]byte, max(n, rows))
	}
	l := r.lists[:n:n]
	r.lists = r.lists[n:]
	return l
}
