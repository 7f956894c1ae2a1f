package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/slotclient"
)

// Errors for directories that cannot be used.
var (
	ErrComplete = errors.New("the directory has a complete backup")
	ErrForeign  = errors.New("the directory is neither empty nor an interrupted backup")
)

// backupRun is a running backup.
type backupRun struct {
	config Config
	dir    directory
	nodes  *slotclient.Client

	mu       sync.Mutex
	manifest Manifest
	progress Progress
	saves    saveTimer
}

// Create copies the control plane's state and that of all slots into a directory, which it creates if necessary. If the directory has an interrupted
// backup, it copies only the missing slots.
func Create(ctx context.Context, config Config, path string) (Manifest, error) {
	view, err := config.Cluster.Ring(ctx)
	if err != nil {
		return Manifest{}, err
	}
	t := &backupRun{config: config, dir: directory(path), nodes: slotclient.New(config.Nodes, view)}
	defer t.nodes.Close()
	t.manifest, err = t.openManifest(view)
	if err != nil {
		return Manifest{}, fmt.Errorf("cannot back up to %s: %w", path, err)
	}
	if err = t.saveSnapshot(ctx); err == nil {
		err = t.config.forEachSlot(ctx, t.remaining(view.Table.Bits), t.copySlot)
	}
	slices.SortFunc(t.manifest.Slots, func(a, b Slot) int { return cmp.Compare(a.Slot, b.Slot) })
	if err == nil {
		t.manifest.Finished = t.config.Now().UTC()
	}
	if err = errors.Join(err, t.dir.write(manifestName, t.manifest)); err != nil {
		return t.manifest, fmt.Errorf("cannot back up: %w", err)
	}
	return t.manifest, nil
}

// openManifest creates the directory, or reads the manifest of an interrupted backup.
func (t *backupRun) openManifest(view *ring.View) (Manifest, error) {
	if err := durable.MakeDirectories(string(t.dir), 0o700); err != nil {
		return Manifest{}, err
	}
	manifest, begun, err := t.dir.manifest()
	geometry := geometryOf(view.Settings)
	switch {
	case err != nil:
		return Manifest{}, err
	case !begun:
		return t.newManifest(view, geometry)
	case !manifest.Finished.IsZero():
		return Manifest{}, ErrComplete
	case manifest.Cluster != view.Table.Cluster || manifest.Geometry != geometry:
		return Manifest{}, fmt.Errorf("it has an interrupted backup of cluster %s, and this is cluster %s", manifest.Cluster, view.Table.Cluster)
	}
	// A file that was lost or has changed since the interruption is copied again.
	manifest.Slots = slices.DeleteFunc(manifest.Slots, func(slot Slot) bool { return t.dir.verify(slot) != nil })
	if kept := len(manifest.Slots); kept > 0 {
		t.config.say("continuing the backup that began at %s: %d slots stay as they were then. For the current state, use a new directory",
			manifest.Begun.Format(time.RFC3339), kept)
	}
	return manifest, nil
}

// newManifest begins a backup in an empty directory. It writes the manifest first, so that even the directory of a backup that is
// interrupted early can be recognized.
func (t *backupRun) newManifest(view *ring.View, geometry Geometry) (Manifest, error) {
	held, err := os.ReadDir(string(t.dir))
	if err != nil {
		return Manifest{}, err
	}
	if len(held) > 0 {
		return Manifest{}, fmt.Errorf("%w: it has %s", ErrForeign, held[0].Name())
	}
	manifest := Manifest{
		Layout: layout, Cluster: view.Table.Cluster, Service: view.Settings.Service, Geometry: geometry,
		Begun: t.config.Now().UTC(), Slots: []Slot{},
	}
	return manifest, t.dir.write(manifestName, manifest)
}

// remaining returns the slots that are not copied yet.
func (t *backupRun) remaining(bits ring.Bits) []api.Slot {
	copied := make(map[api.Slot]bool, len(t.manifest.Slots))
	for _, slot := range t.manifest.Slots {
		copied[slot.Slot] = true
	}
	t.progress = Progress{Done: len(copied), Before: len(copied), Total: bits.Slots()}
	left := []api.Slot{}
	for i := range bits.Slots() {
		if slot := api.Slot(i); !copied[slot] {
			left = append(left, slot)
		}
	}
	return left
}

func (t *backupRun) copySlot(ctx context.Context, slot api.Slot) error {
	var copied Slot
	err := t.nodes.Retry(ctx, slot, func(node ring.Node) (err error) {
		copied, err = t.download(ctx, node, slot)
		return err
	})
	if err != nil {
		return err
	}
	return t.recordSlot(copied)
}

// download copies one slot's state from a node.
func (t *backupRun) download(ctx context.Context, node ring.Node, slot api.Slot) (Slot, error) {
	copied, state, err := openState(ctx, t.nodes, node, slot)
	if err != nil {
		return Slot{}, err
	}
	defer state.Close()
	copied.Bytes, copied.SHA256, err = t.dir.writeState(slot, state)
	return copied, err
}

// openState asks a node for a slot's current state. The result has the epoch and the last record.
func openState(ctx context.Context, nodes *slotclient.Client, node ring.Node, slot api.Slot) (Slot, io.ReadCloser, error) {
	response, err := nodes.Open(ctx, node, slotclient.Request{Method: http.MethodGet, Target: statePath(slot), Unsupported: unsupported})
	if err != nil {
		return Slot{}, nil, err
	}
	epoch, errEpoch := strconv.ParseUint(response.Header.Get(api.HeaderEpoch), 10, 64)
	seq, errSeq := strconv.ParseUint(response.Header.Get(api.HeaderSeq), 10, 64)
	if err := errors.Join(errEpoch, errSeq); err != nil {
		defer response.Body.Close()
		return Slot{}, nil, fmt.Errorf("cannot read the response of node %s: %w", node.ID, err)
	}
	return Slot{Slot: slot, Epoch: api.Epoch(epoch), Seq: seq}, response.Body, nil
}

// recordSlot adds a copied slot to the manifest.
func (t *backupRun) recordSlot(slot Slot) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.manifest.Slots = append(t.manifest.Slots, slot)
	t.progress.advance(slot.Bytes, t.config.Progress)
	if !t.saves.isDue() {
		return nil
	}
	return t.dir.write(manifestName, t.manifest)
}

// unsupported is why a node may refuse the requests of a backup.
const unsupported = "it may not support backups (state none without a service)"
