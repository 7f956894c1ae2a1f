package kv

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"
)

// entryVersion identifies one write: the process that made it, and its number among the writes of that process.
type entryVersion struct {
	Writer uint64 // chosen at random by each process
	Number uint64 // rises with each write: its time in µs since 1970, or the next free number
}

// ETag returns the version as a strong entity tag, with its quotes.
func (v entryVersion) ETag() string { return fmt.Sprintf(`"%016x-%x"`, v.Writer, v.Number) }

// timedNumberMin is the lowest number that is a time, in 2001. Earlier versions of Stead counted their writes from 1.
const timedNumberMin = 1e15

// time returns the time of the write; known is false if the version does not have it.
func (v entryVersion) time() (written time.Time, known bool) {
	return time.UnixMicro(int64(v.Number)), v.Number >= timedNumberMin
}

// versions generates the versions of one process.
type versions struct {
	writer uint64
	last   atomic.Uint64
}

func newVersions() *versions {
	var seed [8]byte
	_, _ = rand.Read(seed[:]) // never returns an error
	return &versions{writer: binary.BigEndian.Uint64(seed[:])}
}

func (v *versions) next() entryVersion {
	now := uint64(max(0, time.Now().UnixMicro()))
	for {
		last := v.last.Load()
		if next := max(now, last+1); v.last.CompareAndSwap(last, next) {
			return entryVersion{Writer: v.writer, Number: next}
		}
	}
}
