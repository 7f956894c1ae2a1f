package fsm

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// RestoreMax is the maximum size of the compressed snapshot in a Restore, in bytes. A log entry must reach the other
// members within one Raft round.
// Limit (cluster): the compressed size of a snapshot that can be restored.
const RestoreMax = 64 << 20

// Restore replaces the state with a snapshot, in a new generation; see State.WithNewGeneration. It is a command so that
// all members restore at the same log index.
type Restore struct {
	Snapshot []byte `json:"snapshot"` // written by State.Encode and compressed with gzip
	Force    bool   `json:"force"`    // restore even the snapshot of another cluster
}

// NewRestore returns the command that restores a state. It omits what a restore does not use: ring versions, and what
// belongs to the control plane itself. A state from below clusterinfo.HistoryLevel gets a ledger in place of its versions.
func NewRestore(from *State, force bool) (Restore, error) {
	lean := *from
	lean.history = from.History().ForRestore(from.Ring().Table)
	lean.results, lean.deliveries = resultList{}, nil
	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	if err := lean.Encode(writer); err != nil {
		return Restore{}, err
	}
	if err := writer.Close(); err != nil {
		return Restore{}, fmt.Errorf("cannot compress the snapshot: %w", err)
	}
	if packed.Len() > RestoreMax {
		return Restore{}, api.NewProblem(api.CodeTooLarge, "the compressed snapshot has %d bytes; the maximum is %d", packed.Len(), RestoreMax)
	}
	return Restore{Snapshot: packed.Bytes(), Force: force}, nil
}

func (c Restore) state() (*State, error) {
	reader, err := gzip.NewReader(bytes.NewReader(c.Snapshot))
	if err != nil {
		return nil, fmt.Errorf("cannot decompress the snapshot: %w", err)
	}
	return DecodeState(reader)
}

// CheckRestore refuses to restore a snapshot that this cluster does not support, or that is of another cluster.
func (s *State) CheckRestore(from *State, force bool) *api.Problem {
	switch {
	case from.Cluster == "":
		return api.NewProblem(api.CodeSnapshotDamaged, "it was taken before the cluster was bootstrapped")
	case s.Level < 2:
		return api.NewProblem(api.CodeUnsupported, "the cluster is at level %d, a restore needs level 2", s.Level).
			WithNext("once every member runs this version: stead cluster set level=2")
	case from.Level > s.Level:
		return api.NewProblem(api.CodeUnsupported, "the snapshot is of level %d, the cluster is at level %d", from.Level, s.Level).
			WithNext("run a version that supports it, then: stead cluster set level=%d", from.Level)
	case from.Cluster != s.Cluster && !s.Fresh() && !force:
		return api.NewProblem(api.CodeWrongCluster, "the snapshot is of cluster %s, and this is cluster %s, which is in use", from.Cluster, s.Cluster).
			WithNext("restore it into a new cluster before its nodes start, or add --force to replace this one; " +
				"if the nodes' disks are lost too: stead restore DIRECTORY --new-cluster")
	}
	return nil
}

// CheckRestore refuses to restore one of the services from a snapshot that is another service's, or that State.CheckRestore refuses.
func (c *Cluster) CheckRestore(into, from *State, force bool) *api.Problem {
	for _, other := range c.others(into) {
		if name := other.Settings.Service; other.Cluster == from.Cluster {
			return api.NewProblem(api.CodeWrongCluster, "the snapshot is of service %s, not of %s", name, into.Settings.Service).WithNext("add --service %s", name)
		}
	}
	namesCluster := !into.Settings.Added && len(c.Added()) > 0 // the proxies of all services know the cluster by that id
	if namesCluster && from.Cluster != into.Cluster && !force {
		return api.NewProblem(api.CodeWrongCluster, "the snapshot is of %s in another cluster, and this cluster has several services", from.Settings.Service).
			WithNext("add a service for it and choose that with --service, or add --force to replace the first service")
	}
	return into.CheckRestore(from, force)
}

// asOwn returns the state of a snapshot with the name and the place of the service that takes it. Only the first service takes the
// snapshot's name, and only if that is free.
func (t *txn) asOwn(from *State) *State {
	own, was := new(*from), t.before.Settings
	if was.Added || t.cluster.Find(from.Settings.Service) != nil {
		own.Settings.Service = was.Service
	}
	own.Settings.Added = was.Added
	return own
}

// restoreRoutes takes the free routes of a snapshot from another cluster, for a service without any. A service that runs keeps its routes:
// they say which requests it gets today. A first service gets no routes of an added one, for it would lose all other requests.
func (t *txn) restoreRoutes(from *State) {
	if from.Cluster == t.before.Cluster || len(t.before.Routes) > 0 || from.Settings.Added && !t.before.Settings.Added {
		return
	}
	isTaken := func(route string) bool { return t.cluster.checkRoutes(t.before, []string{route}) != nil }
	t.state.Routes = slices.DeleteFunc(slices.Clone(from.Routes), isTaken)
	if !t.before.Settings.Added {
		t.state.removedServices = from.removedServices
	}
}

func (c Restore) apply(t *txn) *api.Problem {
	from, err := c.state()
	if err != nil {
		return api.NewProblem(api.CodeSnapshotDamaged, "%v", err)
	}
	if problem := t.cluster.CheckRestore(t.before, from, c.Force); problem != nil {
		return problem
	}
	t.restoreRoutes(from)
	from = t.asOwn(from)
	start := GenerationStart{
		Kind:   "restore",
		Detail: fmt.Sprintf("from a snapshot of ring %s, %s", from.Version(), from.Time().Format(time.RFC3339)),
	}
	start.apply(t, from)
	var encoded bytes.Buffer
	if err = t.newState().Encode(&encoded); err == nil {
		_, err = DecodeState(&encoded) // members must be able to start from a snapshot of the new state
	}
	if err != nil {
		return api.NewProblem(api.CodeSnapshotDamaged, "the restored state would not be valid: %v", err)
	}
	t.changes.Note = fmt.Sprintf("restored in generation %d; %d slots wait until the nodes have reported what they hold",
		t.state.Generation, t.state.Slots.Recovering())
	return nil
}
