package perkey

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/stall"
)

// state says where a run is. The package's comment draws the states.
type state int

const (
	stateWaiting  state = iota // for room, and for the slot
	statePlacing               // the directory and the release
	stateStarting              // until the first cut is replicated
	stateServing               // requests enter
	stateDraining              // those in progress finish
	stateStopping              // the program has its time after SIGTERM
	stateSaving                // the last cut; if that fails, its writes are undone
	stateUndoing               // what the program has written since the last cut
	stateAborting              // a failed start is undone, and judged
	stateClosing               // the key's log gets the reason, and the release is let go
	stateEnded
)

// run is one start of a key's program, up to its end. It is the job of an activation of kindServe.
//
// Only the activation's goroutine changes a run. Other goroutines ask it to stop (activation.stopFor), or report a failure (cutter.fail).
type run struct {
	*activation
	runner    *runner
	mayCreate bool
	reason    string // of the start, for the key's log

	// Others may read these once activation.ready is closed.
	recipe  program.Recipe
	program *program.Program // nil: none was started
	stalls  *stall.Watch     // nil: it has not become ready

	state    state
	began    time.Time // when it left stateWaiting
	startErr error     // why it is in stateAborting
	result   error     // for the requests that have waited in vain; nil: they wait for the next activation
	crash    error     // of the program; nil: it has not failed. Others may read it once activation.ended is closed
}

// serve is the job of an activation that runs the key's program.
func (n *runner) serve(a *activation, w wakeup) error {
	r := &run{activation: a, runner: n, mayCreate: w.mayCreate, reason: w.reason, state: stateWaiting}
	a.run = r
	if w.predecessor != nil {
		<-w.predecessor.ended
	}
	err := n.holder.recorded(false, r.follow)(a)
	r.state = stateEnded // also if it has not got the slot
	return err
}

// follow goes through the states for which the run needs its slot.
func (r *run) follow(*activation) error {
	r.began, r.state = time.Now(), statePlacing
	for r.state != stateEnded {
		r.state = r.step()
	}
	return r.result
}

// step does the work of the run's state, and returns the next state.
func (r *run) step() state {
	switch r.state {
	case statePlacing:
		return r.place()
	case stateStarting:
		return r.start()
	case stateServing:
		return r.serve()
	case stateDraining:
		return r.drain()
	case stateStopping:
		return r.stopProgram()
	case stateSaving:
		return r.save()
	case stateUndoing:
		return r.undo()
	case stateAborting:
		return r.abort()
	case stateClosing:
		return r.close()
	default:
		return stateEnded
	}
}
