package upstream

import "sync/atomic"

// Budget limits the memory that all bodies together take beyond a small part of each. This bounds what clients cost that hold back
// the ends of their bodies, or whose nodes do not read, however many they are.
type Budget struct {
	limit    int64
	reserved atomic.Int64
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int64) *Budget { return &Budget{limit: limit} }

// Reserve reserves n bytes, or returns false if fewer are left.
func (b *Budget) Reserve(n int) bool {
	if b.reserved.Add(int64(n)) <= b.limit {
		return true
	}
	b.Release(n)
	return false
}

// Release returns n bytes that were reserved.
func (b *Budget) Release(n int) { b.reserved.Add(-int64(n)) }

// Reserved returns how many bytes are reserved.
func (b *Budget) Reserved() int64 { return b.reserved.Load() }

// Left returns how many bytes are not reserved.
func (b *Budget) Left() int64 { return max(0, b.limit-b.Reserved()) }
