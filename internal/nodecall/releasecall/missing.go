package releasecall

import "github.com/stead-io/stead/api"

// Missing has the keys that cannot start, because the cluster knows no release that they may run.
type Missing struct {
	Slots []api.Slot          `json:"slots"` // that were searched
	Keys  ByRelease[KeyCount] `json:"keys"`  // by the release that they have run or are pinned to
}

// KeyCount is a number of keys, with examples.
type KeyCount struct {
	Count  int      `json:"count"`
	Pinned int      `json:"pinned"` // of these
	Some   SomeKeys `json:"some"`
}

// Add adds other keys.
func (c *KeyCount) Add(other KeyCount) {
	c.Count += other.Count
	c.Pinned += other.Pinned
	c.Some.Add(other.Some)
}
