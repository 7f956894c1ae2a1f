package upstream

import "sync/atomic"

// Budget limits the memory that all bodies together take beyond a small part of each. This bounds what clients cost that hold back
// the ends of their bodies, or whose nodes do not read, however many they are.
type Budget struct {
	limit    int64
	reserved atomic.Int64
	whole    *Budget     // of a share; nil otherwise
	isShared atomic.Bool // the shares must leave a reserve
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int64) *Budget { return &Budget{limit: limit} }

// Share returns a budget for one of several users. It takes its bytes from b.
func (b *Budget) Share() *Budget { return &Budget{limit: b.limit, whole: b} }

// SetShared says whether each share must leave a reserve for the others, by [ShareLeft]. Otherwise one may take all bytes.
func (b *Budget) SetShared(isShared bool) { b.isShared.Store(isShared) }

// heldPerFree is how much one user may hold for each unit that is still free. One user can take 80 %, and two can take 89 %.
// Limit (proxies): with several services, how many times as many connections, or bytes of buffers, one service may hold as are free.
const heldPerFree = 4

// ShareLeft returns how much more one of several users may take of a resource, or a negative number if it holds too much. However many
// users take all they can, some of the resource stays free for the others. That is the dynamic threshold of Choudhury and Hahne (1998).
func ShareLeft(held, free int64) int64 {
	return free - (held+free+heldPerFree)/(heldPerFree+1)
}

// Reserve reserves n bytes, or returns false if fewer are left.
func (b *Budget) Reserve(n int) bool {
	if b.whole != nil && (int64(n) > b.Left() || !b.whole.Reserve(n)) {
		return false
	}
	if b.reserved.Add(int64(n)) <= b.limit {
		return true
	}
	b.Release(n)
	return false
}

// Release returns n bytes that were reserved.
func (b *Budget) Release(n int) {
	b.reserved.Add(-int64(n))
	if b.whole != nil {
		b.whole.Release(n)
	}
}

// Reserved returns how many bytes are reserved.
func (b *Budget) Reserved() int64 { return b.reserved.Load() }

// Left returns how many bytes can still be reserved.
func (b *Budget) Left() int64 {
	switch {
	case b.whole == nil:
		return max(0, b.limit-b.Reserved())
	case b.whole.isShared.Load():
		return max(0, ShareLeft(b.Reserved(), b.whole.Left()))
	default:
		return b.whole.Left()
	}
}
