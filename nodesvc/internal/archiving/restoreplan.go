package archiving

import (
	"context"
	"crypto/rand"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/nodesvc/internal/archiving/keypast"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

func (k *keyRestorer) servePlan(w http.ResponseWriter, r *http.Request) (err error) {
	p := new(restorePlanning)
	if p.restoring, err = k.begin(w, r, &p.asked); err != nil {
		return err
	}
	if problem := p.asked.Validate(); problem != nil {
		return problem
	}
	if now := time.Now(); p.asked.At.After(now) && p.asked.Source == nil {
		return api.NewProblem(api.CodeInvalid, "the time is in the future: the clock of node %s says %s", k.agent.ID,
			now.UTC().Format(time.RFC3339Nano)).InField("at")
	}
	p.respond(r.Context(), w, p.run)
	return nil
}

// restorePlanning makes the plans of one request.
type restorePlanning struct {
	restoring
	asked keychange.Plan
	state *foldedPart // of the only key, if it fits into memory
}

// run looks at the keys before it uploads their slots: the archive then has all that it has seen, and no change is half done.
func (p *restorePlanning) run(ctx context.Context) (any, error) {
	p.report.Begin("reading the archive", 0)
	plans, keys, flushes := make([]api.RestorePlan, len(p.asked.Keys)), make([][]byte, len(p.asked.Keys)), make(map[api.Slot]*flushed)
	for i := range plans {
		if plans[i], keys[i] = p.look(ctx, p.asked.Keys[i]); plans[i].Problem == nil {
			flushes[p.agent.Node.View().Slot(keys[i])] = new(flushed)
		}
	}
	if len(flushes) == 0 {
		return api.RestorePlans{Plans: plans}, nil
	}
	var flushing sync.WaitGroup
	for slot, f := range flushes {
		flushing.Go(func() { *f = p.agent.flushBriefly(ctx, p.ordered, slot) })
	}
	flushing.Wait()
	set := newKeySet(keys...)
	chain, err := set.read(ctx, p.ordered)
	if err != nil {
		return nil, err
	}
	for i, key := range keys {
		if slot := p.agent.Node.View().Slot(key); plans[i].Problem == nil {
			if err := p.complete(ctx, &plans[i], chain.Key(slot, key), flushes[slot]); err != nil {
				plans[i] = api.RestorePlan{Key: plans[i].Key, Problem: keypast.ProblemOf(err)}
			}
		}
	}
	if p.asked.Source == nil {
		p.agent.planned.keep(set, p.ordered, chain, p.state)
	}
	return api.RestorePlans{Plans: plans}, nil
}

// look begins a plan with the present state of the key that this node has: the source, or else the target.
func (p *restorePlanning) look(ctx context.Context, encoded string) (plan api.RestorePlan, key []byte) {
	plan = api.RestorePlan{Key: encoded, Restore: &api.Restore{Key: encoded, As: p.asked.As, Replace: p.asked.Replace}}
	key, target, _ := plan.Restore.Keys() // they are valid
	restore := plan.Restore
	if source := p.asked.Source; source != nil && source.Restore != nil {
		restore.Point, plan, key = source.Restore.Point, *source, target
		plan.Restore = restore
	}
	restore.ID = p.restoreID(target, rand.Text())
	err := p.agent.Node.Read(ctx, key, func() (err error) {
		restore.Digest, plan.Replaces, err = p.present(ctx, key, p.asked.As == "")
		if err == nil && p.asked.Replace && p.asked.Source != nil {
			err = p.noteTarget(restore, target)
		}
		return err
	})
	if err != nil {
		plan = api.RestorePlan{Key: encoded, Problem: endpoint.ProblemOf(err)}
	}
	return plan, key
}

// complete adds what the archive knows.
func (p *restorePlanning) complete(ctx context.Context, plan *api.RestorePlan, past keypast.Key, f *flushed) error {
	if f.err != nil && endpoint.ProblemOf(f.err).Status == http.StatusMisdirectedRequest {
		return f.err
	}
	plan.Restore.Head, plan.Irreversible = past.Head(f.at, f.err)
	if p.asked.Source == nil {
		if err := p.choose(ctx, plan, past); err != nil {
			return err
		}
	}
	switch {
	case plan.Restore.Deletes && (p.asked.As != "" || !plan.Replaces && plan.Alarms == 0 && plan.Restore.Digest == noDigests):
		return api.NewProblem(api.CodeNotRestorable, "the key had no state at that moment, so there is nothing to restore").
			WithNext("choose another moment: stead archive history KEY")
	case p.asked.As != "" && p.asked.Source == nil:
		return nil // the target's node continues
	case p.asked.As != "" && plan.Replaces && !p.asked.Replace:
		return keyops.TargetExists("as")
	}
	_, target, _ := plan.Restore.Keys()
	return p.checkFits(target, plan.Bytes)
}

// choose finds the point, and replays the key up to it: only that shows whether it had state.
func (p *restorePlanning) choose(ctx context.Context, plan *api.RestorePlan, past keypast.Key) error {
	choice, err := past.Choose(ctx, p.asked.RestoreMoment, plan.Irreversible)
	if err != nil {
		return err
	}
	plan.Restore.Point, plan.Last, plan.Undone, plan.Notes = choice.Point, choice.Last, choice.Undone, choice.Notes
	source, _, _ := plan.Restore.Keys()
	if past, err = p.withErasure(ctx, past, source); err != nil {
		return err
	}
	state, err := p.fold(ctx, past, choice.Point, archive.State)
	if err != nil {
		return err
	}
	plan.Restore.Deletes, plan.Bytes = !state.exists, state.bytes
	if _, target, _ := plan.Restore.Keys(); p.asked.As != "" && !p.asked.Force && state.exists {
		err = p.agent.Keys.CheckImage(&state.image, target, p.report)
	}
	if err == nil {
		err = p.noteLives(ctx, plan, past, state)
	}
	if len(p.asked.Keys) == 1 && !state.image.HasFile() {
		p.state = state
	} else {
		state.release()
	}
	if p.asked.As != "" || err != nil {
		return err
	}
	scheduled, err := p.fold(ctx, past, choice.Point, archive.Alarms)
	if err != nil {
		return err
	}
	defer scheduled.release()
	plan.Alarms, err = scheduled.countAlarms()
	return err
}
