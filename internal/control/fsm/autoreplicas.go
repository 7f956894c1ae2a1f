package fsm

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// With the settings auto_replicas and auto_min_in_sync, the two numbers follow the nodes that the operator keeps in the cluster. So a failure
// never lowers them. The number of replicas changes with the plan for a join, a drain or a removal.

// nodesKept counts the nodes that no operator has drained, up to api.ReplicasMax.
func (s *State) nodesKept() (count int) {
	for _, node := range s.nodes.byIndex {
		count += countIf(node != nil && (!node.Draining || node.DiskFull))
		if count == api.ReplicasMax {
			break
		}
	}
	return count
}

// ReplicasDue returns the number of replicas that the next plan has. During a recovery, it is not known what the nodes hold.
func (s *State) ReplicasDue() int {
	if !s.Settings.AutoReplicas || s.InRecovery() {
		return s.Settings.Replicas
	}
	return s.Settings.ReplicasFor(s.nodesKept())
}

// followNodes ends every command. It sets min_in_sync, and asks for a plan if no other change leads to the number of replicas that is due.
func (t *txn) followNodes() {
	s := &t.state
	if needed := s.minInSyncDue(); needed != s.Settings.MinInSync {
		t.changeSettings(func(next *api.Settings) { next.MinInSync = needed })
	}
	if s.ReplicasDue() != s.Settings.Replicas && len(s.changes.pending) == 0 {
		t.addPendingAside("replicas", "the number follows the nodes")
	}
}

// minInSyncDue returns the setting min_in_sync. It rises only once every slot has a third copy, so that any node can restart.
func (s *State) minInSyncDue() int {
	switch is := s.Settings; {
	case !is.AutoMinInSync:
		return is.MinInSync
	case is.Replicas < api.ReplicasMax || s.nodesKept() < api.ReplicasMax:
		return 0
	case is.MinInSync == api.InSyncSafe || s.hasAllCopies():
		return api.InSyncSafe
	default:
		return 0
	}
}

func (s *State) hasAllCopies() bool {
	for number := range s.slots.count() {
		if s.CopiesUp(ring.Slot(number)) < s.Settings.Replicas {
			return false
		}
	}
	return true
}

// changeSettings edits the settings, which makes a new ring version.
func (t *txn) changeSettings(edit func(*api.Settings)) {
	if t.oldSettings == nil {
		t.oldSettings = new(t.state.Settings)
	}
	edit(&t.state.Settings)
	t.state.slotsIndex = t.state.Index
}

// noteResize records in a change that its plan has set another number of replicas. Cancelling it returns to the earlier number, unless
// the nodes have made that fall: it then rises again if they stay.
func (t *txn) noteResize(change *Change) {
	was, is := t.before.Settings.Replicas, t.state.Settings
	if was == is.Replicas {
		return
	}
	if !is.AutoReplicas || is.Replicas > was {
		change.ReplicasBefore = was
	}
	if is.AutoReplicas {
		change.Detail = joinDetail(change.Detail, fmt.Sprintf("replicas: %d instead of %d", is.Replicas, was))
	}
}
