// Package ring has stead ring: the ring now and earlier, its history, and plans of changes.
package ring

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// Command returns stead ring.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "ring",
		Short: "Show the ring, its history, or the node of a key; plan changes",
		Args:  cobra.NoArgs,
	}
	o := connection.AddFlags(command)
	o.List(command, ringColumns, showRing)
	show := &cobra.Command{Use: "show", Short: "Show the ring, now or earlier", Args: cobra.NoArgs}
	at := addAtFlag(show)
	o.List(show, ringColumns, func(s *connection.Session, args []string) error {
		point, err := at()
		switch {
		case err != nil:
			return err
		case point != "":
			return showPastRing(s, point)
		default:
			return showRing(s, args)
		}
	})
	command.AddCommand(
		show,
		historyCommand(o),
		diffCommand(o),
		locateCommand(o),
		blameCommand(o),
		cancelCommand(o),
		planCommand(o),
		rollbackCommand(o),
		rebalanceCommand(o),
		watchCommand(o),
		loadCommand(o),
	)
	return command
}

var ringColumns = []string{"INDEX", "ID", "ADDRESS", "STATUS", "SLOTS", "SHARE"}

// shareWidth is the width of the longest bar that shows a node's share, in characters.
const shareWidth = 30

func showRing(s *connection.Session, _ []string) error {
	view, err := s.Client.Ring(s.Context())
	if err != nil {
		return err
	}
	if s.Out.JSON {
		return output.WriteJSON(s.Out.Stdout(), view.JSON())
	}
	counts, unassigned := primaries(view.Table)
	slots := view.Table.Bits.Slots()
	var facts output.Table
	facts.Add("cluster", view.Table.Cluster)
	facts.Add("version", view.Table.Version)
	facts.Add("digest", view.Table.Digest())
	facts.Add("keys", strings.Join(view.Settings.Keys, ", "))
	facts.Add("slots", fmt.Sprintf("%d, %s each, %d unassigned", slots, output.Plural(view.Table.Replicas, "replica"), unassigned))
	nodes := output.Table{Header: ringColumns}
	most := max(1, slices.Max(append(counts, 0)))
	for index, node := range view.Table.Nodes {
		if node.ID != "" {
			nodes.Add(index, node.ID, node.Address, node.Status, counts[index], drawShare(counts[index], slots, most))
		}
	}
	return writeRing(s.Out, facts, nodes)
}

// drawShare returns a node's share of all slots, and a bar that compares it with the largest one.
func drawShare(held, slots, most int) string {
	return strings.TrimSpace(fmt.Sprintf("%-7s %s", output.Percent(held, slots), strings.Repeat("#", shareWidth*held/most)))
}

func writeRing(out *output.Printer, facts, nodes output.Table) error {
	if err := nodes.Sort(out.Sort); err != nil {
		return err
	}
	if err := facts.Write(out.Stdout()); err != nil {
		return err
	}
	fmt.Fprintln(out.Stdout())
	return nodes.Write(out.Stdout())
}

// primaries returns the number of slots of which each node is the primary, by index, and the number of slots without one.
func primaries(table *ring.Table) (counts []int, unassigned int) {
	counts = make([]int, len(table.Nodes))
	for slot := range table.Epochs {
		if index := table.Primary(ring.Slot(slot)); int(index) < len(counts) {
			counts[index]++
		} else {
			unassigned++
		}
	}
	return counts, unassigned
}
