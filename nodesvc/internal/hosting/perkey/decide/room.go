package decide

import (
	"slices"
	"time"
)

// idleMin is how long a program has to be unused before it makes room: the request that has woken it may be on its way back.
const idleMin = 50 * time.Millisecond

// Program is what decides whether a program has to make room.
type Program struct {
	IsStopping bool
	Idle       time.Duration // negative while it starts or works
	LastUsed   time.Time
	Memory     uint64 // bytes
}

// NeedsRoom reports whether one of the programs that are awake has to end before another may start.
func NeedsRoom(awake, awakeMax int, lacksMemory bool) bool {
	isFull := awake >= awakeMax || lacksMemory
	return isFull && awake > 0
}

// WhoMakesRoom returns the index of the program whose place another key gets: one that stops anyway, or else the idle one that was used
// longest ago.
func WhoMakesRoom(awake []Program) (index int, isFound bool) {
	index = slices.IndexFunc(awake, func(p Program) bool { return p.IsStopping })
	if index >= 0 {
		return index, true
	}
	idle := idleFirst(awake, 0)
	if len(idle) == 0 {
		return 0, false
	}
	return idle[0], true
}

// WhoFreesMemory returns the indexes of the programs to stop for some bytes, those first that were used longest ago. Each has been idle
// for a time at least, so together they may free less.
func WhoFreesMemory(programs []Program, bytes uint64, idle time.Duration) (indexes []int) {
	var freed uint64
	for _, i := range idleFirst(programs, idle) {
		if freed >= bytes {
			break
		}
		freed += programs[i].Memory
		indexes = append(indexes, i)
	}
	return indexes
}

// idleFirst returns the indexes of the programs that have been idle for a time and do not stop yet, the one used longest ago first.
func idleFirst(programs []Program, idle time.Duration) (indexes []int) {
	for i, p := range programs {
		if !p.IsStopping && p.Idle >= max(idle, idleMin) {
			indexes = append(indexes, i)
		}
	}
	slices.SortFunc(indexes, func(a, b int) int { return programs[a].LastUsed.Compare(programs[b].LastUsed) })
	return indexes
}
