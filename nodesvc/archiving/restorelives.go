package archiving

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/archiving/internal/keypast"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// A restore brings back the life that the key had at its moment, and ends another one that it has now. The operator has to know of that.

// noteLives completes the plan for a key that has state. Without ids, a deletion shows another life.
func (p *restorePlanning) noteLives(ctx context.Context, plan *api.RestorePlan, past keypast.Key, state *foldedPart) error {
	key, _, _ := plan.Restore.Keys()
	now, err := p.agent.Keys.LifeOf(p.service, p.agent.Node.View().Slot(key), key)
	then, imageErr := p.agent.Keys.LifeIn(state.reader(), key)
	if err = cmp.Or(err, imageErr); err != nil || now == "" {
		return err
	}
	if plan.OtherLife = now != then && then != ""; now != then {
		plan.Restore.Life = now
	} else if now == api.LifeUnnamed {
		deletions, _ := past.Deletions(ctx, state.point) // Choose has read the same changes
		plan.OtherLife = deletions > 0
	}
	return nil
}

// checkLives refuses to end a life that has begun after the plan. It returns what installs the image. The key's program has stopped.
func (r *keyRestore) checkLives(held context.Context) (install func(image io.Reader) iter.Seq2[[]byte, error], err error) {
	keys := r.agent.Keys
	now, err := keys.LifeOf(r.service, r.slot, r.target)
	then, imageErr := keys.LifeIn(r.state.reader(), r.source)
	switch r.former, r.restored, err = now, then, cmp.Or(err, imageErr); {
	case err != nil:
		return nil, err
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
		problem := api.NewProblem(api.CodeNotRestorable, "the key was created after the plan, perhaps for another owner; it stays as it is")
		return nil, errors.Join(problem.WithNext("plan the restore again"), keyops.ErrFinal)
	}
	return func(image io.Reader) iter.Seq2[[]byte, error] { return r.service.Install(r.slot, r.target, image) }, nil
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
	return r.asked.As == "" && r.rollback == nil && r.agent.Node.Level() >= api.LivesLevel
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
