package archive

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/random"
)

// drillPollInterval is the time between two questions about a drill.
const drillPollInterval = 250 * time.Millisecond

func archiveDrillCommand() *cobra.Command {
	var all bool
	command := &cobra.Command{
		Use: "drill", Short: "Restore keys from the bucket, and compare them with the live state", Args: cobra.NoArgs,
		Long: `Each node restores up to 100 of its keys from the bucket alone, and compares them with its live state. No key changes. The exit
code is 1 if a key differs, or if the nodes could not compare.

Each node also runs a drill by itself once a day, for its 30 most recently written keys and a random sample of the others.
"stead archive status" shows the last result, unless the node has restarted since.

A key is skipped if it moves, is uploaded again or is erased meanwhile. With --all, that also makes the exit code 1. If a key differs, its
slot is uploaded again: wait until the archive is complete, and repeat the drill. "stead slots check" shows whether the node is at fault.

A drill does not test earlier moments. A node needs room in its data directory for copies of four keys. For a Go service without
nodesvc.Replayer, a drill only checks that the archived slots are intact, and compares the alarms.`,
		Example: "  stead archive drill\n  stead archive drill --all",
	}
	command.RunE = connection.AddFlags(command).Run(func(s *connection.Session, _ []string) error {
		progress, err := awaitDrill(s, api.DrillRequest{ID: random.Hex(8), All: all})
		if err != nil {
			return err
		}
		return errors.Join(printDrill(s.Out, progress), drillVerdict(progress, all))
	})
	command.Flags().BoolVar(&all, "all", false, "compare all keys, which reads the current state of each from the bucket")
	return command
}

func awaitDrill(s *connection.Session, request api.DrillRequest) (api.DrillProgress, error) {
	ctx, line := s.Context(), s.Out.Progress()
	defer line.End()
	for {
		progress, err := s.Client.DrillArchive(ctx, request)
		if err != nil || progress.Done {
			return progress, err
		}
		sum := sumOfDrills(progress)
		line.Show(min(sum.SlotsDone, progress.Slots), progress.Slots, fmt.Sprintf(", %s compared", output.Plural(sum.Keys, "key")))
		select {
		case <-ctx.Done():
			return progress, ctx.Err()
		case <-time.After(drillPollInterval):
		}
	}
}

// sumOfDrills adds up the nodes. Its problem is the first one.
func sumOfDrills(progress api.DrillProgress) (sum api.NodeDrill) {
	for _, node := range progress.Nodes {
		sum.Slots, sum.SlotsDone = sum.Slots+node.Slots, sum.SlotsDone+node.SlotsDone
		sum.Keys, sum.Different, sum.Skipped = sum.Keys+node.Keys, sum.Different+node.Different, sum.Skipped+node.Skipped
		if sum.Problem == "" {
			sum.Problem = node.Problem
		}
	}
	return sum
}

func printDrill(out *output.Printer, progress api.DrillProgress) error {
	for _, node := range progress.Nodes {
		for _, difference := range node.Differences {
			what := fmt.Sprintf("slot %d", difference.Slot)
			if difference.Key != "" {
				what = "key " + output.PrintableKey(difference.Key)
			}
			out.Say("%s: %s", what, strings.Map(output.WithoutControls, difference.Reason))
		}
	}
	return out.Print(progress, func(t *output.Table) {
		t.Header = []string{"NODE", "COMPARED", "DIFFERENT", "SKIPPED", "PROBLEM"}
		for _, node := range progress.Nodes {
			t.Add(node.Node, node.Keys, node.Different, node.Skipped, node.Problem)
		}
	})
}

// drillVerdict returns nil if the drill has shown what it was to show.
func drillVerdict(progress api.DrillProgress, all bool) error {
	const again = "run it again when no slot moves, and the archive is complete: stead archive status"
	switch sum := sumOfDrills(progress); {
	case sum.Different > 0:
		return exit.WithAdvice(
			fmt.Errorf("the archive does not restore %d of %s as the nodes have them", sum.Different, output.Plural(sum.Keys, "key")),
			"the nodes upload those slots again; when stead archive status says that they are complete: stead archive drill --all",
		)
	case sum.Problem != "":
		return exit.WithAdvice(fmt.Errorf("the drill could not compare: %s", strings.Map(output.WithoutControls, sum.Problem)), "stead archive status")
	case sum.Slots == 0 || all && sum.Slots < progress.Slots:
		return exit.WithAdvice(fmt.Errorf("the drill has covered only %d of %s", sum.Slots, output.Plural(progress.Slots, "slot")), again)
	case sum.Skipped > 0 && (all || sum.Keys == 0):
		return exit.WithAdvice(fmt.Errorf("the drill found no difference, but could not compare %s", output.Plural(sum.Skipped, "key")), again)
	default:
		return nil
	}
}
