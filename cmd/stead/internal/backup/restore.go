package backup

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// Options say what a restore may do.
type Options struct {
	// Over replaces the state that slots have. Without it, slots that have been written to are an error with api.CodeConflict, and
	// slots that are empty in the backup are skipped.
	Over bool
	// NewCluster first gives a cluster whose nodes are empty the settings of the backup's, unless it has them.
	NewCluster bool
	// Snapshot is a file that NewCluster uses instead of the backup's snapshot of the control plane.
	Snapshot string
	// IgnoreSpace begins although a node seems to have no room for its share.
	IgnoreSpace bool
}

// Refusal is why a restore cannot go on, and what the operator can do.
type Refusal struct{ Reason, Next string }

func (r *Refusal) Error() string { return r.Reason }

// NeedsEmptyCluster reports whether the advice is to start the members with empty directories.
func (r *Refusal) NeedsEmptyCluster() bool { return r.Next == startAgain || r.Next == emptyCluster }

// restoreRun is a running restore of a backup.
type restoreRun struct {
	config   Config
	options  Options
	dir      directory
	manifest Manifest
	target   *target

	mu       sync.Mutex
	record   restoreRecord
	progress Progress
	saves    saveTimer
}

// Restore replaces the state of the cluster's slots with that of a backup, slot by slot, on all replicas. It only reads the
// directory, and checks all that it can before the first change. After an interruption, call it again to continue.
func Restore(ctx context.Context, config Config, path string, options Options) (Progress, error) {
	manifest, err := Read(path)
	if err != nil {
		return Progress{}, err
	}
	view, err := awaitRing(ctx, config, options)
	if err != nil {
		return Progress{}, err
	}
	r := &restoreRun{config: config, options: options, dir: directory(path), manifest: manifest, target: newTarget(config, view)}
	defer r.target.nodes.Close()
	left, err := r.prepare(ctx)
	if err == nil {
		err = r.restoreAll(ctx, left)
	}
	switch {
	case err == nil:
		return r.progress, nil
	case r.target.isChanged:
		return r.progress, fmt.Errorf("the restore is not complete: %w", err)
	}
	return r.progress, fmt.Errorf("cannot restore; nothing was changed: %w", err)
}

// prepare checks the backup and the cluster, and returns the slots to restore.
func (r *restoreRun) prepare(ctx context.Context) (left []api.Slot, err error) {
	fits := r.manifest.fits(r.target.nodes.View().Settings)
	if !fits && !r.options.NewCluster {
		return nil, misfit(r.manifest, r.target.nodes.View())
	}
	if err := r.manifest.checkSlots(); err != nil {
		return nil, err
	}
	if err := r.config.forEachSlot(ctx, r.manifest.numbers(), r.verify); err != nil {
		return nil, err
	}
	if !fits {
		if err := r.rebuild(ctx); err != nil {
			return nil, err
		}
	}
	if err := r.target.awaitSlots(ctx); err != nil {
		return nil, err
	}
	if len(r.target.lost) > 0 && !r.options.Over && !r.options.NewCluster {
		reason := fmt.Sprintf("%d slots had their state only in data directories that were replaced", len(r.target.lost))
		return nil, &Refusal{reason, "to force them to their new stores, and replace all state, add --replace"}
	}
	if err := r.checkSpace(ctx, r.target.nodes.View().Settings.Replicas); err != nil {
		return nil, err
	}
	r.readRecord()
	if left, err = r.plan(ctx); err != nil {
		return nil, err
	}
	return left, r.config.forEachSlot(ctx, left, r.check)
}

// misfit says why keys have other slots in the cluster than in the backup.
func misfit(manifest Manifest, view *ring.View) error {
	const next = "check --control; if the backup's cluster is lost and this one is empty, add --new-cluster"
	if manifest.Service != view.Settings.Service {
		reason := fmt.Sprintf("the backup is of service %q, and the cluster is for %q", manifest.Service, view.Settings.Service)
		if view.Settings.Added {
			reason = fmt.Sprintf("the backup is of service %q, not of %q", manifest.Service, view.Settings.Service)
			return &Refusal{reason, "check --service; if the backup's service is lost and this one is empty, add --new-cluster"}
		}
		return &Refusal{reason, next}
	}
	return &Refusal{fmt.Sprintf("the backup is of cluster %s with 2^%d slots, and this cluster %s has 2^%d slots and another hash key: "+
		"its keys would not be found", manifest.Cluster, manifest.Geometry.SlotBits, view.Table.Cluster, view.Settings.SlotBits), next}
}

// verify checks a slot's file.
func (r *restoreRun) verify(_ context.Context, slot api.Slot) error {
	return r.dir.verify(r.manifest.Slots[slot])
}

// check asks a slot's primary whether it would accept the state now.
func (r *restoreRun) check(ctx context.Context, slot api.Slot) error {
	return r.target.nodes.Retry(ctx, slot, func(node ring.Node) error { return r.checkAt(ctx, node, r.manifest.Slots[slot], slot) })
}

// checkAt asks a node whether it would accept a state for a slot.
func (r *restoreRun) checkAt(ctx context.Context, node ring.Node, state Slot, slot api.Slot) error {
	err := r.sendState(ctx, node, state, slotclient.Request{Method: http.MethodPost, Target: fmt.Sprintf("/.stead/slots/%d/check", slot)})
	if api.CodeOf(err) == api.CodeInvalid {
		return &Refusal{err.Error(), "run the same service on the nodes as the backup's cluster did"}
	}
	return err
}

func (r *restoreRun) restoreAll(ctx context.Context, slots []api.Slot) error {
	if err := r.target.recreateLost(ctx); err != nil {
		return err
	}
	if len(slots) > 0 {
		if err := r.target.nodes.BeginWrites(); err != nil {
			return err
		}
	}
	r.target.isChanged = true
	r.saveRecord()
	if err := r.whileDisksHaveRoom(ctx, func(ctx context.Context) error { return r.config.forEachSlot(ctx, slots, r.restore) }); err != nil {
		r.saveRecord()
		return err
	}
	r.deleteRecord()
	return nil
}

func (r *restoreRun) restore(ctx context.Context, slot api.Slot) error {
	state := r.manifest.Slots[slot]
	err := r.target.nodes.Retry(ctx, slot, func(node ring.Node) error {
		if r.options.Over {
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
	r.progress.advance(state.Bytes, r.config.Progress)
	if r.saves.isDue() {
		r.saveRecord()
	}
	return nil
}

func (r *restoreRun) upload(ctx context.Context, node ring.Node, state Slot, over bool) error {
	target := fmt.Sprintf("%s?over=%t", statePath(state.Slot), over)
	return r.sendState(ctx, node, state, slotclient.Request{Method: http.MethodPut, Target: target, IsWrite: true})
}

// sendState sends a request with a state as its content.
func (r *restoreRun) sendState(ctx context.Context, node ring.Node, state Slot, request slotclient.Request) error {
	file, err := os.Open(r.dir.state(state.Slot))
	if err != nil {
		return err
	}
	defer file.Close()
	request.Content, request.Size, request.Status, request.Unsupported = file, state.Bytes, http.StatusNoContent, unsupported
	return r.target.nodes.Call(ctx, node, request, nil)
}
