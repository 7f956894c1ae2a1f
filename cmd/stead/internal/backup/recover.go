package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/archive/archivefill"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/durable"
)

// recoveryName is the file in Config.RecordDir with the archivefill.Request that Refill makes. It counts only while the cluster is closed.
// The nodes cannot tell later which slots these are, because a slot that is filled in part has more records than the archive.
const recoveryName = "recovery.json"

// Recoverer is the part of the control plane that gives up lost nodes. *client.Client implements it.
type Recoverer interface {
	Rebuilder
	ArchiveStatus(context.Context) (api.ArchiveStatus, error)
	ForceSlot(context.Context, api.Slot, api.NodeID) (api.ChangeResponse, error)
	Remove(ctx context.Context, id api.NodeID, force bool) (api.ChangeResponse, error)
}

// GiveUp removes all nodes except the survivors from a cluster that has just begun a new generation. Each slot continues with the most that
// a survivor or the former archive has. If that is the archive, no key is served until Refill. Both functions can be repeated.
func GiveUp(ctx context.Context, config Config, control Recoverer, survivors []api.NodeID) error {
	view, err := config.Cluster.Ring(ctx)
	if err != nil {
		return err
	}
	r := newArchiveRun(config, view, ArchiveOptions{Control: control})
	defer r.target.nodes.Close()
	state, err := r.awaitReports(ctx, survivors)
	if err != nil {
		return err
	}
	lost := state.Ring().Awaiting()
	for _, node := range state.Nodes.SlotNodes() {
		lost = append(lost, node.ID)
	}
	if lost = slices.DeleteFunc(lost, func(id api.NodeID) bool { return slices.Contains(survivors, id) }); len(lost) == 0 {
		return nil
	}
	best, err := r.bestReplicas(ctx, state, survivors)
	if err != nil {
		return err
	}
	if err := r.closeForArchive(ctx, control, state, best); err != nil {
		return err
	}
	outdated, empty := 0, 0
	for _, slot := range state.Ring().SlotsClaimedByNoneOf(survivors) {
		if best[slot].node != "" { // it would begin empty otherwise
			if _, err := control.ForceSlot(ctx, slot, best[slot].node); err != nil {
				return err
			}
		}
		if _, isFilled := slices.BinarySearch(r.only, slot); !isFilled && best[slot].node != "" {
			outdated++
		} else if !isFilled {
			empty++
		}
	}
	for _, id := range lost {
		if _, err := control.Remove(ctx, id, true); err != nil && api.CodeOf(err) != api.CodeNodeUnknown {
			return err
		}
	}
	r.config.say("%d slots come from the archive, %d continue with an outdated replica, and %d are empty; the survivors had the others in sync when they last ran",
		len(r.only), outdated, empty)
	return nil
}

// awaitReports returns the control plane's state when it has all that the survivors know.
func (r *archiveRun) awaitReports(ctx context.Context, survivors []api.NodeID) (state *fsm.State, err error) {
	err = r.target.await(ctx, func(ctx context.Context) (*obstacle, error) {
		body, err := r.config.Cluster.ServiceSnapshot(ctx)
		if err != nil {
			return nil, err
		}
		defer body.Close()
		if state, err = fsm.DecodeState(body); err != nil {
			return nil, err
		}
		silent := slices.DeleteFunc(slices.Clone(survivors), func(id api.NodeID) bool {
			return state.Nodes.Get(id) != nil && state.Nodes.Get(id).Status == api.NodeUp && !state.Nodes.Get(id).Awaited
		})
		if len(silent) > 0 {
			const next = "see their logs; if a machine has lost its data, stop its units and empty /var/lib/stead; then run the command again"
			return &obstacle{Refusal{"nodes have not reported: " + names(silent), next}, nodesWait}, nil
		}
		return nil, nil
	})
	return state, err
}

// replica is what a survivor has of a slot.
type replica struct {
	node api.NodeID
	last uint64
}

// bestReplicas returns the longest log of each slot that has records.
func (r *archiveRun) bestReplicas(ctx context.Context, state *fsm.State, survivors []api.NodeID) (map[api.Slot]replica, error) {
	best := map[api.Slot]replica{}
	if state.Settings.State != api.StateManaged {
		return best, nil
	}
	for _, id := range survivors {
		holdings, err := r.target.holdings(ctx, ring.Node{ID: id, Address: state.Nodes.Get(id).Registration.Address})
		if err != nil {
			return nil, err
		}
		for _, held := range holdings {
			if uint64(held.Last) > best[held.Slot].last {
				best[held.Slot] = replica{id, uint64(held.Last)}
			}
		}
	}
	return best, nil
}

// closeForArchive finds the slots of which the archive has more, or may have had more. If there are any, it closes the cluster. It compares
// all slots: a survivor that was off before the loss still believes that it is in sync.
func (r *archiveRun) closeForArchive(ctx context.Context, control Recoverer, state *fsm.State, best map[api.Slot]replica) error {
	status, err := control.ArchiveStatus(ctx)
	if err != nil {
		return err
	}
	isClosed, err := r.readRecovery(ctx)
	switch {
	case err != nil:
		return err
	case !isClosed && !state.Ring().InRecovery():
		return &Refusal{"the cluster has not begun a new generation", "delete " + directory(r.config.RecordDir).file(recoveryName) + ", and run the command again"}
	case !isClosed && (status.Settings == nil || status.Settings.Parent == ""):
		return nil
	case !isClosed:
		r.source = archivefill.Request{ArchiveLocation: status.Settings.ArchiveLocation, ID: status.Settings.Parent}
	}
	slots := 1 << state.Settings.SlotBits
	if err = r.askAnyNode(ctx, r.source, &r.survey); err == nil && len(r.survey.Last) != slots {
		err = fmt.Errorf("it has %d slots, not %d", len(r.survey.Last), slots)
	}
	if err != nil {
		return &Refusal{"cannot compare with the archive: " + err.Error(), "repair that; or, to go on without the archive, run stead archive disable"}
	}
	for number, last := range r.survey.Last {
		slot := api.Slot(number)
		isUnread := slices.ContainsFunc(r.survey.Losses, func(loss archivefill.Loss) bool { return loss.Slot != nil && *loss.Slot == slot })
		if last > best[slot].last || isUnread && best[slot].node == "" {
			r.only = append(r.only, slot)
		}
	}
	if r.only = slices.Compact(slices.Sorted(slices.Values(r.only))); len(r.only) == 0 {
		return nil
	}
	asked := r.source
	asked.Slots = r.only
	if err := durable.MakeDirectories(r.config.RecordDir, 0o700); err != nil {
		return err
	}
	if err := directory(r.config.RecordDir).write(recoveryName, asked); err != nil {
		return err
	}
	_, err = control.BeginRebuild(ctx, api.ArchiveRebuild{Archive: asked.ID})
	return err
}

// readRecovery takes the archive and the slots of an earlier run, and reports whether the cluster is still closed for them.
func (r *archiveRun) readRecovery(ctx context.Context) (isClosed bool, err error) {
	var asked archivefill.Request
	if found, err := directory(r.config.RecordDir).read(recoveryName, &asked); err != nil || !found {
		return false, err
	}
	restrictions, err := r.options.Control.Restrictions(ctx)
	if err != nil || restrictions.Rebuild == nil || restrictions.Rebuild.Archive != asked.ID {
		return false, err
	}
	r.source, r.only = archivefill.Request{ArchiveLocation: asked.ArchiveLocation, ID: asked.ID}, asked.Slots
	return true, nil
}

// Refill fills the slots that GiveUp has left to the archive, and lets the cluster serve. It does so even if the archive lacks something,
// which the result lists: the other keys must not wait for that.
func Refill(ctx context.Context, config Config, options ArchiveOptions) (filled Rebuilt, err error) {
	view, err := config.Cluster.Ring(ctx)
	if err != nil {
		return filled, err
	}
	r := newArchiveRun(config, view, options)
	defer r.target.nodes.Close()
	if isClosed, err := r.readRecovery(ctx); err != nil {
		return filled, err
	} else if isClosed { // otherwise an earlier run has ended, and clients may have written
		if err = r.askAnyNode(ctx, r.source, &r.survey); err == nil {
			filled, err = r.fill(ctx)
		}
		if err == nil {
			_, err = options.Control.EndRebuild(ctx)
		}
		if err != nil {
			return filled, errors.Join(ErrIncomplete, err)
		}
		filled.ForgetProgress()
	}
	return filled, os.RemoveAll(directory(config.RecordDir).file(recoveryName))
}
