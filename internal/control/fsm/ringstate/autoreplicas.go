package ringstate

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// With the settings auto_replicas and auto_min_in_sync, the two numbers follow the nodes that the operator keeps in the cluster. So a failure
// never lowers them. The number of replicas changes with the plan for a join, a drain or a removal.

// countKept counts the nodes that no operator has drained, up to api.ReplicasMax.
func (n *Nodes) countKept() (count int) {
	for _, node := range n.byIndex {
		count += countIf(node != nil && (!node.Draining || node.DiskFull))
		if count == api.ReplicasMax {
			break
		}
	}
	return count
}

// ReplicasDue returns the number of replicas that the next plan has. During a recovery, it is not known what the nodes hold.
func (v View) ReplicasDue() int {
	if !v.info.Settings.AutoReplicas || v.InRecovery() {
		return v.info.Settings.Replicas
	}
	return v.info.Settings.ReplicasFor(v.Nodes.countKept())
}

// followNodes ends every command. It sets min_in_sync, and asks for a plan if no other change leads to the number of replicas that is due.
func (t *Txn) followNodes() {
	s := t.state
	if needed := s.minInSyncDue(); needed != s.info.Settings.MinInSync {
		t.changeSettings(func(next *api.Settings) { next.MinInSync = needed })
	}
	if s.ReplicasDue() != s.info.Settings.Replicas && len(s.history.PendingIDs()) == 0 {
		t.changes.AddPendingAside("replicas", "the number follows the nodes")
	}
}

// minInSyncDue returns the setting min_in_sync. It rises only once every slot has a third copy, so that any node can restart.
func (v View) minInSyncDue() int {
	switch is := v.info.Settings; {
	case !is.AutoMinInSync:
		return is.MinInSync
	case is.Replicas < api.ReplicasMax || v.Nodes.countKept() < api.ReplicasMax:
		return 0
	case is.MinInSync == api.InSyncSafe || v.hasAllCopies():
		return api.InSyncSafe
	default:
		return 0
	}
}

func (v View) hasAllCopies() bool {
	for number := range v.Slots.Count() {
		if v.CopiesUp(ring.Slot(number)) < v.info.Settings.Replicas {
			return false
		}
	}
	return true
}

// changeSettings edits the settings, which makes a new ring version.
func (t *Txn) changeSettings(edit func(*api.Settings)) {
	if t.oldSettings == nil {
		t.oldSettings = new(t.info.Settings)
	}
	edit(&t.info.Settings)
	t.state.Slots.slotsIndex = t.info.Index
}

// noteResize records in a change that its plan has set another number of replicas. Cancelling it returns to the earlier number, unless
// the nodes have made that fall: it then rises again if they stay.
func (t *Txn) noteResize(change *history.Change) {
	was, is := t.before.info.Settings.Replicas, t.info.Settings
	if was == is.Replicas {
		return
	}
	if !is.AutoReplicas || is.Replicas > was {
		change.ReplicasBefore = was
	}
	if is.AutoReplicas {
		change.Detail = history.JoinDetail(change.Detail, fmt.Sprintf("replicas: %d instead of %d", is.Replicas, was))
	}
}
