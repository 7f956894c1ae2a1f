package archiving_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
)

func request(key string, moment api.RestoreMoment) api.RestoreRequest {
	return api.RestoreRequest{RestoreMoment: moment, Keys: []string{key}}
}

// plan asks for the plan of one key, as a member does.
func (r *rig) plan(asked api.RestoreRequest) (restore api.Restore, err error) {
	r.t.Helper()
	planned, err := follow[api.RestorePlans](r, keychange.PlanName, keychange.Plan{RestoreRequest: asked})
	if err == nil && asked.As != "" && planned.Plans[0].Problem == nil {
		planned, err = follow[api.RestorePlans](r, keychange.PlanName, keychange.Plan{RestoreRequest: asked, Source: &planned.Plans[0]})
	}
	if err != nil {
		return restore, err
	}
	if problem := planned.Plans[0].Problem; problem != nil {
		return restore, problem
	}
	return *planned.Plans[0].Restore, nil
}

func (r *rig) apply(planned api.Restore) (api.Restored, error) {
	r.t.Helper()
	return follow[api.Restored](r, keychange.RestoreName, keychange.Restore{Restore: planned})
}

// restore plans and applies a restore, after which its target has a value.
func (r *rig) restore(asked api.RestoreRequest, target, want string) {
	r.t.Helper()
	planned, err := r.plan(asked)
	check(r.t, err)
	_, err = r.apply(planned)
	check(r.t, err)
	r.want(target, want)
}

func (r *rig) refuses(asked api.RestoreRequest, text string) {
	r.t.Helper()
	if _, err := r.plan(asked); err == nil || !strings.Contains(err.Error(), text) {
		r.t.Errorf("%+v: got %v, want %q", asked, err, text)
	}
}

// changes returns a key's history, the oldest change first.
func (r *rig) changes(key string) []api.ArchivedChange {
	r.t.Helper()
	history, err := follow[api.ArchiveHistory](r, keychange.HistoryName, keychange.History{Key: key})
	if err != nil || history.Behind != "" {
		r.t.Fatalf("the history of %s: %+v, %v", key, history, err)
	}
	slices.Reverse(history.Changes)
	return history.Changes
}

func TestRestoreToEachKindOfMoment(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.write("older", "from before the archive")
		r.enable()
		r.restore(request("older", api.RestoreMoment{Before: r.write("older", "bad")}), "older", "from before the archive")

		f := func(moment api.RestoreMoment, want string) {
			t.Helper()
			r.restore(request("acme", moment), "acme", want)
		}
		first := r.write("acme", "one")
		r.write("acme", "two")
		moment := time.Now()
		f(api.RestoreMoment{Before: r.write("acme", "bad")}, "two")
		f(api.RestoreMoment{Undo: true}, "bad")
		f(api.RestoreMoment{At: moment}, "two")
		f(api.RestoreMoment{Before: first}, "")
		f(api.RestoreMoment{Change: r.changes("acme")[0].ID}, "one")
		var kinds []string
		for _, change := range r.changes("acme") {
			kinds = append(kinds, change.Kind)
		}
		if got := strings.Join(kinds, " "); got != "write write write"+strings.Repeat(" restore", 5) {
			t.Errorf("the kinds of the changes: %s", got)
		}
	})
}

func TestRestoreIsRefused(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.refuses(request("acme", api.RestoreMoment{Undo: true}), "the cluster has no archive")
		r.enable()
		r.write("acme", "a long value")
		moment := time.Now()
		r.write("acme", "x")
		r.refuses(request("acne", api.RestoreMoment{At: moment}), string(api.CodeKeyUnknown))
		r.refuses(request("acme", api.RestoreMoment{Before: "unknown"}), "no change of the key by request")
		r.refuses(request("acme", api.RestoreMoment{At: moment.AddDate(0, 0, -2)}), string(api.CodeNotRestorable))
		r.refuses(request("acme", api.RestoreMoment{At: moment.Add(time.Hour)}), "future")
		r.refuses(request("acme", api.RestoreMoment{Undo: true}), "no restore of the key")
		r.refuses(request("acme", api.RestoreMoment{}), "exactly one")
		r.node.Restrictions.Replace(&api.Restrictions{Limits: &api.LimitList{Default: api.Limits{Bytes: 5}}}, nil)
		r.refuses(request("acme", api.RestoreMoment{At: moment}), string(api.CodeKeyFull))
		r.want("acme", "x")
	})
}

func TestRestoreAsAnotherKey(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.enable()
		r.write("source", "one")
		second, third := r.write("source", "two"), r.write("source", "three")
		asked := request("source", api.RestoreMoment{Before: second})
		asked.As = "copy"
		r.restore(asked, "copy", "one")
		asked.Before = third
		r.refuses(asked, string(api.CodePrecondition))
		asked.Replace = true
		r.restore(asked, "copy", "two")
		r.restore(request("copy", api.RestoreMoment{Undo: true}), "copy", "one")
		r.want("source", "three")
	})
}

// TestRestoreOfDeletedKey: its alarms return paused, because they may have been sent since.
func TestRestoreOfDeletedKey(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		key := []byte("acme")
		r.enable()
		r.write("acme", "one")
		check(t, r.node.Alarms.Schedule(t.Context(), key, api.Alarm{Name: "later", Path: "/", In: 3600}))
		moment := time.Now()
		time.Sleep(time.Second)
		check(t, r.node.Keys.DeleteHere(t.Context(), key))
		r.restore(request("acme", api.RestoreMoment{At: moment}), "acme", "one")
		if alarm, isFound, err := r.node.Alarms.Scheduled(t.Context(), key, "later"); !isFound || alarm.Status != api.AlarmPaused {
			t.Errorf("the alarm is %+v: %v", alarm, err)
		}
		r.restore(request("acme", api.RestoreMoment{Undo: true}), "acme", "")
		if alarm, isFound, err := r.node.Alarms.Scheduled(t.Context(), key, "later"); isFound || err != nil {
			t.Errorf("after the undo, the alarm is %+v: %v", alarm, err)
		}
	})
}

// TestRestoreTakesEffectOnce, and names the writes that have come after its plan.
func TestRestoreTakesEffectOnce(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.enable()
		r.write("acme", "one")
		planned, err := r.plan(request("acme", api.RestoreMoment{Before: r.write("acme", "two")}))
		check(t, err)
		late := r.write("acme", "three")
		restored, err := r.apply(planned)
		if err != nil || restored.Late == nil || !slices.Equal(restored.Late.Requests, []string{late}) {
			t.Fatalf("%+v, %v", restored, err)
		}
		r.want("acme", "one")
		r.write("acme", "four")
		_, err = r.apply(planned)
		check(t, err)
		r.want("acme", "four")
	})
}

// TestErasedKeyDoesNotReturn, although the archive still has it, and a plan is from before the erasure.
func TestErasedKeyDoesNotReturn(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.enable()
		r.write("acme", "secret")
		asked := request("acme", api.RestoreMoment{Before: r.write("acme", "another secret")})
		planned, err := r.plan(asked)
		check(t, err)
		check(t, r.node.Keys.DeleteHere(t.Context(), []byte("acme")))
		r.noteErased("acme")
		if _, err := r.apply(planned); api.CodeOf(err) != api.CodeNotRestorable {
			t.Errorf("the earlier plan: %v", err)
		}
		r.refuses(asked, "was erased")
		asked.As = "smuggled"
		r.refuses(asked, "was erased")
		r.want("acme", "")
	})
}
