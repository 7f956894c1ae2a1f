package controlplane

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/upgrade"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/nodeadvice"
)

// levelInterval is the time between two looks at the builds of all processes, while the cluster lacks the highest level.
const levelInterval = 250 * time.Millisecond

// buildWatch holds what the leader knows of the builds of nodes and proxies.
type buildWatch struct {
	oldest int // the level that every process must support

	mu       sync.Mutex
	watch    *upgrade.Watch // nil if the cluster has the highest level
	next     *api.NextLevel
	looked   time.Time
	oldNodes map[api.NodeID]oldProcess
}

// oldProcess is the process of a node that is too old.
type oldProcess struct {
	nonce   string
	refusal *api.Problem
}

// recordNode takes the build from a node's beat, and refuses a node that is too old. That node registers again, and checkNode ends it.
func (w *buildWatch) recordNode(node *ringstate.Node, beat api.Beat, settings api.Settings) *api.Problem {
	registration := node.Registration
	if nodeadvice.IsByHand(registration) || beat.Load == nil { // only a regular beat has the level
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if refusal := w.checkLevel(registration.ID, beat.Level, settings); refusal != nil {
		w.oldNodes[registration.ID] = oldProcess{registration.Nonce, refusal}
		return api.NewProblem(api.CodeUnknownSession, "%s", refusal.Detail).WithNext("%s", refusal.Next)
	}
	if w.watch != nil {
		w.watch.RecordNode(registration.ID, node.Session, beat.Level)
	}
	return nil
}

// checkLevel refuses a node whose build cannot run in a service with these settings.
func (w *buildWatch) checkLevel(id api.NodeID, level int, settings api.Settings) *api.Problem {
	switch {
	case level < w.oldest:
		return api.TooOld("node " + string(id))
	case level < api.GroupsLevel && settings.Groups != 0:
		return api.NewProblem(api.CodeUnsupported, "the release of node %s does not know the setting groups", id).WithNext("replace its binary")
	default:
		return nil
	}
}

// checkNode refuses the registration of a process whose beat has shown that it is too old.
func (w *buildWatch) checkNode(registration api.Registration) *api.Problem {
	w.mu.Lock()
	defer w.mu.Unlock()
	if old, isKnown := w.oldNodes[registration.ID]; isKnown && old.nonce == registration.Nonce {
		return old.refusal
	}
	return nil
}

func (w *buildWatch) recordProxy(id api.ProxyID, beat api.ProxyBeat) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.watch != nil {
		w.watch.RecordProxy(id, beat)
	}
}

func (w *buildWatch) forSuccessor(now time.Time) api.RosterUpgrade {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.watch == nil {
		return api.RosterUpgrade{}
	}
	return w.watch.ForSuccessor(now)
}

// NextLevel says when the cluster gets a higher level. It is nil if there is none, and on other members than the leader.
func (b *beats) NextLevel() *api.NextLevel {
	leader := b.local.leading.Load()
	if leader == nil || b.local.State().Level >= api.LevelSupported {
		return nil
	}
	leader.builds.mu.Lock()
	defer leader.builds.mu.Unlock()
	return leader.builds.next
}

// watchBuilds continues the wait of the previous leader.
func (l *leader) watchBuilds() {
	l.builds.oldest, l.builds.oldNodes = l.config.levelOldest(), make(map[api.NodeID]oldProcess)
	if state := l.local.State(); state.Level < api.LevelSupported && !state.Settings.Added {
		known, began := l.roster.upgrade()
		l.builds.watch = upgrade.NewWatch(api.LevelSupported, known, began)
	}
}

// raiseLevel gives the cluster the highest level when that is due.
func (l *leader) raiseLevel(ctx context.Context, now time.Time) {
	if !l.isLevelDue(now) {
		return
	}
	result, err := l.proposer.ProposeExclusive(ctx, bySystem, func(state *fsm.State) (fsm.Command, error) {
		if fsm.IsLevelHeld(state) { // an operator may just have asked for that
			return nil, nil
		}
		return fsm.Level{Level: api.LevelSupported}, nil
	})
	if err == nil && result.Index > 0 {
		l.logger.Info("level raised", "to", api.LevelSupported)
	}
}

func (l *leader) isLevelDue(now time.Time) bool {
	state, w := l.local.State(), &l.builds
	w.mu.Lock()
	defer w.mu.Unlock()
	if state.Level >= api.LevelSupported {
		w.watch, w.next = nil, nil
	}
	if w.watch == nil || now.Sub(w.looked) < levelInterval || l.roster.Roster() == nil { // without a roster, proxies may be missing
		return false
	}
	all := upgrade.Processes{Members: l.members.Members()}
	l.trackers.use(func(_ *liveness.Tracker, proxies *liveness.Fleet) { all.Proxies = proxies.Roster(now) })
	for _, node := range state.Nodes.List() {
		if !nodeadvice.IsByHand(node.Registration) {
			all.Nodes = append(all.Nodes, upgrade.Node{ID: node.Registration.ID, Session: node.Session, IsUp: node.Status == api.NodeUp})
		}
	}
	next := w.watch.Update(all, l.config.LevelDelay, now)
	if fsm.IsLevelHeld(state) {
		next.Due = time.Time{}
	}
	isDue := len(all.Members) > 0 && !next.Due.IsZero() && !now.Before(next.Due)
	next.Due = next.Due.UTC()
	w.next, w.looked = &next, now
	return isDue
}
