package fsm

import (
	"cmp"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
)

// Rebuild makes a new cluster the successor of one that is lost, so that the backups of that one fit. The cluster gets the
// settings and the history in a snapshot, and keeps its own ID: nodes of the lost cluster cannot join it.
//
// It has no nodes afterwards. Its nodes see another hash key in the ring. Those without data start again and register; the others
// stop, and keep their data.
type Rebuild struct {
	Snapshot []byte `json:"snapshot"` // as in Restore
}

func (c Rebuild) apply(t *txn) *api.Problem {
	from, err := Restore{Snapshot: c.Snapshot}.state()
	if err != nil {
		return api.NewProblem(api.CodeSnapshotDamaged, "%v", err)
	}
	t.restoreRoutes(from)
	from = t.asOwn(from)
	if problem := c.check(t.before, from); problem != nil {
		return problem
	}
	t.state.Settings = from.Settings.WithoutNodes()
	t.beginGenerationAfter(from)

	t.ring.Rebuild(from.Ring())
	t.changes.Rebuild(from.source())
	t.archives.Rebuild(&from.Archives)
	t.tenants.Rebuild(from.Tenants())

	change := t.changes.Add("rebuild", "", api.ChangeDone)
	change.Lossy = true
	change.Detail = fmt.Sprintf("from a snapshot of cluster %s, %s", from.Cluster, from.Time().Format(time.RFC3339))
	return nil
}

// check refuses a snapshot that the cluster's nodes would not notice, or with which they could not register again.
func (Rebuild) check(s, from *State) *api.Problem {
	if problem := s.CheckRestore(from, true); problem != nil {
		return problem
	}
	switch {
	case from.Settings.HashKey == s.Settings.HashKey:
		return api.NewProblem(api.CodeConflict, "the cluster has the hash key of the snapshot already")
	case max(s.Generation, from.Generation) >= api.GenerationMax:
		return api.NewProblem(api.CodeSnapshotDamaged, "it is of the last generation")
	}
	rebuilt := *s
	rebuilt.Settings, rebuilt.tenants.Programs = from.Settings, from.tenants.Programs
	for _, node := range s.Nodes.List() {
		again := node.Registration
		again.SlotBits = 0
		if problem := cmp.Or(from.Nodes.CheckServedBy(again.Kind()), rebuilt.Admission().Check(again)); problem != nil {
			return api.NewProblem(api.CodeServiceMismatch, "node %s does not fit the snapshot: %s", again.ID, problem.Detail).
				WithNext("start new members and nodes of the kind that the lost cluster had; stead snapshot inspect shows its settings")
		}
	}
	return nil
}
