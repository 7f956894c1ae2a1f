package ring

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

func diffCommand(o *connection.Flags) *cobra.Command {
	var eachSlot bool
	command := &cobra.Command{
		Use:   "diff FROM [TO]",
		Short: "Compare two versions of the ring, or show what a change did",
		Long: `Compare two versions of the ring, with their settings. FROM and TO are versions, such as 7 or 1-7, times, such as 2h,
or changes, such as c12, which stand for the ring after the change. Without TO, a version or time is compared with the
present, and a change with the ring before it.

The difference of a single change has only its own moves, not those that other changes made at the same time. A change
that is done can still get moves, as a node's return does. For old points, the history may know only the primaries, and
then only these are compared.`,
		Example: `  stead ring diff 12 c15
  stead ring diff c15 --each-slot`,
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: o.Complete(2, changeWords),
		RunE:              o.Run(func(s *connection.Session, args []string) error { return diff(s, args, eachSlot) }),
	}
	command.Flags().BoolVar(&eachSlot, "each-slot", false, "list all slots that differ")
	return command
}

func diff(s *connection.Session, points []string, eachSlot bool) error {
	diff, err := compare(s, points)
	if err != nil {
		return err
	}
	if s.Out.JSON {
		return output.WriteJSON(s.Out.Stdout(), diff)
	}
	fmt.Fprintln(s.Out.Stdout(), summarize(diff))
	if diff.SettingsUnknown {
		s.Out.Say("the settings of that time are no longer known")
	}
	if diff.PrimariesOnly {
		s.Out.Say("the followers of that time are no longer known, so this compares only primaries")
	}
	if diff.MovedByOthers > 0 {
		s.Out.Say("other changes moved %s meanwhile; only the table of nodes includes those", output.Plural(diff.MovedByOthers, "slot"))
	}
	settings := output.Table{Header: []string{"SETTING", "BEFORE", "AFTER"}}
	for _, setting := range diff.Settings {
		settings.Add(setting.Name, setting.Before, setting.After)
	}
	tables := []output.Table{settings, diffNodes(diff.Nodes)}
	if eachSlot {
		tables = append(tables, diffSlots(diff.Slots))
	}
	for _, table := range tables {
		if len(table.Rows) == 0 {
			continue
		}
		fmt.Fprintln(s.Out.Stdout())
		if err := table.Write(s.Out.Stdout()); err != nil {
			return err
		}
	}
	return nil
}

func summarize(diff api.RingDiff) string {
	text := fmt.Sprintf("%s to %s: %s moved (%.1f %%), %s differ", diff.From, diff.To,
		output.Plural(diff.Moved, "slot"), 100*diff.Share, output.Plural(len(diff.Slots), "slot"))
	switch {
	case diff.OnlyEpochs == 0:
	case diff.OnlyEpochs == len(diff.Slots):
		text += " only in their epochs: they have the same nodes again"
	default:
		text += fmt.Sprintf(", %d of them only in their epochs", diff.OnlyEpochs)
	}
	if len(diff.Settings) > 0 {
		text += "; " + output.Plural(len(diff.Settings), "setting") + " changed"
	}
	return text
}

func diffSlots(slots []api.SlotDiff) output.Table {
	t := output.Table{Header: []string{"SLOT", "BEFORE", "AFTER"}}
	for _, slot := range slots {
		t.Add(slot.Slot, owner(slot.Before), owner(slot.After))
	}
	return t
}

// ringPoint matches a version (7 or 1-7) or a change (c12).
var ringPoint = regexp.MustCompile(`^(c[0-9]+|([0-9]+-)?[0-9]+)$`)

// compare returns the difference between two versions, or what a change did.
func compare(s *connection.Session, points []string) (api.RingDiff, error) {
	ctx := s.Context()
	for i, point := range points {
		if ringPoint.MatchString(point) {
			continue
		}
		at, err := cli.ParseHistoryTime(point, time.Now())
		if err != nil {
			return api.RingDiff{}, exit.Usage("%q is neither a version such as 7 or 1-7 nor a change such as c12; %v", point, err)
		}
		points[i] = string(api.PointAt(at))
	}
	number, isChange := strings.CutPrefix(points[0], "c")
	switch {
	case len(points) == 2:
		return s.Client.Diff(ctx, points[0], points[1])
	case !isChange:
		return s.Client.Diff(ctx, points[0], "")
	}
	id, err := strconv.ParseUint(number, 10, 53)
	if err != nil {
		return api.RingDiff{}, exit.Usage("%q is neither a version such as 7 or 1-7 nor a change such as c12", points[0])
	}
	return s.Client.DiffChange(ctx, api.ChangeID(id))
}

func diffNodes(nodes []api.NodeDiff) output.Table {
	t := output.Table{Header: []string{"NODE", "BEFORE", "AFTER", "CHANGE"}}
	for _, node := range nodes {
		var before, after api.NodeShare
		if node.Before != nil {
			before = *node.Before
		}
		if node.After != nil {
			after = *node.After
		}
		t.Add(node.ID, describeShare(node.Before), describeShare(node.After), fmt.Sprintf("%+d", after.Slots-before.Slots))
	}
	return t
}

func describeShare(side *api.NodeShare) string {
	if side == nil {
		return "not listed"
	}
	return fmt.Sprintf("%s at %s, %s", output.Plural(side.Slots, "slot"), side.Address, side.Status)
}

func owner(side api.SlotOwner) string {
	primary := "nobody"
	if len(side.Replicas) > 0 {
		primary = string(side.Replicas[0])
	}
	if side.Epoch == 0 {
		return primary
	}
	return fmt.Sprintf("%s, epoch %d", primary, side.Epoch)
}
