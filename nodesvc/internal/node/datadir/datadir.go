// Package datadir owns a node's data directory: its lock, the identity of the store, the cluster that it belongs to, the last ring, and the
// notes about damage and repairs. A directory belongs to one node and one cluster.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/random"
)

// Names in a data directory, besides the file of client.Client.FollowMembers. All others belong to the service.
const (
	IdentityName = "store.json"  // identity
	ringName     = "ring"        // the last ring the node acted on, as ring.View encodes it
	LimitsName   = "limits.json" // the limits of keys, in mode none
	LogName      = "log"         // directory with the log and saved states of the slots
	legacyKVName = "kv"          // directory with the entries of a key-value node from before replication
)

// Layouts of a data directory.
const (
	LayoutPlain = 1 // for a node without a Service
	LayoutSlots = 2 // for a node with a Service: it has a log
)

// ErrForeignDirectory is wrapped by errors about a data directory that belongs to another node or cluster, or to another
// version of Stead.
var ErrForeignDirectory = errors.New("the data directory does not belong to this node")

// ClusterLayout is what the layout of stored keys depends on. Once set, it does not change.
type ClusterLayout struct {
	Cluster  api.ClusterID `json:"cluster"`
	SlotBits int           `json:"slot_bits"`
	Hash     string        `json:"hash"`
	HashKey  string        `json:"hash_key"`
	// State is the cluster's state setting. It is only set in directories with slots.
	State api.State `json:"state,omitempty"`
}

// layoutOf returns the layout that a ring requires.
func (d *Dir) layoutOf(view *ring.View) ClusterLayout {
	layout := ClusterLayout{
		Cluster:  view.Table.Cluster,
		SlotBits: view.Settings.SlotBits,
		Hash:     view.Settings.Hash,
		HashKey:  view.Settings.HashKey,
	}
	if d.layout == LayoutSlots {
		layout.State = view.Settings.State
	}
	return layout
}

// Dir is a data directory that this process has locked. Without a path, the store is in memory: it has an
// identity, but no files.
type Dir struct {
	Path     string
	layout   int // required by this node
	lock     *durable.Lock
	Damage   error    // of store.json, which this start has repaired
	HadLog   bool     // identity.HasLog before this start
	Identity Identity // only Home, Kind, Isolates, HasLog and Boot change while the directory is open

	mu sync.Mutex // guards these five
}

// StoredLayout returns the layout of the cluster that the store belongs to; known is false if it belongs to none yet.
func (d *Dir) StoredLayout() (layout ClusterLayout, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.Identity.Home == nil {
		return ClusterLayout{}, false
	}
	return *d.Identity.Home, true
}

// Open locks the directory, which it creates if necessary, and counts the start.
func Open(path string, node api.NodeID, layout int) (*Dir, error) {
	d := &Dir{
		Path: path, layout: layout,
		Identity: Identity{Layout: layout, Node: node, StoreID: newStoreID(), Boot: 1},
	}
	if path == "" {
		return d, nil
	}
	if err := d.open(); err != nil {
		d.Close()
		return nil, fmt.Errorf("cannot open data directory %s: %w", path, err)
	}
	return d, nil
}

func (d *Dir) open() (err error) {
	if d.lock, err = durable.LockDir(d.Path); err != nil {
		return err
	}
	saved, err := d.loadIdentity()
	if errors.Is(err, fs.ErrNotExist) {
		return d.saveIdentity()
	}
	if err == nil {
		err = d.checkLayout(saved.Layout)
	}
	if err != nil {
		return err
	}
	saved.Boot++
	saved.Layout = d.layout
	NotedDamage.Delete(d.Path)
	d.Identity, d.HadLog = saved, saved.HasLog
	if err := d.emptyScratch(); err != nil {
		return err
	}
	return d.saveIdentity()
}

// checkLayout returns an error if a directory with the given layout cannot be this node's. A directory without slots
// can become one with slots. The entries that a key-value node stored before replication are refused, because they
// would be ignored silently.
func (d *Dir) checkLayout(layout int) error {
	switch {
	case layout == d.layout:
		return nil
	case layout == LayoutSlots:
		return fmt.Errorf("%w: it holds replicated slots, which only the service that wrote them can use", ErrForeignDirectory)
	}
	if _, err := os.Stat(d.File(legacyKVName)); err == nil {
		return fmt.Errorf("%w: it holds entries of a key-value node from before replication, which this version "+
			"does not read; run the version that wrote it, start this one with an empty directory, and copy the entries "+
			"from that cluster's proxy to this one's", ErrForeignDirectory)
	}
	return nil
}

// BindCluster binds the store to the cluster of the first ring it is called with, and refuses rings of any other
// cluster.
func (d *Dir) BindCluster(view *ring.View) error {
	layout := d.layoutOf(view)
	d.mu.Lock()
	defer d.mu.Unlock()
	switch own := d.Identity.Home; {
	case own == nil:
	case *own == layout:
		return nil
	case own.withState(layout.State) != layout:
		return layoutError(*own, layout)
	}
	d.Identity.Home = &layout
	if err := d.saveIdentity(); err != nil {
		return fmt.Errorf("cannot record the cluster in data directory %s: %w", d.Path, err)
	}
	return nil
}

// withState returns the layout with the given state, unless it has one already: a directory without slots has none.
func (h ClusterLayout) withState(state api.State) ClusterLayout {
	if h.State == "" {
		h.State = state
	}
	return h
}

func layoutError(own, other ClusterLayout) error {
	if own.Cluster != other.Cluster {
		return fmt.Errorf("%w: it holds keys of cluster %s, but the control plane belongs to cluster %s; "+
			"correct --control, or restore that cluster's snapshot; the data is kept", ErrForeignDirectory, own.Cluster, other.Cluster)
	}
	if own.State != other.State {
		return fmt.Errorf("%w: its slots were stored with state %s, but the cluster has state %s; the data is kept",
			ErrForeignDirectory, own.State, other.State)
	}
	return fmt.Errorf("%w: its keys are stored for 2^%d slots with %s, but the cluster has 2^%d with %s, "+
		"or another hash key", ErrForeignDirectory, own.SlotBits, own.Hash, other.SlotBits, other.Hash)
}

// SaveRing stores the ring, for a start while the control plane cannot be reached.
func (d *Dir) SaveRing(view *ring.View) error {
	return durable.WriteFile(d.File(ringName), view.Encode())
}

// LoadRing returns the stored ring, or nil if there is none for this store's cluster.
func (d *Dir) LoadRing() (*ring.View, error) {
	raw, err := os.ReadFile(d.File(ringName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the ring saved in %s: %w", d.Path, err)
	}
	view, err := ring.DecodeView(raw)
	if err != nil {
		return nil, fmt.Errorf("cannot read the ring saved in %s: %w", d.Path, err)
	}
	if layout, known := d.StoredLayout(); !known || layout != d.layoutOf(view) {
		return nil, nil
	}
	return view, nil
}

// File returns the path of a name in the directory.
func (d *Dir) File(name string) string { return filepath.Join(d.Path, name) }

// Close unlocks the directory.
func (d *Dir) Close() {
	if d.lock != nil {
		_ = d.lock.Unlock()
		d.lock = nil
	}
}

func newStoreID() api.StoreID { return api.StoreID(random.Hex(16)) }

// canaryName is the file that the canary writes. Its size never changes, and overwriting it in place needs no new
// space, so the write succeeds on a disk that is merely full.
const canaryName = "canary"

// WriteCanary writes to the canary file and syncs it.
func (d *Dir) WriteCanary() error {
	file, err := os.OpenFile(d.File(canaryName), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(fmt.Appendf(nil, "%020d\n", time.Now().UnixNano()), 0)
	return errors.Join(err, file.Sync(), file.Close())
}

// scratchName is the directory of the scratch instances, below LogName.
const scratchName = "scratch"

// ScratchDir returns the directory for files that no later process needs, which may not exist yet. It is empty if the store is in memory.
func (d *Dir) ScratchDir() string {
	if d.Path == "" {
		return ""
	}
	return filepath.Join(d.File(LogName), scratchName)
}

// emptyScratch deletes what the scratch instances of an earlier process have left.
func (d *Dir) emptyScratch() error {
	if d.layout != LayoutSlots {
		return nil // the name belongs to the service
	}
	return os.RemoveAll(d.ScratchDir())
}
