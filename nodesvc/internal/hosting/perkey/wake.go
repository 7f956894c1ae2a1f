package perkey

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
)

// wakeup says why and when a key's program starts.
type wakeup struct {
	mayCreate   bool
	reason      string      // for the key's log
	predecessor *activation // has to end first, to make room; nil: there is room
}

// wake gives a sleeping key an activation that runs its program. The roster is locked.
func (r *roster) wake(key []byte, slot api.Slot, w wakeup) (*activation, error) {
	if problem := r.config.Node.CheckSuspended(key); problem != nil { // since the guard has looked
		return nil, problem
	}
	if b := r.backoffs[string(key)]; time.Now().Before(b.until) && b.revision == r.config.Node.Programs().Revision {
		return nil, b.problem()
	}
	var err error
	w.predecessor, err = r.makeRoom()
	if err != nil {
		return nil, err
	}
	return r.begin(key, slot, kindServe, func(a *activation) error { return r.serve(a, w) })
}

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

// wakeAll wakes those of some keys that are free, to stay awake. It returns for how many there is no room.
func (r *roster) wakeAll(slots map[api.Slot]wakeList) (left int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	room := r.roomToStay()
	for slot, list := range slots {
		for _, key := range list.keys {
			if !r.isFree(key) {
				continue
			}
			if room <= 0 {
				left++
				continue
			}
			a, err := r.wake(key, slot, wakeup{reason: "because the key is always awake"})
			if err == nil { // otherwise the key is suspended, or backs off
				a.entry.staysAwake = true
				room--
			}
		}
	}
	return left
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
