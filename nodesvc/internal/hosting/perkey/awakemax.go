package perkey

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
)

// makeRoom returns the activation that has to end before another program may start, or nil. The roster is locked.
func (r *roster) makeRoom() (*activation, error) {
	var awake []*activation
	for _, a := range r.activations {
		if a.serves() && !a.entry.hasSuccessor {
			awake = append(awake, a)
		}
	}
	lacksMemory := r.config.MemoryMax > 0 && r.memoryOfAll > r.config.MemoryMax
	if !decide.NeedsRoom(len(awake), r.config.AwakeMax, lacksMemory) {
		return nil, nil
	}
	i, isFound := decide.WhoMakesRoom(describe(awake))
	if !isFound {
		return nil, api.NewProblem(api.CodeOverloaded, "the node runs as many programs as --awake-max and --memory-max allow, and none is idle")
	}
	awake[i].stopFor("it was idle, and another key needs the room")
	awake[i].entry.hasSuccessor = true
	return awake[i], nil
}

// describe returns what decides which of some activations make room. The roster is locked.
func describe(activations []*activation) []decide.Program {
	programs := make([]decide.Program, len(activations))
	for i, a := range activations {
		programs[i] = decide.Program{IsStopping: a.stopping.Err() != nil, Idle: idleTime(a), LastUsed: a.entry.lastUsed, Memory: a.entry.memory}
	}
	return programs
}

// roomToStay returns how many more programs may run without requests. The roster is locked.
func (r *roster) roomToStay() int {
	room := r.config.AwakeMax * 4 / 5
	for _, a := range r.activations {
		if a.entry.staysAwake {
			room--
		}
	}
	return room
}
