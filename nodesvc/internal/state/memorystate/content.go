package memorystate

import "hash/maphash"

var seed = maphash.MakeSeed()

// content identifies a state by its size and checksum. It does not change.
type content struct {
	size int
	hash maphash.Hash
}

func contentOf(state []byte) *content {
	c := new(content)
	c.hash.SetSeed(seed)
	return c.with(state)
}

// with returns the content after a record was appended to the state.
func (c *content) with(record []byte) *content {
	next := *c
	next.size += len(record)
	_, _ = next.hash.Write(record) // never fails
	return &next
}

// equals reports whether both are known, and the same.
func (c *content) equals(other *content) bool {
	return c != nil && other != nil && c.size == other.size && c.hash.Sum64() == other.hash.Sum64()
}
