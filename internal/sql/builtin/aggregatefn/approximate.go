package aggregatefn

import (
	"hash/fnv"
	"math"
	"math/bits"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares approx_count_distinct. A group keeps the hashes of its first values, so small counts are exact.
// Then it changes to a HyperLogLog sketch, whose standard error is 1.6 %.

const (
	registerBits = 12
	registers    = 1 << registerBits
	// hashesMax hashes take as much memory as the registers.
	hashesMax = registers / 8
)

func init() {
	builtin.Register(builtin.Function{
		Name: "approx_count_distinct", Aliases: []string{"approx_distinct"}, Args: builtin.Args(types.Any), Result: types.Int8,
		Aggregate: func(c *builtin.Call) builtin.Accumulator {
			h, ok := c.Cache.(*hasher)
			if !ok {
				h = &hasher{appendKey: c.Args[0].KeyEncoder()}
				c.Cache = h
			}
			return &sketch{call: c, hasher: h}
		},
	})
}

// hasher serves all groups of a call. It has no random seed, so that a query gives the same estimate every time.
type hasher struct {
	appendKey func(dst []byte, d datum.Datum) []byte
	key       []byte
}

func (h *hasher) hash(d datum.Datum) uint64 {
	h.key = h.appendKey(h.key[:0], d)
	sum := fnv.New64a()
	_, _ = sum.Write(h.key) // a hash never fails
	// FNV mixes its high bits poorly. These are the final steps of SplitMix64.
	x := sum.Sum64()
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

type sketch struct {
	call   *builtin.Call
	hasher *hasher
	// hashes are sorted. They are used while ranks is nil.
	hashes []uint64
	// ranks holds for each register the greatest position of the first set bit among its hashes.
	ranks []uint8
}

func (s *sketch) Add(args []datum.Datum) error {
	hash := s.hasher.hash(args[0])
	if s.ranks != nil {
		s.record(hash)
		return s.call.Work(args[0].Size())
	}
	if at, found := slices.BinarySearch(s.hashes, hash); !found {
		if err := s.call.Hold(16); err != nil { // with spare capacity, which later pays for the registers
			return err
		}
		s.hashes = slices.Insert(s.hashes, at, hash)
	}
	if len(s.hashes) > hashesMax {
		s.ranks = make([]uint8, registers)
		for _, hash := range s.hashes {
			s.record(hash)
		}
		s.hashes = nil
	}
	return s.call.Work(args[0].Size())
}

func (s *sketch) record(hash uint64) {
	register := &s.ranks[hash%registers]
	*register = max(*register, uint8(bits.LeadingZeros64(hash|registers/2))+1)
}

func (s *sketch) Result() (datum.Datum, error) {
	if s.ranks == nil {
		return datum.Int(int64(len(s.hashes))), nil
	}
	var sum, empty float64
	for _, rank := range s.ranks {
		sum += 1 / float64(uint64(1)<<rank)
		if rank == 0 {
			empty++
		}
	}
	const alpha = 0.7213 / (1 + 1.079/registers)
	estimate := alpha * registers * registers / sum
	if estimate <= 2.5*registers && empty > 0 { // the number of empty registers tells small counts better
		estimate = registers * math.Log(registers/empty)
	}
	return datum.Int(int64(math.Round(estimate))), s.call.Work(registers)
}
