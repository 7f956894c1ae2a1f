package knownring

import (
	"context"
	"log/slog"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
)

// SavedRingDelay is how long a node that starts waits for a ring from the control plane before it uses the one on its
// disk.
const SavedRingDelay = time.Second

// Follower keeps the node's ring current, and a recent one on its disk.
type Follower struct {
	Ring          *Holder
	Dir           *datadir.Dir
	Arrived       chan struct{}             // closed at the first ring from the control plane
	Check         func(api.Settings) error  // refuses the ring of a service that the node must not join
	NewGeneration func()                    // is called when a ring begins one
	BeforeFirst   func(*ring.View)          // is called before the node uses the first ring from the control plane
	Resolve       func(addresses ...string) // prepares connections to nodes; nil: the node makes none
	Life          *lifecycle.Lifecycle
	Logger        *slog.Logger
}

// Update handles a ring from the control plane.
func (f *Follower) Update(view *ring.View) {
	if f.Life.Failure.Err() != nil {
		return
	}
	if layout, known := f.Dir.StoredLayout(); known && layout.Cluster != view.Table.Cluster && view.Table.IsEmpty() {
		f.Logger.Warn("the control plane has no nodes and is not this node's cluster; waiting", "cluster", layout.Cluster,
			"control_cluster", view.Table.Cluster, "next", "restore the cluster's snapshot, or correct --control")
		return
	}
	if f.Dir.IsRebuilt(view.Table.Cluster, view.Settings) {
		f.Life.Fail(datadir.ErrRebuilt)
		return
	}
	if err := f.Check(view.Settings); err != nil {
		f.Life.Fail(err)
		return
	}
	if err := f.Dir.BindCluster(view); err != nil {
		f.Life.Fail(err)
		return
	}
	if f.Resolve != nil {
		for _, node := range view.Table.Nodes {
			f.Resolve(api.HostPort(node.Address)) // before a connection to the node is needed
		}
	}
	isFirst := !chans.IsClosed(f.Arrived)
	if isFirst {
		f.BeforeFirst(view)
	}
	last := f.Ring.Current.Load().View
	f.Ring.advance(view)
	if last != nil && last.Table.Version.Generation < view.Table.Version.Generation {
		f.NewGeneration()
	}
	if isFirst {
		close(f.Arrived)
	}
}

// SavedRing returns the ring of the previous run, or nil if there is none.
func (f *Follower) SavedRing() *ring.View {
	view, err := f.Dir.LoadRing()
	if err != nil {
		f.Logger.Warn("cannot read the saved ring", "error", err)
	}
	return view
}

// StartFromSavedRing uses the ring of the previous run if the control plane cannot be reached.
func (f *Follower) StartFromSavedRing(ctx context.Context, saved *ring.View) {
	if saved == nil {
		return
	}
	if err := f.Check(saved.Settings); err != nil {
		f.Life.Fail(err)
		return
	}
	grace := time.NewTimer(SavedRingDelay)
	defer grace.Stop()
	select {
	case <-grace.C:
		if f.Ring.advance(saved) {
			f.Logger.Warn("control plane is unreachable, using the saved ring", "version", saved.Table.Version)
		}
	case <-f.Arrived:
	case <-ctx.Done():
	}
}

// saveInterval limits how often the ring is written to disk: while slots move there are many versions per second.
const saveInterval = time.Second

// SaveRings writes each new ring to disk. It runs in its own goroutine, so that a slow disk does not delay the news
// that the node has lost a slot. A ring of a new generation is written only after the node has sent its report of the
// previous one: if the node crashed before that, what only this store knows would be lost.
func (f *Follower) SaveRings(ctx context.Context) {
	var saved api.Version
	for {
		now := f.Ring.WaitFor(ctx, func(s *Ring) bool { return s.View != nil && s.former == nil && s.View.Table.Version != saved })
		if ctx.Err() != nil {
			return
		}
		if err := f.Dir.SaveRing(now.View); err != nil {
			f.Logger.Warn("cannot save the ring", "error", err)
		}
		saved = now.View.Table.Version
		select {
		case <-time.After(saveInterval):
		case <-ctx.Done():
			return
		}
	}
}

// AwaitLayout waits until it is known to which cluster the slots belong, from the data directory or the first ring. Their layout depends
// on it.
func (f *Follower) AwaitLayout(ctx context.Context) (layout datadir.ClusterLayout, known bool) {
	if layout, known = f.Dir.StoredLayout(); known && layout.State != "" {
		return layout, true
	}
	select {
	case <-f.Arrived:
		return f.Dir.StoredLayout()
	case <-f.Life.Failure.Failed():
	case <-ctx.Done():
	}
	return datadir.ClusterLayout{}, false
}
