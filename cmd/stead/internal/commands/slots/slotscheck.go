package slots

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/slotcheck"
)

const checkHelp = `Do now what the nodes do in the background: read all of their files, and compare the replicas of all slots, while the
cluster is in use. Sidecars also audit their services' files: they compare them with the replicated state. With the
numbers of slots, only audit and compare these.

A node whose files are damaged ends, and other nodes copy its slots from the sound replicas. If replicas differ although
no file is damaged, and two of three agree, the third gets a copy. Otherwise nothing is changed: decide which replica
is right, and name its node with --keep. The state of the others is then lost.

Intact replicas can differ after a fault in a machine's memory, or if a Go service is not deterministic. Two replicas
that agree are no majority if one of them was copied from another replica since all three last agreed. Until you decide,
clients see the primary's state. While a replica is replaced, the slot has one fewer in sync. Its writes get 503 if that
leaves fewer than min-in-sync.

Exit code 0 means that everything was checked, and is sound or repaired. 1 means that it is not, 2 that the command failed.`

// checkFlags are the flags of stead slots check.
type checkFlags struct {
	connection *connection.Flags
	keep       string
	yes        bool
	wait       time.Duration
}

func checkCommand(o *connection.Flags) *cobra.Command {
	f := &checkFlags{connection: o}
	command := &cobra.Command{
		Use:     "check [SLOT...]",
		Short:   "Read the files of all nodes, compare the replicas of all slots, and repair what differs",
		Long:    checkHelp,
		Example: "  stead slots check\n  stead slots check 1234 --keep n2",
		RunE: func(command *cobra.Command, args []string) error {
			err := o.Run(f.run)(command, args)
			if _, isResult := err.(exit.Result); err == nil || isResult {
				return err
			}
			return exit.AsDetailed(err)
		},
	}
	command.Flags().StringVar(&f.keep, "keep", "", "`id` of the node whose replicas of the slots replace those that differ")
	command.Flags().BoolVar(&f.yes, "yes", false, "with --keep, do not ask for confirmation")
	command.Flags().DurationVar(&f.wait, "timeout", 30*time.Second, "how long to wait for the next slot that is being repaired, or lacks a replica; 0: do not wait")
	cli.NameSetting(command.Flags(), "timeout", "wait")
	return command
}

func (f *checkFlags) run(s *connection.Session, args []string) error {
	view, err := s.Client.Ring(s.Context())
	if err != nil {
		return err
	}
	slots, err := f.slotsToCompare(s, view, args)
	if err != nil {
		return err
	}
	nodes, closeResolver, err := f.connection.NodesConfig(s)
	if err != nil {
		return err
	}
	defer closeResolver()
	if f.keep == "" {
		nodes.BeforeWrite = nil // the operator decides nothing about data, so the history needs no entry
	}
	line := s.Out.Progress()
	check := slotcheck.New(slotcheck.Config{Nodes: nodes, Wait: f.wait, Progress: showChecked(s.Out, line)}, view)
	defer check.Close()
	err = f.check(s, check, slots, len(args) == 0)
	line.End()
	if err != nil {
		return err
	}
	return printCheck(s.Out, check.Report())
}

// slotsToCompare returns the slots in args, or all. It returns an error unless the flags fit them.
func (f *checkFlags) slotsToCompare(s *connection.Session, view *ring.View, args []string) (slots []api.Slot, err error) {
	state, count := view.Settings.State, view.Table.Bits.Slots()
	if state == api.StateNone || state == api.StateHooks && len(args) > 0 {
		return nil, fmt.Errorf("the cluster has state %s: its slots have no replicas to compare", state)
	}
	for _, arg := range args {
		slot, err := slotArgument(arg)
		if err != nil || int(slot) >= count {
			return nil, exit.Usage("%q is not the number of a slot: the ring has 0 to %d", api.Truncate(arg), count-1)
		}
		slots = append(slots, slot)
	}
	for slot := 0; slot < count && len(args) == 0 && state == api.StateManaged; slot++ {
		slots = append(slots, api.Slot(slot))
	}
	slices.Sort(slots)
	if slots = slices.Compact(slots); !s.Command.Flags().Changed("keep") {
		return slots, nil
	}
	if err := api.NodeID(f.keep).Validate(); err != nil {
		return nil, exit.Usage("--keep: %w", err)
	}
	if len(args) == 0 {
		return nil, exit.Usage("--keep needs the numbers of the slots")
	}
	s.Out.Say("Replicas of %s that differ from those on node %s are replaced, and their state is lost.", output.Plural(len(slots), "slot"), f.keep)
	return slots, cli.Confirm(s.Command, "Replace them?", f.yes)
}

func (f *checkFlags) check(s *connection.Session, check *slotcheck.Check, slots []api.Slot, withFiles bool) error {
	ctx := s.Context()
	if !withFiles {
		return check.Replicas(ctx, slots, api.NodeID(f.keep))
	}
	list, err := s.Client.Nodes(ctx)
	if err == nil {
		err = check.Files(ctx, list.Nodes)
	}
	if err == nil {
		err = check.Replicas(ctx, slots, "")
	}
	if err == nil {
		list, err = s.Client.Nodes(ctx)
	}
	check.AddDamage(list.Nodes)
	return err
}

// showChecked returns a function that updates the progress.
func showChecked(out *output.Printer, line *output.ProgressLine) func(stage string, done, all int) {
	var last time.Time
	return func(stage string, done, all int) {
		if now := time.Now(); !out.JSON && (now.Sub(last) >= output.DrawInterval || done == all) {
			last = now
			line.Draw(done, all, fmt.Sprintf("%s: %d %%", stage, 100*done/all))
		}
	}
}

// printCheck prints a report. The error is the exit code, unless everything is sound.
func printCheck(out *output.Printer, report slotcheck.Report) error {
	err := out.Print(report, func(t *output.Table) {
		addNodeResults(t, report.Nodes)
		t.Add("same", output.Plural(report.Same, "slot"), "all replicas have the same state")
		addSlotResults(t, "repaired", report.Repaired)
		for _, path := range report.Differed {
			t.Add("audited", path, "it differed from the replicated state; stead doctor says what was kept")
		}
		for _, result := range api.CheckOutcomes {
			addSlotResults(t, string(result), slices.DeleteFunc(slices.Clone(report.Open), func(c api.SlotCheck) bool { return c.Outcome != result }))
		}
	})
	if err != nil || report.IsSound() {
		return err
	}
	if slices.ContainsFunc(report.Nodes, func(n slotcheck.NodeResult) bool { return n.Damaged != "" }) {
		out.Say("next:  such a node starts again and repairs itself, see stead doctor; if it ends with exit code 78, %s", exit.DamagedNodeAdvice)
	}
	if i := slices.IndexFunc(report.Open, func(c api.SlotCheck) bool { return c.Outcome == api.CheckDiffers }); i >= 0 {
		out.Say("next:  it is not known which replica is sound, so nothing was changed; to decide: stead slots check %d --keep NODE", report.Open[i].Slot)
	}
	return exit.Result(exit.CodeFailed)
}

func addNodeResults(t *output.Table, nodes []slotcheck.NodeResult) {
	sound := 0
	for _, node := range nodes {
		switch name := "node " + string(node.Node); {
		case node.Damaged != "":
			t.Add("damaged", name, node.Damaged)
		case node.Incomplete != "":
			t.Add("incomplete", name, node.Incomplete)
		default:
			sound++
		}
	}
	if sound > 0 {
		t.Add("sound", output.Plural(sound, "node"), "all files of their stores have the right checksums")
	}
}

// addSlotResults adds a row for each of the first slots, and one for the others.
func addSlotResults(t *output.Table, label string, results []api.SlotCheck) {
	for _, result := range results[:min(len(results), slotRowsMax)] {
		var replicas []string
		for _, replica := range result.Replicas {
			text := fmt.Sprintf("%s %.8s", replica.Node, replica.Digest)
			if replica.Replaced {
				text += " (replaced)"
			}
			replicas = append(replicas, text)
		}
		t.Add(label, fmt.Sprint("slot ", result.Slot), cmp.Or(result.Detail, strings.Join(replicas, ", ")))
	}
	if more := len(results) - slotRowsMax; more > 0 {
		t.Add(label, output.Plural(more, "more slot"), "-o json lists all")
	}
}
