package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

func nodesCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "nodes",
		Short: "List the nodes; drain, evict or remove one, change its weight, or wait for it",
		Args:  cobra.NoArgs,
	}
	o := newOperator(command)
	o.list(command, slices.Concat(nodeColumns, spaceColumns, problemColumn), listNodes)
	command.AddCommand(
		drainCommand(o),
		undrainCommand(o),
		weightCommand(o),
		maintenanceCommand(o),
		evictCommand(o),
		removeCommand(o),
		nodesWaitCommand(o),
	)
	return command
}

var (
	nodeColumns   = []string{"ID", "ADDRESS", "STATUS", "SLOTS", "WEIGHT", "ZONE", "ON-DOWN", "HEARD", "SINCE"}
	spaceColumns  = []string{"BYTES", "FREE"} // only if a node reports about its store
	problemColumn = []string{"PROBLEM"}       // only if a node has one
)

func listNodes(s *clientCommand, _ []string) error {
	list, err := s.Client.Nodes(s.Context())
	if err != nil {
		return err
	}
	return s.out.print(list, func(t *table) {
		t.header = nodeColumns
		for _, node := range list.Nodes {
			t.add(node.ID, node.Address, nodeStatus(node), node.Slots, node.Weight, node.Zone, node.OnDown,
				lastSeen(node), formatTime(node.Since))
		}
		if slices.ContainsFunc(list.Nodes, func(node api.Node) bool { return node.Store != nil }) {
			t.header = slices.Concat(nodeColumns, spaceColumns)
			for i, node := range list.Nodes {
				t.rows[i] = append(t.rows[i], nodeBytes(node), nodeFree(node))
			}
		}
		if slices.ContainsFunc(list.Nodes, func(node api.Node) bool { return nodeProblem(node) != "" }) {
			t.header = slices.Concat(t.header, problemColumn)
			for i, node := range list.Nodes {
				t.rows[i] = append(t.rows[i], cell(nodeProblem(node)))
			}
		}
	})
}

// nodeProblem returns why a node cannot serve, as its health check, its beats or its callers say.
func nodeProblem(node api.Node) string {
	broken := ""
	if names := node.BrokenFrom.Names(); len(names) > 0 {
		broken = "no connection from " + strings.Join(names[:min(len(names), waitNamesMax)], ", ")
	}
	if names := node.FlappingFrom.Names(); len(names) > 0 && broken == "" {
		broken = "flapping link from " + strings.Join(names[:min(len(names), waitNamesMax)], ", ")
	}
	if node.DisplacedBy != "" {
		return fmt.Sprintf("node %s has registered at its address", node.DisplacedBy)
	}
	return cmp.Or(node.FailedCheck, node.Unhealthy, node.CutOff, broken)
}

// nodeBytes returns the size of a node's state. A node of an earlier version says only how much of its disks it uses.
func nodeBytes(node api.Node) string {
	if node.Load == nil || node.Load.Bytes == 0 && (node.Store == nil || node.Store.Used > 0) {
		return "-"
	}
	return formatBytes(node.Load.Bytes)
}

// nodeFree returns how much a node can store before a disk is nearly full.
func nodeFree(node api.Node) string {
	if node.Store == nil || !node.Store.HasDisk() {
		return "-"
	}
	return formatBytes(node.Store.Room)
}

func nodeStatus(node api.Node) string {
	status := string(node.Status)
	if node.Unhealthy != "" {
		status += ", unhealthy"
	}
	if node.CutOff != "" {
		status += ", cut off"
	}
	if node.Unsteady {
		status += ", unsteady"
	}
	if node.Stopping {
		status += ", stopping"
	}
	if node.Draining {
		status += ", draining"
	}
	if node.Lent > 0 {
		status += fmt.Sprintf(", %d slots lent", node.Lent)
	}
	if node.Maintenance != nil {
		status += ", maintenance until " + formatTime(*node.Maintenance)
	}
	return status
}

// lastSeen returns the time since the last beat, or "static" for nodes that send none.
func lastSeen(node api.Node) string {
	switch {
	case node.Lease == api.LeaseNone:
		return "static"
	case node.LastBeat == nil:
		return ""
	default:
		return node.LastBeat.String() + " ago"
	}
}

// runForNode is like run, for commands whose first argument is a node. args are the other arguments.
func runForNode(o *clientFlags, do func(s *clientCommand, id api.NodeID, args []string) error) func(*cobra.Command, []string) error {
	return o.run(func(s *clientCommand, args []string) error {
		id := api.NodeID(args[0])
		if err := id.Validate(); err != nil {
			return usageError{err}
		}
		return do(s, id, args[1:])
	})
}

// nodeChange returns a command that changes one node.
func nodeChange(o *clientFlags, use, short string, change func(*clientCommand, api.NodeID) error) *cobra.Command {
	return &cobra.Command{
		Use:               use,
		Short:             short,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: o.completeNode,
		RunE:              runForNode(o, func(s *clientCommand, id api.NodeID, _ []string) error { return change(s, id) }),
	}
}

func diskOf(id api.NodeID) string { return fmt.Sprintf("%s's disk", id) }

func undrainCommand(o *clientFlags) *cobra.Command {
	return nodeChange(o, "undrain ID", "Allow a drained node to hold slots again", func(s *clientCommand, id api.NodeID) error {
		changed, err := s.Client.Undrain(s.Context(), id)
		if err != nil {
			return err
		}
		return printChanged(s, changed, outcome{
			did: fmt.Sprintf("%s may hold slots again", id), unneeded: fmt.Sprintf("%s was not draining", id), movesSlots: true, leftOn: diskOf(id),
		})
	})
}

func removeCommand(o *clientFlags) *cobra.Command {
	var force bool
	command := nodeChange(o, "remove ID", "Remove a node", func(s *clientCommand, id api.NodeID) error {
		changed, err := s.Client.Remove(s.Context(), id, force)
		if err != nil {
			return err
		}
		return printChanged(s, changed, outcome{did: fmt.Sprintf("removed node %s", id), movesSlots: true, leftOn: diskOf(id)})
	})
	command.Long = `Remove a node. If it has the only copy of some slots, drain it first, so that their state moves to other nodes.
With --force it is removed anyway and that state is lost; the history marks the change as lossy.`
	command.Flags().BoolVar(&force, "force", false, "remove the node even if the only copy of some state is lost")
	return command
}

func weightCommand(o *clientFlags) *cobra.Command {
	return &cobra.Command{
		Use:               "weight ID WEIGHT",
		Short:             fmt.Sprintf("Set a node's weight, %d to %d: its share of the slots relative to other nodes", api.WeightMin, api.WeightMax),
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: o.completeNode,
		RunE: runForNode(o, func(s *clientCommand, id api.NodeID, args []string) error {
			weight, err := strconv.Atoi(args[0])
			if err != nil {
				return usage("weight %q is not a number", args[0])
			}
			if problem := api.ValidateWeight(weight); problem != nil {
				return usageError{problem}
			}
			changed, err := s.Client.PatchNode(s.Context(), id, api.NodePatch{Weight: &weight})
			if err != nil {
				return err
			}
			return printChanged(s, changed, outcome{
				did: fmt.Sprintf("set the weight of %s to %d", id, weight), unneeded: fmt.Sprintf("%s already had weight %d", id, weight),
				movesSlots: true, leftOn: theirDisks,
			})
		}),
	}
}
