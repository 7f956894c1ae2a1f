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

func (r *roster) noteMemory(a *activation, bytes uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a.entry.memory = bytes
}

// limitMemory stops idle programs while all have more than MemoryMax.
func (r *roster) limitMemory() (hasPrograms bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.memoryOfAll = 0
	staying := uint64(0)
	for _, a := range r.tokens {
		r.memoryOfAll += a.entry.memory
		if a.stopping.Err() == nil {
			staying += a.entry.memory
		}
	}
	if r.config.MemoryMax > 0 && staying > r.config.MemoryMax {
		r.freeMemory(staying-r.config.MemoryMax, 0)
	}
	return len(r.tokens) > 0
}

// yieldMemory stops idle programs while the machine or its cgroup is short of memory, the one idle longest first. It leaves each its
// IdleDefault, so that a long Idle is as safe as that one, and causes no more starts.
func (r *roster) yieldMemory(total, free uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.tokens {
		if a.stopping.Err() != nil {
			free += a.entry.memory
		}
	}
	wanted := total / memoryShare
	if free < wanted {
		r.freeMemory(wanted-free, IdleDefault)
	}
}

// freeMemory stops programs that have been idle for a time, until they have some bytes together. The roster is locked.
func (r *roster) freeMemory(bytes uint64, idle time.Duration) {
	running := slices.Collect(maps.Values(r.tokens))
	for _, i := range decide.WhoFreesMemory(describe(running), bytes, idle) {
		running[i].stopFor("it was idle, and the node lacks memory")
	}
}
