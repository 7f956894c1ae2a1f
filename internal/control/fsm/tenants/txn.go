package tenants

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// View reads the tenants of one state.
type View struct {
	parts *Parts

	info     *clusterinfo.Info
	history  history.View
	ring     ringstate.View
	archives *archives.State
}

// NewView returns the view of the tenants in a state with that head, history, ring and archives.
func NewView(parts *Parts, info *clusterinfo.Info, changes history.View, ring ringstate.View, archives *archives.State) View {
	return View{parts: parts, info: info, history: changes, ring: ring, archives: archives}
}

// Txn applies one command to the tenants.
type Txn struct {
	info          *clusterinfo.Info
	before, state View
	changes       *history.Recorder
	pins          Pins
	requests      Requests

	// repeatsPast says that the command only repeats what a snapshot has missed. A later snapshot must still count as later.
	repeatsPast bool
}

// Pins are the ring's pins during a command.
type Pins interface {
	// Unpin removes the pin of an encoded key, and reports whether there was one.
	Unpin(key string) bool
}

// Requests are the results of requests with an idempotency key. A request is known by that key and a digest.
type Requests interface {
	// HadResult reports whether a request had a result before this command. The problem is that another request has used the key.
	HadResult(key, digest string) (bool, *api.Problem)
	// StoreResult keeps the result of a request for its repetitions, unless the key is empty.
	StoreResult(key, digest string, change api.ChangeID, note string)
}

// NewTxn returns the transaction of a command. state is a shallow copy of before, which the command modifies.
func NewTxn(before, state View, changes *history.Recorder, pins Pins, requests Requests) Txn {
	return Txn{info: state.info, before: before, state: state, changes: changes, pins: pins, requests: requests}
}

// Command is a command that changes the tenants.
type Command interface {
	apply(t *Txn) *api.Problem
}

// Apply applies a command. If it returns a problem, the caller must discard the state.
func (t *Txn) Apply(command Command) *api.Problem {
	if ofKey, is := command.(keyCommand); is {
		if problem := t.state.CheckOwner(ofKey.ownedName()); problem != nil {
			return problem
		}
	}
	return command.apply(t)
}

// Found sets what only the founding of a cluster decides. level is the one that all founding members support.
func (t *Txn) Found(level int) {
	t.state.parts.Programs.LikeDocker = level >= clusterinfo.LikeDockerLevel
}

// LevelRaised is called after a command has set the cluster's level.
func (t *Txn) LevelRaised() {
	if t.before.info.Level < clusterinfo.RecoveryLevel {
		t.state.parts.Erasures.adoptRecords(t, t.before)
	}
}

// CheckRegistration refuses a node that could not serve the tenants.
func (t *Txn) CheckRegistration(r api.Registration) *api.Problem {
	return t.state.parts.CheckRegistration(r)
}

// NodeRemoved ends the erasures that have waited only for that node.
func (t *Txn) NodeRemoved() { t.state.parts.Erasures.endFinished(t) }

// ArchiveDisabled ends the erasures that have waited only for the archive.
func (t *Txn) ArchiveDisabled() { t.state.parts.Erasures.endFinished(t) }

// ReviseRestrictions makes nodes fetch the restrictions again.
func (t *Txn) ReviseRestrictions() { t.editRestrictions() }
