package archive

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// restoreView prints the plans and results of stead archive restore.
type restoreView struct {
	out    *output.Printer
	keys   []*keyRestore
	moment api.RestoreMoment
	isList bool // the keys are from a file
}

func (v restoreView) count(matches func(*keyRestore) bool) (count int) {
	for _, key := range v.keys {
		if matches(key) {
			count++
		}
	}
	return count
}

// printPlans prints the plans as the command's result.
func (v restoreView) printPlans(to io.Writer) error {
	if v.out.JSON {
		return output.WriteJSON(to, map[string]any{"keys": v.keys})
	}
	v.writePlans(to)
	return nil
}

func (v restoreView) writePlans(to io.Writer) {
	fmt.Fprintf(to, "Restore %s to %s:\n", v.subject(), output.DescribeMoment(v.moment))
	if !v.isList {
		for _, line := range v.describe(v.keys[0].Plan) {
			fmt.Fprintf(to, "  %s\n", line)
		}
		return
	}
	t := output.Table{Header: []string{"KEY", "LAST CHANGE KEPT", "UNDOES", "PLAN"}}
	for _, key := range v.keys {
		if key.Plan == nil {
			t.Add(output.PrintableKey(key.Key), "", "", "cannot be restored: "+key.Problem.Error())
			continue
		}
		last := ""
		if key.Plan.Last != nil {
			last = output.Moment(key.Plan.Last.Time)
		}
		t.Add(output.PrintableKey(key.Key), last, output.Plural(key.Plan.Undone.Changes, "change"), strings.Join(effectsOf(key.Plan), "; "))
	}
	_ = t.Write(to) // a result would fail in the same way
}

func (v restoreView) subject() string {
	if v.isList {
		return output.Plural(v.count(isPlanned), "key")
	}
	subject := "key " + output.PrintableKey(v.keys[0].Key)
	if as := v.keys[0].Plan.Restore.As; as != "" {
		subject += " as " + output.PrintableKey(as)
	}
	return subject
}

// describe returns the lines of the plan of one key.
func (v restoreView) describe(plan *api.RestorePlan) []string {
	lines := []string{"the archive has no earlier change of the key", "undoes " + describeChanges(plan.Undone)}
	if last := plan.Last; last != nil {
		lines[0] = fmt.Sprintf("the last change that stays is %s of %s (%s)", last.ID, output.Moment(last.Time),
			strings.TrimSpace(last.Kind+" "+output.PrintableRequests(last.Requests)))
	}
	if plan.Restore.As != "" {
		lines[1] = fmt.Sprintf("leaves out %s; %s stays as it is", describeChanges(plan.Undone), output.PrintableKey(plan.Key))
	}
	if lines = append(lines, effectsOf(plan)...); plan.Irreversible == "" {
		lines = append(lines, "this restore can be undone")
	}
	return lines
}

func effectsOf(plan *api.RestorePlan) (effects []string) {
	size := output.Bytes(uint64(plan.Bytes))
	switch {
	case plan.Restore.Deletes && plan.Replaces:
		effects = []string{"DELETES the key's state: it had none at that moment"}
	case plan.Restore.Deletes:
		effects = []string{"the key had no state at that moment, and has none now"}
	case plan.Restore.As != "" && plan.Replaces:
		effects = []string{fmt.Sprintf("REPLACES the state of %s by %s", output.PrintableKey(plan.Restore.As), size)}
	default:
		effects = []string{"writes " + size + " of state"}
	}
	if plan.OtherLife {
		effects = append(effects, "REPLACES ANOTHER KEY of that name: the key was deleted and created again since, perhaps for another owner; check its hosts afterwards")
	}
	if plan.Alarms > 0 {
		effects = append(effects, fmt.Sprintf("brings back %s, paused", output.Plural(plan.Alarms, "alarm")))
	}
	if plan.Irreversible != "" {
		effects = append(effects, "CANNOT BE UNDONE: "+plan.Irreversible)
	}
	return append(effects, plan.Notes...)
}

func describeChanges(count api.ChangeCount) string {
	text := output.Plural(count.Changes, "change")
	switch {
	case len(count.Requests) == 1:
		return text + ", by request " + output.PrintableRequests(count.Requests)
	case count.More:
		return text + ", by requests " + output.PrintableRequests(count.Requests) + " and others"
	case len(count.Requests) > 1:
		return text + ", by requests " + output.PrintableRequests(count.Requests)
	default:
		return text
	}
}

func (v restoreView) question() string {
	deleted := v.count(func(key *keyRestore) bool { return isPlanned(key) && key.Plan.Restore.Deletes && key.Plan.Replaces })
	if other := v.count(func(key *keyRestore) bool { return isPlanned(key) && key.Plan.OtherLife }); other > 0 {
		return fmt.Sprintf("Restore %s? This gives the data of a former owner to %s created since.", v.subject(), output.Plural(other, "key"))
	} else if v.count(func(key *keyRestore) bool { return isPlanned(key) && key.Plan.FromOtherLife }) > 0 {
		return fmt.Sprintf("Restore %s? This copies the data of a former owner.", v.subject())
	} else if deleted > 0 {
		return fmt.Sprintf("Restore %s? This deletes the state of %s.", v.subject(), output.Plural(deleted, "key"))
	}
	return fmt.Sprintf("Restore %s?", v.subject())
}

func (v restoreView) printResults() error {
	defer v.advise()
	return v.out.Print(map[string]any{"keys": v.keys}, func(t *output.Table) {
		for _, key := range v.keys {
			switch restored := key.Restored; {
			case restored == nil && v.isList:
				t.Add("failed", output.PrintableKey(key.Key), "", key.Problem)
			case restored == nil:
			case restored.Deleted:
				t.Add("deleted", output.PrintableKey(restored.Key), "", restored.ID)
			default:
				t.Add("restored", output.PrintableKey(cmp.Or(restored.As, restored.Key)), output.Bytes(uint64(restored.Bytes)), restored.ID)
			}
		}
	})
}

// advise says what the operator may have to do after the restores.
func (v restoreView) advise() {
	for _, key := range v.keys {
		restored := key.Restored
		if restored == nil {
			continue
		}
		target := cmp.Or(restored.As, restored.Key)
		if late := restored.Late; late != nil && late.Changes == 0 {
			v.out.Say("warning: %s was written after the plan; that was undone too", output.PrintableKey(target))
		} else if late != nil {
			v.out.Say("warning: %s was written after the plan; also undone: at least %s", output.PrintableKey(target), describeChanges(*late))
		}
		if restored.Alarms > 0 {
			v.out.Say("paused: %s; to send them: stead alarms resume %s", output.Plural(restored.Alarms, "alarm"), pastableKey(target))
		}
		if !v.isList && !v.out.JSON && key.Plan.Irreversible == "" {
			v.out.Say("to undo it: stead archive restore --before %s %s", restored.ID, pastableKey(target))
		}
	}
}

var plainWord = regexp.MustCompile(`^[\w.,:=@%+/][\w.,:=@%+/-]*$`)

// pastableKey returns an encoded key as the last arguments of a command, which people can paste into a shell.
func pastableKey(encoded string) string {
	key, _ := api.DecodeKey(encoded)
	switch text := string(key); {
	case plainWord.MatchString(text):
		return text
	case output.PrintableKey(encoded) == text:
		return "-- '" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	default:
		return "--hex " + hex.EncodeToString(key)
	}
}

// failure returns an error if a key has a problem.
func (v restoreView) failure() error {
	failed := v.count(func(key *keyRestore) bool { return key.Problem != nil })
	switch {
	case failed == 0:
		return nil
	case v.isList:
		return fmt.Errorf("%d of %s failed", failed, output.Plural(len(v.keys), "key"))
	default:
		return fmt.Errorf("cannot restore %s: %w", v.subject(), v.keys[0].Problem)
	}
}
