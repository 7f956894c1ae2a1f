package backup

import (
	"context"
	"fmt"
	"net/http"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/slotclient"
)

// Read returns the manifest of a complete backup.
func Read(path string) (Manifest, error) {
	manifest, ok, err := directory(path).manifest()
	switch {
	case err != nil:
		return Manifest{}, err
	case !ok:
		return Manifest{}, fmt.Errorf("%s has no backup: %s is missing", path, manifestName)
	case manifest.Finished.IsZero():
		return Manifest{}, fmt.Errorf("the backup in %s is not complete: to continue it, run stead backup again with the same directory", path)
	}
	return manifest, nil
}

// Restore replaces the state of the cluster's slots with that of a backup, slot by slot, on all replicas. Without over, it replaces
// no state: slots that have been written to are an error with api.CodeConflict, and slots that are empty in the backup are skipped.
// After an interruption, call it again to continue. The directory may be read-only.
func Restore(ctx context.Context, config Config, path string, over bool) (Progress, error) {
	manifest, err := Read(path)
	if err != nil {
		return Progress{}, err
	}
	view, err := config.Cluster.Ring(ctx)
	if err != nil {
		return Progress{}, err
	}
	if err := checkCompatible(manifest, view); err != nil {
		return Progress{}, fmt.Errorf("cannot restore %s: %w", path, err)
	}
	c := newCopier(config, path, view)
	defer c.close()
	r := &restoreRun{copier: c, over: over, states: make(map[api.Slot]Slot), record: c.dir.readRecord(manifest, view)}
	left, err := r.plan(ctx, manifest)
	if err == nil {
		err = c.forEachSlot(ctx, left, r.verify)
	}
	if err != nil {
		return c.progress, fmt.Errorf("cannot restore; nothing was changed: %w", err)
	}
	_ = c.dir.write(restoredName, r.record) // optional, see restoreRecord
	if err := c.forEachSlot(ctx, left, r.restore); err != nil {
		if saveErr := c.dir.write(restoredName, r.record); saveErr != nil {
			err = fmt.Errorf("%w; the progress was not saved: %v", err, saveErr)
		}
		return c.progress, fmt.Errorf("cannot restore: %w", err)
	}
	_ = os.Remove(c.dir.file(restoredName))
	return c.progress, nil
}

// checkCompatible returns an error unless keys have the same slots in the cluster as in the backup.
func checkCompatible(manifest Manifest, view *ring.View) error {
	if manifest.Service != view.Settings.Service {
		return fmt.Errorf("it is of service %q, and the cluster is for %q", manifest.Service, view.Settings.Service)
	}
	own := geometryOf(view.Settings)
	if manifest.Geometry == own {
		return nil
	}
	return fmt.Errorf("it is of cluster %s with 2^%d slots and %s, this cluster %s has 2^%d with %s, or another hash key: "+
		"its keys would not be found; restore the control plane's snapshot first", manifest.Cluster,
		manifest.Geometry.SlotBits, manifest.Geometry.Hash, view.Table.Cluster, own.SlotBits, own.Hash)
}

// restoreRun is a running restore. The copier's mutex guards record.
type restoreRun struct {
	*copier
	over   bool
	states map[api.Slot]Slot
	record restoreRecord
}

// verify checks a slot's file, before anything is replaced.
func (r *restoreRun) verify(_ context.Context, slot api.Slot) error {
	return r.dir.verify(r.states[slot])
}

func (r *restoreRun) restore(ctx context.Context, slot api.Slot) error {
	state := r.states[slot]
	err := r.nodes.Retry(ctx, slot, func(node ring.Node) error {
		if r.over {
			return r.upload(ctx, node, state, true)
		}
		found, err := r.inspect(ctx, node, state) // an earlier attempt or a client may have changed the slot
		switch {
		case err != nil, found == slotEqual:
			return err
		case found == slotDiffers:
			return errHasState()
		}
		return r.upload(ctx, node, state, found == slotStillEmpty)
	})
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.record.Restored[slot] = true
	r.advance(state.Bytes)
	_ = r.save(restoredName, r.record) // optional, see restoreRecord
	return nil
}

// upload sends one state to a node.
func (r *restoreRun) upload(ctx context.Context, node ring.Node, state Slot, over bool) error {
	file, err := os.Open(r.dir.state(state.Slot))
	if err != nil {
		return err
	}
	defer file.Close()
	url := fmt.Sprintf("%s?over=%t", r.stateURL(node, state.Slot), over)
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, file)
	if err != nil {
		return err
	}
	request.ContentLength = state.Bytes
	response, err := r.nodes.Send(request, node.ID)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		return slotclient.ProblemOf(response, node.ID, unsupported)
	}
	return nil
}
