package archiving

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/nodesvc/internal/archiving/keypast"
)

// rollback is the work of a job that rolls a release back, or undoes that, in a slot. Package keysettings decides what it does with a key.
type rollback struct {
	restoring
	job     jobcall.Job
	slot    api.Slot
	reading *jobReading
	program api.Program
	order   keysettings.Order
}

// awaitRollback comes before the archive is read for a job, so that the reading has all upgrades.
func (j jobRestorer) awaitRollback(ctx context.Context, job jobcall.Job) error {
	if job.Restore.Rollback == nil {
		return nil
	} else if j.agent.Keys.Settings == nil {
		return api.NewProblem(api.CodeUnsupported, "the node takes no releases")
	}
	return j.agent.Keys.Settings.AwaitRollback(ctx, *job.Restore.Rollback)
}

func newRollback(work restoring, job jobcall.Job, slot api.Slot, reading *jobReading) rollback {
	asked := job.Restore
	r := rollback{restoring: work, job: job, slot: slot, reading: reading, order: keysettings.Order{
		Release: asked.Rollback.Release, WithData: true, Undo: asked.Undo || asked.Before != "", IsForKey: asked.Rollback.Key != "",
		Request: job.ID.RequestID(), Undone: []string{asked.Before}, Planned: asked.Planned,
	}}
	r.program, _ = work.agent.Restrictions.Programs().Program(asked.Rollback.Program)
	var all []string
	for _, id := range r.program.Release(r.order.Release).Jobs {
		all = append(all, id.RequestID())
	}
	if slices.Contains(all, asked.Before) {
		r.order.Undone = all
	}
	return r
}

// lookUp returns the past of a key, which reads the archive once for each request. It sets failure if the archive cannot be read now.
func (r rollback) lookUp(ctx context.Context, key []byte, s keysettings.Settings, failure *error) keysettings.Past {
	known := make(map[string]*keysettings.Change)
	for _, step := range s.Steps {
		if step.Time.After(r.reading.began) { // the reading could not have it
			known[step.Request] = &keysettings.Change{Time: step.Time}
		}
	}
	return func(request string) (keysettings.Change, bool) {
		if _, isKnown := known[request]; !isKnown {
			switch change, found, err := r.reading.chain.Key(r.slot, key).ChangeBy(ctx, request, r.order.Request, *r.job.Restore); {
			case found:
				known[request] = &change
			case err == nil:
				known[request] = nil
			case keypast.ProblemOf(err).Code == api.CodeStorageFailed && !isLost(err):
				*failure = r.reading.failure(err)
			default:
				known[request] = &keysettings.Change{Time: cmp.Or(r.job.Restore.Ended, r.reading.began), IsMissing: true}
			}
		}
		change := *cmp.Or(known[request], new(keysettings.Change))
		if state, err := r.service.Key(r.slot, key); err == nil && state.Written.After(change.Last) {
			change.Last = state.Written
		}
		return change, known[request] != nil
	}
}

// selectKeys is jobRestorer.Select. It also selects the keys that the job has to name, because it cannot do what is asked.
func (r rollback) selectKeys(ctx context.Context) (keys [][]byte, counts api.RestoreCounts, err error) {
	all, details := make(map[string]keysettings.Settings), r.order.Details(r.program)
	err = r.agent.Keys.Settings.Each(r.slot, func(key []byte, s keysettings.Settings) {
		if s.Program == r.program.Name && (!r.order.IsForKey || bytes.Equal(key, r.job.Prefix)) {
			all[string(key)] = s
		}
	})
	for key, s := range all {
		d := s.Decide(r.program, r.agent.Node.View().Hash([]byte(key)), r.order, r.lookUp(ctx, []byte(key), s, &err))
		if err != nil {
			return nil, counts, err
		}
		count := countOfDecision(d)
		if d.AddTo(&details, []byte(key)); count.Changed+count.Refused > 0 {
			keys = append(keys, []byte(key))
		}
		counts.Add(count)
	}
	details.Read = r.reading.began.UTC()
	counts.Add(api.RestoreCounts{Details: &details})
	return keys, counts, err
}

func countOfDecision(d keysettings.Decision) api.RestoreCounts {
	switch d.Stays {
	case "":
		if !d.Concerns() {
			return api.RestoreCounts{Unchanged: 1}
		}
		return api.RestoreCounts{Changed: 1, Undone: int64(d.Writes)}
	case api.StaysPinned:
		return api.RestoreCounts{Pinned: 1}
	case api.StaysNew, api.StaysOtherLife:
		return api.RestoreCounts{Later: 1}
	}
	return api.RestoreCounts{Refused: 1, Refusal: d.Stays.Text()}
}

// keyRollback is the work on one key.
type keyRollback struct {
	keysettings.Decision // zero: an earlier attempt has restored the key
	decide               func() (keysettings.Decision, error)
}

// forKey returns an error for a key that stays.
func (r rollback) forKey(ctx context.Context, key []byte) (k *keyRollback, err error) {
	if !r.order.Undo && !r.order.IsForKey && !r.program.Release(r.order.Release).Status.IsRolledBack() {
		return nil, api.NewProblem(api.CodePrecondition, "the rollback was undone")
	}
	var failure error
	s, _ := r.agent.Keys.Settings.Of(r.slot, key) // decide returns the error
	past := r.lookUp(ctx, key, s, &failure)
	k = &keyRollback{decide: func() (keysettings.Decision, error) {
		s, err := r.agent.Keys.Settings.Of(r.slot, key)
		d := s.Decide(r.program, r.agent.Node.View().Hash(key), r.order, past)
		if err = cmp.Or(err, failure); err == nil && d.Stays != "" {
			err = api.NewProblem(api.CodeNotRestorable, "the key keeps its release and its data: %s", d.Stays.Text())
		}
		return d, err
	}}
	k.Decision, err = k.decide()
	return k, err
}

// settingsAfter decides again, and returns the key's value with the data of an image. The key's program has stopped, and no other change
// of the key can begin.
func (k *keyRollback) settingsAfter(key, valueOfImage []byte) ([]byte, error) {
	d, err := k.decide()
	if err == nil && d.Before != k.Before {
		err = api.NewProblem(api.CodePrecondition, "the key was replaced during its rollback")
	}
	then, malformed := keysettings.Decode(key, valueOfImage)
	s, otherLife := d.With(then)
	return s.Encode(key), cmp.Or(err, malformed, otherLife)
}
