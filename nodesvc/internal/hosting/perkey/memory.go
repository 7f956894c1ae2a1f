package perkey

import (
	"maps"
	"slices"
	"time"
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
	if free >= wanted {
		return
	}
	for _, a := range idleFirst(slices.Collect(maps.Values(k.tokens))) {
		if free < wanted && a.stopping.Err() == nil && a.idleTime() >= IdleDefault {
			free += a.memory
			a.stopFor("it was idle, and the node lacks memory")
		}
	}
}
