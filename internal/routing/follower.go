package routing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Why a ring is refused.
var (
	ErrOtherCluster = errors.New("the control plane belongs to another cluster")
	ErrOtherRules   = errors.New("the key rules differ")
	ErrUnknownRules = errors.New("this proxy does not know the key rules")
)

func isOfRules(err error) bool {
	return errors.Is(err, ErrOtherRules) || errors.Is(err, ErrUnknownRules)
}

// Control is the part of the control plane that rings come from.
type Control interface {
	// Ring returns the current ring.
	Ring(context.Context) (*ring.View, error)
	// Watch calls onView with every ring that is newer than have, until the context ends.
	Watch(ctx context.Context, have *ring.View, onView func(*ring.View)) error
}

// Config of a Follower.
type Config struct {
	Control Control
	// DataDir is the directory for the last ring; empty: it is not saved.
	DataDir string
	// KeyRules are the key rules that the cluster must have; empty: any.
	KeyRules []string
	// Pin returns a context with which Control only accepts the rings of a cluster, see client.WithCluster.
	Pin func(context.Context, api.ClusterID) context.Context
	// FirstWait is how long Follow waits for the control plane.
	FirstWait time.Duration
	// Fatal is called when the control plane has key rules that this proxy cannot apply. With the old rules it would look
	// for state under other keys than the other proxies.
	Fatal func(error)
	// IsOneOfSeveral reports whether the process also routes by other rings. Key rules then neither fail Follow nor call Fatal: see
	// RingHolder.IsOutdated. Nil: it does not.
	IsOneOfSeveral func() bool
	// Cluster is the only cluster whose rings are applied. Follow then never fails. Empty: it is that of the first ring with nodes.
	Cluster api.ClusterID
	// MaySave reports whether a ring of a cluster may be saved yet. If not, Save tries again. Nil: all may.
	MaySave func(api.ClusterID) bool

	Logger *slog.Logger
}

// Follower keeps a RingHolder up to date until it is closed.
type Follower struct {
	*RingHolder
	config Config
	disk   *diskCache // nil without a DataDir
	cancel context.CancelFunc

	restored *ring.View

	watching, saving sync.WaitGroup

	diskMu   sync.Mutex // held during a write
	released bool       // another process saves the ring
}

// Follow starts with the newer of the ring on disk and the control plane's, and follows the control plane from there. It
// fails if the control plane's ring is refused. It does not fail if the control plane cannot be reached, even without a
// ring on disk.
func Follow(ctx context.Context, config Config) (*Follower, error) {
	f := &Follower{RingHolder: newRingHolder(config.KeyRules), config: config}
	f.cluster = config.Cluster
	var diskErr error
	if config.DataDir != "" {
		f.disk = &diskCache{dir: config.DataDir}
		diskErr = f.restore()
	}
	err := f.initialFetch(ctx)
	if err == nil && f.Ring() == nil {
		err = diskErr
	}
	if err != nil && !f.outlasts(err) {
		return nil, err
	}
	if err != nil {
		config.Logger.Error("refusing a ring", "error", err)
	}
	ctx, f.cancel = context.WithCancel(context.WithoutCancel(ctx))
	f.watching.Go(func() { f.watch(ctx) })
	if f.disk != nil {
		f.saving.Go(func() { f.saveLoop(ctx) })
	}
	return f, nil
}

// outlasts reports whether the follower goes on after it has refused a ring.
func (f *Follower) outlasts(refusal error) bool {
	isOneOfSeveral := func() bool { return f.config.IsOneOfSeveral != nil && f.config.IsOneOfSeveral() }
	return f.config.Cluster != "" || isOfRules(refusal) && isOneOfSeveral()
}

// Restored returns the ring that Follow has found on disk, or nil.
func (f *Follower) Restored() *ring.View { return f.restored }

// Close stops following. The current ring stays, also on disk.
func (f *Follower) Close() {
	f.cancel()
	f.watching.Wait()
	close(f.changed) // saveLoop ends once it has saved the last ring
	f.saving.Wait()
}

// restore applies the ring on disk. A file that cannot be read is ignored. If the ring is refused, that matters only if the
// control plane has no other one.
func (f *Follower) restore() error {
	view, err := f.disk.load()
	switch {
	case err != nil:
		f.config.Logger.Warn("ignoring the ring on disk", "file", f.disk.path(), "error", err)
		return nil
	case view == nil:
		return nil
	}
	if err := f.update(view, time.Now()); err != nil {
		return fmt.Errorf("cannot start with the ring in %s: %w", f.disk.path(), err)
	}
	f.restored = view
	f.config.Logger.Info("routing by the ring on disk", "version", view.Table.Version.String())
	return nil
}

// initialFetch gets the control plane's ring once, so that Follow can report an unusable one.
func (f *Follower) initialFetch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, f.config.FirstWait)
	defer cancel()
	if saved := f.Ring(); saved != nil && !saved.View.Table.IsEmpty() {
		ctx = f.config.Pin(ctx, saved.View.Table.Cluster)
	}
	view, err := f.config.Control.Ring(ctx)
	if err != nil {
		f.config.Logger.Warn("no ring from the control plane yet", "error", err)
		return nil
	}
	err = f.update(view, time.Now())
	switch {
	case err == nil:
		f.config.Logger.Info("routing by the control plane's ring", "version", view.Table.Version.String(), "nodes", len(view.Table.Nodes))
		return nil
	case errors.Is(err, ErrOtherCluster) && view.Table.IsEmpty():
		f.config.Logger.Warn("the control plane has no nodes and is not this proxy's cluster; routing by the ring on disk",
			"error", err, "next", "restore the cluster's snapshot, or correct --control")
		return nil
	case errors.Is(err, ErrOtherCluster) && f.disk != nil:
		return fmt.Errorf("cannot route by the control plane's ring: %w; correct --control, or start with another --data-dir "+
			"than that of %s to join that cluster", err, f.disk.path())
	default:
		return fmt.Errorf("cannot route by the control plane's ring: %w", err)
	}
}

func (f *Follower) watch(ctx context.Context) {
	var have *ring.View
	if current := f.Ring(); current != nil {
		have = current.View
	}
	_ = f.config.Control.Watch(ctx, have, func(view *ring.View) {
		if err := f.update(view, time.Now()); err != nil {
			f.config.Logger.Error("refusing a ring", "version", view.Table.Version.String(), "error", err)
			if isOfRules(err) && !f.outlasts(err) {
				f.config.Fatal(err)
			}
			return
		}
		f.config.Logger.Debug("ring changed", "version", view.Table.Version.String())
	})
}

// saveInterval is the shortest time between two writes to disk. While slots move there are many rings per second, and a
// start without the control plane works as well with one that is a second old.
const saveInterval = time.Second

// saveLoop writes the newest ring to disk after each change, and the last one before it ends.
func (f *Follower) saveLoop(ctx context.Context) {
	for range f.changed {
		f.save()
		select {
		case <-time.After(saveInterval):
		case <-ctx.Done():
		}
	}
}

// ReleaseDisk leaves saving the ring to another process. Once it returns, this one writes nothing more.
func (f *Follower) ReleaseDisk() { f.setReleased(true) }

// ReclaimDisk undoes ReleaseDisk. It must not be called after Close.
func (f *Follower) ReclaimDisk() {
	f.setReleased(false)
	f.Save()
}

// Save has the current ring saved soon. It must not be called after Close.
func (f *Follower) Save() {
	if f.Ring() != nil {
		f.markUnsaved()
	}
}

func (f *Follower) setReleased(released bool) {
	f.diskMu.Lock()
	defer f.diskMu.Unlock()
	f.released = released
}

func (f *Follower) save() {
	f.diskMu.Lock()
	defer f.diskMu.Unlock()
	view := f.Ring().View
	if f.released || f.config.MaySave != nil && !f.config.MaySave(view.Table.Cluster) {
		return
	}
	if err := f.disk.store(view); err != nil {
		f.config.Logger.Error("cannot save the ring", "file", f.disk.path(), "error", err)
	}
}
