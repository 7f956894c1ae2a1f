package archiving

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/lifecheck"
	"github.com/stead-io/stead/nodesvc/internal/archiving/keypast"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// A restore brings back the life that the key had at its moment, and ends another one that it has now. The operator has to know of that.

// noteLives completes a plan at the node of its source.
func (p *restorePlanning) noteLives(ctx context.Context, plan *api.RestorePlan, past keypast.Key, state *foldedPart) error {
	key, _, _ := plan.Restore.Keys()
	lives, err := p.compareLives(ctx, key, past, state)
	switch {
	case err != nil:
		return err
	case plan.Restore.As == "":
		plan.OtherLife = lives.isOther
		if lives.now != lives.then {
			plan.Restore.Life = lives.now
		}
	case lives.isOther:
		plan.FromOtherLife, plan.Notes = true, append(plan.Notes, lifecheck.FormerOwner)
	}
	return nil
}

// comparedLives are those of a key and of its earlier state. They are empty if there is no state.
type comparedLives struct {
	then, now api.Life
	isOther   bool // the earlier state is of another key
}

func (r *restoring) compareLives(ctx context.Context, key []byte, past keypast.Key, state *foldedPart) (comparedLives, error) {
	now, err := r.agent.Keys.LifeOf(r.service, r.agent.Node.View().Slot(key), key)
	then, imageErr := r.agent.Keys.LifeIn(state.reader(), key)
	deletions := 0
	if now == api.LifeUnnamed {
		deletions, _ = past.Deletions(ctx, state.point) // the caller has read the same changes
	}
	isGroup := r.agent.Node.View().Settings.Groups > 0 // a group has no owner that could change
	return comparedLives{then: then, now: now, isOther: !isGroup && lifecheck.CrossesPast(then, now, deletions > 0)}, cmp.Or(err, imageErr)
}

// mayBeOtherLife reports whether a job would give a key the state of another one. It says so too if it cannot read that state.
func (r *restoring) mayBeOtherLife(ctx context.Context, key []byte, past keypast.Key, point string) bool {
	state, err := r.fold(ctx, past, point, archive.State)
	if err != nil {
		return true
	}
	defer state.release()
	lives, err := r.compareLives(ctx, key, past, state)
	return err != nil || lives.isOther
}

// noteTarget completes a plan with the life of the other key that it replaces.
func (p *restorePlanning) noteTarget(restore *api.Restore, target []byte) error {
	life, err := p.agent.Keys.LifeOf(p.service, p.agent.Node.View().Slot(target), target)
	restore.Life = cmp.Or(life, lifecheck.NoKey)
	return err
}

// checkLives refuses to end a life that has begun after the plan. It returns what installs the image. The key's program has stopped.
func (r *keyRestore) checkLives(held context.Context) (install func(image io.Reader) iter.Seq2[[]byte, error], err error) {
	keys := r.agent.Keys
	now, err := keys.LifeOf(r.service, r.slot, r.target)
	then, imageErr := keys.LifeIn(r.state.reader(), r.source)
	switch r.former, r.restored, err = now, then, cmp.Or(err, imageErr); {
	case err != nil:
		return nil, err
	case r.asked.Replace && now > api.LifeUnnamed && lifecheck.Crosses(r.asked.Life, now):
		return nil, createdAfterPlan()
	case r.asked.As != "":
		return func(image io.Reader) iter.Seq2[[]byte, error] {
			return keys.InstallCopy(r.service, r.slot, r.source, r.target, image)
		}, nil
	case r.rollback != nil:
		value, err := keys.Settings.ValueOfImage(r.state.reader())
		if err == nil {
			value, err = r.rollback.settingsAfter(r.target, value)
		}
		return func(image io.Reader) iter.Seq2[[]byte, error] {
			return keys.Settings.InstallEdited(r.slot, r.target, image, func([]byte) ([]byte, error) { return value, nil })
		}, err
	case now > api.LifeUnnamed && now != then && r.isUnplanned(held, now):
		return nil, createdAfterPlan()
	case r.job != 0 && r.planned.IsZero() && lifecheck.Crosses(then, now) && r.changesLives():
		problem := api.NewProblem(api.CodeNotRestorable, "another key has the name now, and no plan has said so; it stays as it is")
		return nil, errors.Join(problem.WithNext("create the job from a plan: POST /v1/archive/job-plan"), keyops.ErrFinal)
	}
	return func(image io.Reader) iter.Seq2[[]byte, error] { return r.service.Install(r.slot, r.target, image) }, nil
}

func createdAfterPlan() error {
	problem := api.NewProblem(api.CodeNotRestorable, "the key was created after the plan, perhaps for another owner; it stays as it is")
	return errors.Join(problem.WithNext("plan the restore again"), keyops.ErrFinal)
}

// isUnplanned reports whether the target's life has begun after the plan. Earlier versions of stead drop api.Restore.Life.
func (r *keyRestore) isUnplanned(held context.Context, life api.Life) bool {
	if r.job != 0 {
		return !r.planned.IsZero() && life > api.NewLife(r.planned)
	} else if life == r.asked.Life {
		return false
	}
	digest, _, err := r.present(held, r.target, false)
	return err != nil || !strings.HasPrefix(r.asked.Digest, digest)
}

// requests returns the ids of the restore in the archive. Those of a rollback tell its undo which life it has restored.
func (r *keyRestore) requests() []string {
	switch {
	case r.job == 0:
		return []string{r.result.ID}
	case r.rollback == nil || r.rollback.Life == api.LifeUnnamed:
		return []string{r.result.ID, r.job.RequestID()}
	}
	return []string{r.result.ID, r.job.RequestID(), keypast.LifePrefix + string(r.rollback.Life)}
}

// endLife comes before the installation, so the hosts of one life never lead to the data of another one, whatever fails in between.
func (r *keyRestore) endLife(ctx context.Context) error {
	if r.former == "" || r.former == r.restored || !r.changesLives() {
		return nil
	}
	if err := keyops.EndLife(ctx); err != nil {
		return err
	}
	return r.agent.Keys.ChangeLife(ctx, r.target, r.former, "")
}

func (r *keyRestore) changesLives() bool {
	return r.asked.As == "" && r.rollback == nil
}

// beginLife gives the life that the key has now what the control plane remembers of it. A repetition changes nothing.
func (r *keyRestore) beginLife(ctx context.Context) error {
	life, err := r.agent.Keys.LifeOf(r.service, r.slot, r.target)
	switch {
	case err != nil || life == "" || life == r.former && life == r.restored:
		return err
	case r.asked.As != "" && r.former == "":
		r.agent.Keys.Created(ctx, r.target)
	case life == api.LifeUnnamed && r.restored == "" && r.former == "": // an earlier attempt has done the work, perhaps within one life
		return nil
	case life == api.LifeUnnamed && life != r.former: // the cluster remembers only the last life without an id
		if deletions, err := r.past.Deletions(ctx, r.asked.Point); deletions > 1 || err != nil {
			return nil
		}
	}
	if !r.changesLives() {
		return nil
	}
	return r.agent.Keys.ChangeLife(ctx, r.target, "", life)
}
