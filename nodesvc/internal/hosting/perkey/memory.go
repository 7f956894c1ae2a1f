package perkey

import (
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
)

const (
	// memoryShare says that memory is short while less than one part in so many is free.
	memoryShare = 5
	// yieldInterval is the time between two looks at the free memory.
	yieldInterval = time.Second
)

// yieldMemory stops idle programs while the machine or its cgroup is short of memory, the one idle longest first. It leaves each its
// IdleDefault, so that a long Idle is as safe as that one, and causes no more starts.
func (k *Keeper) yieldMemory(total, free uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, a := range k.tokens {
		if a.stopping.Err() != nil {
			free += a.memory
		}
	}
	wanted := total / memoryShare
	if free < wanted {
		k.freeMemory(wanted-free, IdleDefault)
	}
}

// freeMemory stops programs that have been idle for a time, until they have some bytes together. The Keeper is locked.
func (k *Keeper) freeMemory(bytes uint64, idle time.Duration) {
	running := slices.Collect(maps.Values(k.tokens))
	for _, i := range decide.WhoFreesMemory(describe(running), bytes, idle) {
		running[i].stopFor("it was idle, and the node lacks memory")
	}
}
