package changes

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// PrintPlan prints what a plan would do, or has done.
func PrintPlan(s *connection.Session, plan api.RingPlan) error {
	for _, blocked := range plan.Blocked {
		what := fmt.Sprintf("%s %s", blocked.Field, blocked.Node)
		if blocked.Node == "" {
			what = "change " + blocked.Field
		}
		s.Out.Say("cannot %s: %s (%s)", what, blocked.Detail, blocked.Code)
		if blocked.Next != "" {
			s.Out.Say("next:  %s", blocked.Next)
		}
	}
	if plan.Note != "" && !s.Out.JSON {
		s.Out.Say("%s", plan.Note)
	}
	if s.Out.JSON {
		return output.WriteJSON(s.Out.Stdout(), plan)
	}
	hasMoved := false
	if plan.Applied != nil {
		change := StatusOf(s, plan.Applied.Change)
		hasMoved = change.Status == api.ChangeDone
		s.Out.Say("applied the plan; %s", describeStatus(change))
	}
	for _, rows := range []output.Table{planTable(plan), planLoadTable(plan)} {
		if len(rows.Rows) == 0 {
			continue
		}
		if err := rows.Write(s.Out.Stdout()); err != nil {
			return err
		}
		fmt.Fprintln(s.Out.Stdout())
	}
	fmt.Fprintln(s.Out.Stdout(), planSummary(plan, hasMoved))
	if plan.Copied+plan.Deleted > 0 {
		fmt.Fprintln(s.Out.Stdout(), describeCopies(plan))
		fmt.Fprintln(s.Out.Stdout(), describeEstimate(plan.Estimate))
	}
	if plan.LeavesState > 0 {
		fmt.Fprintln(s.Out.Stdout(), describeLeftState(plan))
	}
	for _, id := range plan.Settles {
		fmt.Fprintf(s.Out.Stdout(), "answers change %d, which waits for a plan\n", id)
	}
	fmt.Fprintln(s.Out.Stdout(), planEnd(plan))
	return nil
}

// planTable returns a table of the nodes that have slots before or after the plan, or that the plan names.
func planTable(plan api.RingPlan) output.Table {
	t := output.Table{Header: []string{"NODE", "WEIGHT", "ZONE", "BEFORE", "AFTER", "±", ""}}
	for _, node := range plan.Nodes {
		if node.Before == 0 && node.After == 0 && node.Fate == "" {
			continue
		}
		t.Rows = append(t.Rows, []string{
			string(node.ID), fmt.Sprint(node.Weight), output.OrDash(node.Zone), thousands(node.Before), thousands(node.After),
			fmt.Sprintf("%+d", node.After-node.Before), node.Fate,
		})
	}
	for i := range t.Rows {
		t.Rows[i] = trimmed(t.Rows[i])
	}
	t.Header = trimmed(t.Header)
	return t
}

// planLoadTable returns the load and the bytes of the nodes. It is empty if they have had no requests lately.
func planLoadTable(plan api.RingPlan) (t output.Table) {
	if !slices.ContainsFunc(plan.Nodes, func(node api.PlanNode) bool { return node.Load != nil && node.Load.Before > 0 }) {
		return t
	}
	t.Header = []string{"NODE", "LOAD", "THEN", "SIZE", "THEN"}
	for _, node := range plan.Nodes {
		if load := node.Load; load != nil && *load != (api.PlanLoad{}) {
			t.Add(node.ID, output.Load(load.Before), output.Load(load.After), output.Bytes(load.BytesBefore), output.Bytes(load.BytesAfter))
		}
	}
	return t
}

// trimmed removes an empty last column, which would leave spaces at the end of the line.
func trimmed(row []string) []string {
	if last := len(row) - 1; row[last] == "" {
		return row[:last]
	}
	return row
}

func planSummary(plan api.RingPlan, hasMoved bool) string {
	verb := "moves"
	if hasMoved {
		verb = "moved"
	}
	summary := fmt.Sprintf("%s %s of %s slots (%s)", verb, thousands(plan.Moved), thousands(plan.Slots), output.Percent(plan.Moved, plan.Slots))
	if plan.Minimum > 0 {
		summary += fmt.Sprintf("; the least possible is %s", thousands(plan.Minimum))
	}
	if plan.Modulo != nil {
		summary += fmt.Sprintf("; hash mod N would move %.1f %%", 100**plan.Modulo)
	}
	return summary
}

// describeCopies says what the nodes copy and delete.
func describeCopies(plan api.RingPlan) string {
	if plan.Copied == 0 {
		return "nodes delete " + countCopies(plan.Deleted)
	}
	text := "nodes copy " + countCopies(plan.Copied)
	if plan.CopiedBytes > 0 {
		text += fmt.Sprintf(" (about %s)", output.Bytes(plan.CopiedBytes))
	}
	if plan.Deleted > 0 {
		text += fmt.Sprintf(", and then delete %s", thousands(plan.Deleted))
	}
	return text
}

// describeEstimate says how long a plan will take.
func describeEstimate(estimate *api.PlanEstimate) string {
	if estimate == nil {
		return "how long that takes is not known: no earlier change tells the pace"
	}
	takes := max(time.Second, time.Duration(estimate.Takes)).Round(time.Second)
	return fmt.Sprintf("takes about %v, at the pace of change %d", takes, estimate.Change)
}

func countCopies(slots int) string {
	if slots == 1 {
		return "1 replica of a slot"
	}
	return thousands(slots) + " replicas of slots"
}

func describeLeftState(plan api.RingPlan) string {
	text := fmt.Sprintf("the state of %s stays on the old nodes", output.Plural(plan.LeavesState, "slot"))
	var bytes uint64
	for _, node := range plan.Nodes {
		bytes += node.Bytes
	}
	if bytes > 0 {
		text += fmt.Sprintf(", about %s bytes", thousands(int(bytes)))
	}
	if plan.Lossy > 0 {
		text += fmt.Sprintf("; that of %s is lost (lossy)", output.Plural(plan.Lossy, "slot"))
	}
	return text
}

func planEnd(plan api.RingPlan) string {
	switch {
	case plan.Applied != nil:
		return fmt.Sprintf("change %d  %s  ring %s", plan.Applied.Change, plan.Cause, plan.Applied.Version)
	case !plan.Changes:
		return fmt.Sprintf("nothing changed  ring %s", plan.Diff.From)
	default:
		return fmt.Sprintf("not applied  seen: change %d, ring %s  digest %s", plan.Change, plan.Diff.From, plan.Digest)
	}
}

// thousands returns a number with commas between groups of three digits.
func thousands(number int) string {
	digits := fmt.Sprint(number)
	var grouped strings.Builder
	for i, digit := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			grouped.WriteByte(',')
		}
		grouped.WriteRune(digit)
	}
	return grouped.String()
}
