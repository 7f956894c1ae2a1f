package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/exposure"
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
}

// Create copies the control plane's state and that of all slots into a directory, which it creates if necessary. It replaces an
// interrupted backup in that directory, so a backup has every write that was acknowledged before the call.
func Create(ctx context.Context, config Config, path string) (Manifest, error) {
	view, err := config.Cluster.Ring(ctx)
	if err != nil {
		return Manifest{}, err
	}
	t := &backupRun{config: config, dir: directory(path), nodes: slotclient.New(config.Nodes, view)}
	defer t.nodes.Close()
	t.manifest = Manifest{
		Layout: layout, Cluster: view.Table.Cluster, Service: view.Settings.Service, Geometry: geometryOf(view.Settings),
		Begun: config.Now().UTC(), Slots: []Slot{},
	}
	if err := t.begin(); err != nil {
		return Manifest{}, fmt.Errorf("cannot back up to %s: %w", path, err)
	}
	if err := t.copyAll(ctx, view.Table.Bits); err != nil {
		return Manifest{}, fmt.Errorf("cannot back up: %w", err)
	}
	return t.manifest, nil
}

// begin writes a manifest without slots, by which the next run recognizes the directory if this one is interrupted.
func (t *backupRun) begin() error {
	if err := exposure.Check(string(t.dir)); err != nil {
		return err
	}
	if err := durable.MakeDirectories(string(t.dir), 0o700); err != nil {
		return err
	}
	if err := t.checkDirectory(); err != nil {
		return err
	}
	exposure.Mark(string(t.dir))
	return t.dir.write(manifestName, t.manifest)
}

// checkDirectory returns an error unless the directory is empty, or has an interrupted backup of the same cluster.
func (t *backupRun) checkDirectory() error {
	former, exists, err := t.dir.manifest()
	switch {
	case err != nil:
		return err
	case !exists:
		return t.dir.checkEmpty()
	case !former.Finished.IsZero():
		return ErrComplete
	case former.Cluster != t.manifest.Cluster || former.Geometry != t.manifest.Geometry:
		return fmt.Errorf("it has an interrupted backup of cluster %s, and this is cluster %s", former.Cluster, t.manifest.Cluster)
	}
	return nil
}

// copyAll copies the snapshot and every slot, and completes the manifest.
func (t *backupRun) copyAll(ctx context.Context, bits ring.Bits) error {
	if err := t.saveSnapshot(ctx); err != nil {
		return err
	}
	t.progress.Total = bits.Slots()
	for slot := range bits.Slots() {
		t.manifest.Slots = append(t.manifest.Slots, Slot{Slot: api.Slot(slot)})
	}
	if err := t.config.forEachSlot(ctx, t.manifest.numbers(), t.copySlot); err != nil {
		return err
	}
	t.manifest.Finished = t.config.Now().UTC()
	return t.dir.write(manifestName, t.manifest)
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
	t.mu.Lock()
	defer t.mu.Unlock()
	t.manifest.Slots[slot] = copied
	t.progress.advance(copied.Bytes, t.config.Progress)
	return nil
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

// unsupported is why a node may refuse the requests of a backup.
const unsupported = "it may not support backups (state none without a service)"
