package perkey

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/lifecheck"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
	"github.com/stead-io/stead/nodesvc/internal/state/keylife"
)

// RemoveFiles removes some of a key's files on all replicas, and then from its directory. The key's program is stopped meanwhile, unless
// the request is a dry run or is refused at once. It needs no room for the key's files, so it works on a full disk.
func (k *Keeper) RemoveFiles(ctx context.Context, key []byte, asked api.FileRemoval) (api.FilesRemoved, error) {
	r := &removal{keeper: k, key: key, asked: asked}
	if err := r.withPlan(ctx, func(*dirstore.Removal) error { return nil }); err != nil || asked.DryRun {
		return r.result, err
	}
	err := k.holder.exclusive(fulldisk.Freeing(ctx), key, r.run)
	return r.result, err
}

// removal is a call of RemoveFiles in progress.
type removal struct {
	keeper *Keeper
	key    []byte
	asked  api.FileRemoval

	result    api.FilesRemoved // of the last plan
	plannedAt time.Time
}

// withPlan calls do if the removal is possible in the key's present state.
func (r *removal) withPlan(ctx context.Context, do func(*dirstore.Removal) error) error {
	k := r.keeper
	paths, problem := r.asked.CleanPaths()
	if problem != nil {
		return problem
	}
	stored, err := k.Export(ctx, r.key)
	if err != nil {
		return err
	}
	defer stored.Close()
	slot := k.config.Node.View().Slot(r.key)
	life, err := keylife.Of(k.config.Store, slot, r.key)
	if err != nil {
		return err
	}
	if problem := lifecheck.Refuse(r.asked.Life, life); problem != nil {
		return problem
	}
	plan, err := stored.PlanRemoval(paths, r.asked.Recursive)
	if err != nil {
		return err
	}
	r.result, r.plannedAt = plan.Describe(), time.Now()
	r.result.Life = life
	isFinal := k.needsRoom(slot) // the expirer would free the files at once
	if !isFinal {
		r.result.KeptUntil = r.plannedAt.Add(k.config.KeepDeleted).UTC().Truncate(time.Second)
	} else if !r.asked.AllowFinal && !r.asked.DryRun {
		return api.NewProblem(api.CodePrecondition, "a disk has no room to keep the files, so their removal could not be undone; nothing was removed").
			WithNext("repeat the command, or set allow_final in the request")
	}
	return do(plan)
}

// run plans again, because the program may have changed its files until it has stopped.
func (r *removal) run(a *activation) error {
	if err := r.keeper.losses.returnVanished(a); err != nil { // those files return only while the index is unchanged
		return err
	}
	replicate := func(records [][]byte) error { return a.update(fulldisk.Freeing(a.held), dirstore.Each(records)) }
	err := r.withPlan(a.held, func(plan *dirstore.Removal) error {
		if r.result.KeptUntil.IsZero() {
			return plan.Free(replicate)
		}
		return plan.Retain(r.plannedAt, replicate)
	})
	if err != nil {
		return err
	}
	r.keeper.roster.forgive(a.key) // it may have crashed because of these files
	r.keeper.large.forget(a.key)   // the doctor would name the next largest file
	if err := r.keeper.dirs.Placer.Clean(a.slot, a.key, place.Leftovers{}); err != nil {
		a.config.Logger.Error("cannot take removed files out of a directory; its key's next request tries again", "key", string(a.key), "error", err)
	}
	r.note(a)
	return nil
}

// note names the paths in the key's log. The cluster's history lacks them, because it outlasts an erasure.
func (r *removal) note(a *activation) {
	var names []string
	for _, encoded := range r.asked.Paths {
		name, _ := url.PathUnescape(encoded) // withPlan has checked it
		names = append(names, name)
	}
	what := fmt.Sprintf("%v with %s: %q", api.FileCount{Count: r.result.Count}, humanize.IBytes(uint64(r.result.Bytes)), names)
	a.log.Add(api.KeyLogLine{Event: api.KeyLogRemoved, Text: fmt.Sprintf("stead: an operator has removed %.1000s", what)})
}
