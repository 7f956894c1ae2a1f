// Package nodes has stead nodes. Other commands also use it to wait for a drain, or until a node can stop without risk.
package nodes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const nodesLong = `List the nodes; drain, evict, remove or wait for one; sync them with a list of servers. BYTES estimates the size of all
replicas on a node, and FREE is how much more the node can store.

"stead help failovers" says what happens when nodes stop, crash or pause. "stead help kinds" says which nodes can share
a cluster.`

// Command returns stead nodes.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "nodes",
		Short: "List the nodes; drain, evict, remove or wait for one; sync them with a list of servers",
		Long:  nodesLong,
		Args:  cobra.NoArgs,
	}
	o := connection.AddFlags(command)
	o.List(command, slices.Concat(nodeColumns, spaceColumns, problemColumn), listNodes)
	command.AddCommand(
		drainCommand(o),
		undrainCommand(o),
		weightCommand(o),
		maintenanceCommand(o),
		evictCommand(o),
		removeCommand(o),
		nodesWaitCommand(o),
		syncCommand(o),
	)
	return command
}

var (
	nodeColumns   = []string{"ID", "ADDRESS", "STATUS", "SLOTS", "WEIGHT", "ZONE", "ON-DOWN", "HEARD", "SINCE"}
	spaceColumns  = []string{"BYTES", "FREE"} // only if a node reports about its store
	problemColumn = []string{"PROBLEM"}       // only if a node has one
)

func listNodes(s *connection.Session, _ []string) error {
	list, err := s.Client.Nodes(s.Context())
	if err != nil {
		return err
	}
	return s.Out.Print(list, func(t *output.Table) {
		t.Header = nodeColumns
		for _, node := range list.Nodes {
			t.Add(node.ID, node.Address, nodeStatus(node), node.Slots, node.Weight, node.Zone, node.OnDown,
				lastSeen(node), output.Time(node.Since))
		}
		if slices.ContainsFunc(list.Nodes, func(node api.Node) bool { return node.Store != nil }) {
			t.Header = slices.Concat(nodeColumns, spaceColumns)
			for i, node := range list.Nodes {
				t.Rows[i] = append(t.Rows[i], nodeBytes(node), nodeFree(node))
			}
		}
		if slices.ContainsFunc(list.Nodes, func(node api.Node) bool { return nodeProblem(node) != "" }) {
			t.Header = slices.Concat(t.Header, problemColumn)
			for i, node := range list.Nodes {
				t.Rows[i] = append(t.Rows[i], output.Cell(nodeProblem(node)))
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
	if node.StaysDown() {
		return fmt.Sprintf("it stays down until %s lists it again", node.Source())
	}
	return cmp.Or(node.FailedCheck, node.Unhealthy, node.CutOff, broken)
}

// nodeBytes returns the size of a node's state. It is not known if the node says only how much of its disks it uses.
func nodeBytes(node api.Node) string {
	if node.Load == nil || node.Load.Bytes == 0 && (node.Store == nil || node.Store.Used > 0) {
		return "-"
	}
	return output.Bytes(node.Load.Bytes)
}

// nodeFree returns how much a node can store before a disk is nearly full.
func nodeFree(node api.Node) string {
	if node.Store == nil || !node.Store.HasDisk() {
		return "-"
	}
	return output.Bytes(node.Store.Room)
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
	if !node.GoneSince.IsZero() {
		status += ", gone from its source"
	} else if !node.UnlistedSince.IsZero() {
		status += ", unlisted"
	}
	if node.Lent > 0 {
		status += fmt.Sprintf(", %d slots lent", node.Lent)
	}
	if node.Maintenance != nil {
		status += ", maintenance until " + output.Time(*node.Maintenance)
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
func runForNode(o *connection.Flags, do func(s *connection.Session, id api.NodeID, args []string) error) func(*cobra.Command, []string) error {
	return o.Run(func(s *connection.Session, args []string) error {
		id := api.NodeID(args[0])
		if err := id.Validate(); err != nil {
			return exit.AsUsage(err)
		}
		return do(s, id, args[1:])
	})
}

// nodeChange returns a command that changes one node.
func nodeChange(o *connection.Flags, use, short string, change func(*connection.Session, api.NodeID) error) *cobra.Command {
	return &cobra.Command{
		Use:               use,
		Short:             short,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeNode(o),
		RunE:              runForNode(o, func(s *connection.Session, id api.NodeID, _ []string) error { return change(s, id) }),
	}
}

func diskOf(id api.NodeID) string { return fmt.Sprintf("%s's disk", id) }

func undrainCommand(o *connection.Flags) *cobra.Command {
	return nodeChange(o, "undrain ID", "Allow a drained node to hold slots again", func(s *connection.Session, id api.NodeID) error {
		changed, err := s.Client.Undrain(s.Context(), id)
		if err != nil {
			return err
		}
		return changes.Print(s, changed, changes.Outcome{
			Did: fmt.Sprintf("%s may hold slots again", id), Unneeded: fmt.Sprintf("%s was not draining", id), MovesSlots: true, LeftOn: diskOf(id),
		})
	})
}

func removeCommand(o *connection.Flags) *cobra.Command {
	var force bool
	command := nodeChange(o, "remove ID", "Remove a node", func(s *connection.Session, id api.NodeID) error {
		changed, err := s.Client.Remove(s.Context(), id, force)
		if err != nil {
			return err
		}
		return changes.Print(s, changed, changes.Outcome{Did: fmt.Sprintf("removed node %s", id), MovesSlots: true, LeftOn: diskOf(id)})
	})
	command.Long = `Remove a node. If it has the only copy of some slots, drain it first, so that their state moves to other nodes.
With --force it is removed anyway and that state is lost; the history marks the change as lossy. If the node is down,
such a slot waits for the nodes that were in sync earlier, and continues with the most complete log among them. If those
nodes are lost too, remove them with --force as well.

Apart from this flag, only stead slots force, on-last-copy=recreate and a restore of the control plane make a replica
discard acknowledged writes.

A removed node can join again only with --replace, or with an empty directory.`
	command.Flags().BoolVar(&force, "force", false, "remove the node even if the only copy of some state is lost")
	return command
}

func weightCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "weight ID WEIGHT",
		Short: fmt.Sprintf("Set a node's weight, %d to %d: its share of the slots relative to other nodes", api.WeightMin, api.WeightMax),
		Long: `Set a node's weight: its share of the slots, or of the new sessions, relative to other nodes.
In mode none, nodes with on_down wait keep their
slots, because their state would stay behind. The command then says how many stead ring rebalance would move.`,
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: completeNode(o),
		RunE: runForNode(o, func(s *connection.Session, id api.NodeID, args []string) error {
			weight, err := strconv.Atoi(args[0])
			if err != nil {
				return exit.Usage("weight %q is not a number", args[0])
			}
			if problem := api.ValidateWeight(weight); problem != nil {
				return exit.AsUsage(problem)
			}
			changed, err := s.Client.PatchNode(s.Context(), id, api.NodePatch{Weight: &weight})
			if err != nil {
				return err
			}
			return changes.Print(s, changed, changes.Outcome{
				Did: fmt.Sprintf("set the weight of %s to %d", id, weight), Unneeded: fmt.Sprintf("%s already had weight %d", id, weight),
				MovesSlots: true, LeftOn: changes.TheirDisks,
			})
		}),
	}
}

// completeNode completes the first argument with the ids of nodes.
func completeNode(o *connection.Flags) cobra.CompletionFunc { return o.Complete(1, nodeWords) }

func nodeWords(ctx context.Context, c *client.Client) (words []string) {
	list, _ := c.Nodes(ctx) // without a response there are no words
	for _, node := range list.Nodes {
		words = append(words, fmt.Sprintf("%s\t%s at %s", node.ID, node.Status, node.Address))
	}
	return words
}
