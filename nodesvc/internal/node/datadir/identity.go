package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// Identity is the content of store.json. It is written before the node registers, so that no two starts of a store
// ever register with the same Boot. A directory that has a log keeps a second copy beside it.
type Identity struct {
	Layout  int         `json:"layout"`
	Node    api.NodeID  `json:"node"`
	StoreID api.StoreID `json:"store_id"`
	Boot    uint64      `json:"boot"` // number of starts, including this one
	// Home is the cluster whose keys are stored here. It is nil until the node has received a ring.
	Home *ClusterLayout `json:"home,omitempty"`
	// Kind is the kind of service whose slots are stored here. It is empty until the node has registered.
	Kind api.Kind `json:"kind,omitempty"`
	// HasLog says that a log was opened here. If there is none then, it was lost.
	HasLog bool `json:"has_log,omitempty"`
	// Checksum covers the fields above. Earlier versions write none.
	Checksum uint32 `json:"checksum,omitempty"`
	// Isolates says that the node has registered with api.MetaIsolation.
	Isolates bool `json:"isolates,omitempty"`
	// Isolation is the value of that entry. 16ecb586 writes none.
	Isolation string `json:"isolation,omitempty"`
}

func (i Identity) checksum() uint32 {
	return crc32.ChecksumIEEE(fmt.Append(nil, []any{i.Layout, i.Node, i.StoreID, i.Boot, *cmp.Or(i.Home, &ClusterLayout{}), i.Kind, i.HasLog}))
}

// loadIdentity returns the stored identity. If store.json is damaged or missing, it takes the copy, and notes that.
func (d *Dir) loadIdentity() (Identity, error) {
	saved, err := ReadIdentity(d.File(IdentityName), d.Identity.Node)
	if !errors.Is(err, sticky.ErrDamaged) && !errors.Is(err, fs.ErrNotExist) {
		return saved, err
	}
	if saved, noCopy := ReadIdentity(d.BesideLog(IdentityName), d.Identity.Node); noCopy == nil && saved.HasLog {
		d.Damage = err
		return saved, nil
	}
	if errors.Is(err, sticky.ErrDamaged) {
		err = fmt.Errorf("%w; %w", err, scrub.ErrBeyondRepair)
	}
	return Identity{}, err
}

// StoredIdentity returns the identity in a directory that is not open, or its copy.
func StoredIdentity(path string, node api.NodeID) (Identity, error) {
	return (&Dir{Path: path, Identity: Identity{Node: node}}).loadIdentity()
}

// ReadIdentity reads the identity of a node from a file.
func ReadIdentity(path string, node api.NodeID) (saved Identity, err error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return Identity{}, scrub.ReadError(err)
	}
	if err = json.Unmarshal(raw, &saved); err == nil && saved.Checksum != 0 && saved.Checksum != saved.checksum() {
		err = errors.New("its checksum is wrong")
	}
	if err == nil && saved.Layout != LayoutPlain && saved.Layout != LayoutSlots {
		return Identity{}, fmt.Errorf("%w: it has layout %d, but this version of Stead only reads %d and %d",
			ErrForeignDirectory, saved.Layout, LayoutPlain, LayoutSlots)
	}
	if err = cmp.Or(err, saved.StoreID.Validate()); err != nil {
		return Identity{}, fmt.Errorf("%w: cannot read %s: %w", sticky.ErrDamaged, IdentityName, err)
	}
	if saved.Node != node {
		return Identity{}, fmt.Errorf("%w: it belongs to node %s, not to %s", ErrForeignDirectory, saved.Node, node)
	}
	return saved, nil
}

func (d *Dir) saveIdentity() error {
	if d.Path == "" {
		return nil
	}
	saved := d.Identity
	saved.Checksum = saved.checksum()
	raw, err := json.MarshalIndent(saved, "", "\t")
	if err != nil {
		return err
	}
	raw = append(raw, '\n')
	if err = durable.WriteFile(d.File(IdentityName), raw); err == nil && saved.HasLog {
		_ = durable.WriteFile(d.BesideLog(IdentityName), raw) // the log's directory may be lost
	}
	return err
}

// SetHasLog stores whether the directory has a log.
func (d *Dir) SetHasLog(hasLog bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.Identity.HasLog == hasLog {
		return nil
	}
	d.Identity.HasLog = hasLog
	return d.saveIdentity()
}

// CheckKind refuses a data directory with slots that another kind of service has written. The node opens its slots before it
// registers, so the control plane would refuse it too late.
func (d *Dir) CheckKind(kind api.Kind) error {
	stored := d.Identity.Kind
	if stored == "" || kind.Reads(stored) {
		return nil
	}
	problem := api.NewProblem(api.CodeServiceMismatch, "it has the state of a node of kind %s, and this one is of kind %s", stored.Describe(), kind.Describe()).
		WithNext("start the node as before, or with another --data-dir; the data is kept")
	return fmt.Errorf("cannot open data directory %s: %w: %w", d.Path, ErrForeignDirectory, problem)
}

// RecordKind stores the kind of a node that has registered. A node that was refused leaves none, so that the right kind of node can use
// the directory.
func (d *Dir) RecordKind(kind api.Kind, isolation string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.layout != LayoutSlots || d.Identity.Kind == kind && d.Identity.Isolation == isolation {
		return nil
	}
	d.Identity.Kind, d.Identity.Isolates, d.Identity.Isolation = kind, isolation != "", isolation
	return d.saveIdentity()
}

// SetBoot stores the number of starts.
func (d *Dir) SetBoot(boot uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Identity.Boot = boot
	return d.saveIdentity()
}
