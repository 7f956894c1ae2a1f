package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api/ring"
)

func ringCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "ring",
		Short: "Show the ring, its history, or the node of a key; plan changes",
		Args:  cobra.NoArgs,
	}
	o := newOperator(command)
	o.list(command, ringColumns, showRing)
	show := &cobra.Command{Use: "show", Short: "Show the ring, now or earlier", Args: cobra.NoArgs}
	at := addAtFlag(show)
	o.list(show, ringColumns, func(s *clientCommand, args []string) error {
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
		&cobra.Command{
			Use:   "rebalance",
			Short: "Distribute the slots by the weights of the nodes",
			Args:  cobra.NoArgs,
			RunE:  o.run(rebalance),
		},
		watchCommand(o),
		loadCommand(o),
	)
	return command
}

var ringColumns = []string{"INDEX", "ID", "ADDRESS", "STATUS", "SLOTS", "SHARE"}

// shareWidth is the width of the longest bar that shows a node's share, in characters.
const shareWidth = 30

func showRing(s *clientCommand, _ []string) error {
	view, err := s.Client.Ring(s.Context())
	if err != nil {
		return err
	}
	if s.out.json {
		return writeJSON(s.out.stdout(), view.JSON())
	}
	counts, unassigned := primaries(view.Table)
	slots := view.Table.Bits.Slots()
	var facts table
	facts.add("cluster", view.Table.Cluster)
	facts.add("version", view.Table.Version)
	facts.add("digest", view.Table.Digest())
	facts.add("keys", strings.Join(view.Settings.Keys, ", "))
	facts.add("slots", fmt.Sprintf("%d, %s each, %d unassigned", slots, plural(view.Table.Replicas, "replica"), unassigned))
	nodes := table{header: ringColumns}
	most := max(1, slices.Max(append(counts, 0)))
	for index, node := range view.Table.Nodes {
		if node.ID != "" {
			nodes.add(index, node.ID, node.Address, node.Status, counts[index], drawShare(counts[index], slots, most))
		}
	}
	return writeRing(s.out, facts, nodes)
}

// drawShare returns a node's share of all slots, and a bar that compares it with the largest one.
func drawShare(held, slots, most int) string {
	return strings.TrimSpace(fmt.Sprintf("%-7s %s", percent(held, slots), strings.Repeat("#", shareWidth*held/most)))
}

func writeRing(out *printer, facts, nodes table) error {
	if err := nodes.sort(out.sort); err != nil {
		return err
	}
	if err := facts.write(out.stdout()); err != nil {
		return err
	}
	fmt.Fprintln(out.stdout())
	return nodes.write(out.stdout())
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

func rebalance(s *clientCommand, _ []string) error {
	changed, err := s.Client.Rebalance(s.Context())
	if err != nil {
		return err
	}
	return printChanged(s, changed, outcome{did: "began to rebalance the ring", movesSlots: true, leftOn: theirDisks})
}
