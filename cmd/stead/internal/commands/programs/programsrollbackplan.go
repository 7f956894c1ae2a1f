package programs

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// decisionsShown is how many keys the plan of a rollback names before the command asks.
const decisionsShown = 20

// codePlan is the plan of a rollback without data, as JSON.
type codePlan struct {
	*releasecall.Count
	Details api.RollbackDetails `json:"details"`
}

// drawCodePlan counts by the decisions, unless they name only some of the keys.
func drawCodePlan(t *output.Table, program api.Program, release int, count releasecall.Count, details api.RollbackDetails) {
	before, fallback := program.Before(release).Number, program.Fallback(release).Number
	if t.Add("rolls back", fmt.Sprintf("release %d of %s, in favor of release %d", release, program.Name, before)); fallback != before {
		t.Add("falls back", fmt.Sprintf("on release %d, since release %d has failed to start for some keys", fallback, before))
	}
	changed := len(slices.DeleteFunc(slices.Clone(details.Keys), func(d api.KeyDecision) bool { return d.To == 0 }))
	t.Add("returns", output.Plural(max(changed, count.Keys-count.Pinned), "key")+" to older code")
	pinned := len(slices.DeleteFunc(slices.Clone(details.Keys), func(d api.KeyDecision) bool { return d.Stays != api.StaysPinned }))
	addKeys(t, "leaves", int64(max(pinned, count.Pinned)), " with a pin")
	if hidden := program.Release(release).ImageSettings().VolumesOutside(program.Release(before).ImageSettings()); len(hidden) > 0 {
		t.Add("HIDES", fmt.Sprintf("the data in %s, which is no volume of release %d; it stays in the keys' directories", strings.Join(hidden, ", "), before))
	}
}

func drawRollbackPlan(t *output.Table, plan api.JobPlan, isUndo, isAgreed bool) {
	rollback, writes, keys := plan.Restore.Rollback, "", ""
	if isAgreed || plan.Restore.Planned.IsZero() {
		writes, keys = ", and all that follow until a key is restored", ", and those that are upgraded from now on"
	}
	if isUndo {
		t.Add("reinstates", fmt.Sprintf("release %d of %s", rollback.Release, rollback.Program))
		t.Add("restores", output.Plural(int(plan.Changed), "key")+" to just before the rollback")
	} else if t.Add("rolls back", fmt.Sprintf("release %d of %s", rollback.Release, rollback.Program)); rollback.Key != "" {
		t.Add("restores", "1 key to just before the upgrade")
	} else {
		t.Add("restores", output.Plural(int(plan.Changed), "key")+" to just before the upgrade"+keys)
	}
	t.Add("undoes", output.Plural(int(plan.Undone), "later write")+writes)
	addKeys(t, "leaves", plan.Pinned, " with a pin")
	if isUndo {
		addKeys(t, "leaves", plan.Unchanged, " that the rollback has not restored")
		addKeys(t, "leaves", plan.Later, " created again or replaced since")
	} else {
		addKeys(t, "leaves", plan.Unchanged, " on other releases")
		addKeys(t, "leaves", plan.Later, " without data from before the release")
	}
	addKeys(t, "CANNOT RESTORE", plan.Refused, ": "+plan.Refusal)
}

func addKeys(t *output.Table, name string, count int64, text string) {
	if count > 0 {
		t.Add(name, output.Plural(int(count), "key")+text)
	}
}

func drawVariables(t *output.Table, details api.RollbackDetails) {
	if len(details.Variables) > 0 {
		t.Add("BRINGS BACK", "the older values of "+strings.Join(details.Variables, ", ")+"; if one has leaked, deploy the older files with a new value instead")
	}
}

// writeDecisions writes a row for each key, up to a limit.
func writeDecisions(to io.Writer, details api.RollbackDetails, limit int) {
	t, shown := output.Table{Header: []string{"KEY", "RELEASE", "DATA", "UNDOES"}}, details.Keys[:min(limit, len(details.Keys))]
	for _, d := range shown {
		change := fmt.Sprintf("%d to %d", d.From, d.To)
		if d.Else > 0 {
			change += fmt.Sprint(", or else ", d.Else)
		}
		switch {
		case d.Stays != "":
			t.Add(output.PrintableKey(d.Key), d.From, "stays: "+d.Stays.Text(), "-")
		case d.Moment.IsZero():
			t.Add(output.PrintableKey(d.Key), change, "as it is", "-")
		default:
			t.Add(output.PrintableKey(d.Key), change, "from before "+output.Moment(d.Moment), output.Plural(d.Writes, "write"))
		}
	}
	if len(shown) > 0 {
		fmt.Fprintln(to)
		_ = t.Write(to) // the rest of the output would fail in the same way
	}
	if more := details.More + len(details.Keys) - len(shown); more > 0 {
		fmt.Fprintf(to, "and %d more; --dry-run names up to %d keys\n", more, api.RollbackKeysMax)
	}
}

// checkConcerned returns an error if the rollback of one key would leave it as it is.
func checkConcerned(asked api.Rollback, details api.RollbackDetails) error {
	switch {
	case asked.Key == "":
		return nil
	case len(details.Keys) == 0:
		return exit.WithAdvice(fmt.Errorf("key %s has nothing of release %d to roll back", output.PrintableKey(asked.Key), asked.Release), "see: stead keys show KEY")
	case details.Keys[0].Stays != "":
		return fmt.Errorf("key %s stays as it is: %s", output.PrintableKey(asked.Key), details.Keys[0].Stays.Text())
	}
	return nil
}

// checkUndoable refuses the undo of a rollback that the archive does not show. If the cluster has forgotten when that ran, it must find a key.
func checkUndoable(plan api.JobPlan) error {
	isUnknown := plan.Restore.Began.IsZero() && len(plan.Details.Keys) == 0
	if plan.Restore.Before == "" || plan.Changed > 0 || plan.Refused == 0 && !isUnknown {
		return nil
	}
	return exit.WithAdvice(
		fmt.Errorf("the archive does not have the keys from before the rollback (%s); the release stays rolled back", plan.Restore.Before),
		"see what the archive has: stead archive status; to go on without that data, deploy the files again",
	)
}

// nameSkipped names the keys of a plan that a later plan does not restore. The job names those that were only written since.
func (r *rollout) nameSkipped(planned, now api.RollbackDetails) (err error) {
	for _, d := range planned.Keys {
		isRestored := func(later api.KeyDecision) bool { return later.Key == d.Key && later.Life == d.Life && later.To > 0 }
		if d.To > 0 && !slices.ContainsFunc(now.Keys, isRestored) && (now.More == 0 || d.Key < now.Keys[len(now.Keys)-1].Key) {
			r.session.Out.Say("skips %s: %s", output.PrintableKey(d.Key), api.StaysChanged.Text())
			err = errors.New("the job has skipped keys that have changed since the plan")
		}
	}
	return err
}
