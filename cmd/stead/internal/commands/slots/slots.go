// Package slots has stead slots.
package slots

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/nodes"
)

// slotRowsMax is the maximum number of slots that are listed individually.
const slotRowsMax = 20

// Command returns stead slots.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "slots",
		Short: "Show how many slots are settled, moving, degraded or without a node",
		Long: fmt.Sprintf(`Count the slots by state, and list the first %d that are not settled. With -o json, list all slots.

  settled     held by the nodes that should hold it
  moving      has all copies, but not on exactly the nodes that should hold it, or another one is primary
  degraded    served, but fewer copies are in sync than the cluster has replicas
  stranded    its primary is down or has another store, and no follower can take over
  recovering  waits for the reports of nodes after a restore of the control plane
  unassigned  held by no node

With --wait, wait until a node can be stopped or restarted without risk, and then show the slots. stead nodes wait can
also wait for a node that was restarted.

`+nodes.WaitHelp, slotRowsMax),
		Args: cobra.NoArgs,
	}
	o := connection.AddFlags(command)
	var wait bool
	var timeout time.Duration
	o.List(command, nil, listSlots)
	list := command.RunE
	waitAndList := nodes.ExitUnsafe(o.Run(func(s *connection.Session, args []string) error {
		if err := nodes.AwaitSafe(s, "", timeout); err != nil {
			return err
		}
		return listSlots(s, args)
	}))
	command.RunE = func(command *cobra.Command, args []string) error {
		switch {
		case wait:
			return waitAndList(command, args)
		case timeout != 0:
			return exit.Usage("--timeout is for --wait")
		default:
			return list(command, args)
		}
	}
	command.Flags().BoolVar(&wait, "wait", false, "wait until no slot lacks a copy")
	nodes.AddTimeoutFlag(command.Flags(), &timeout)
	command.AddCommand(
		&cobra.Command{Use: "show SLOT", Short: "Show one slot's configuration", Args: cobra.ExactArgs(1), RunE: o.Run(showSlot), ValidArgsFunction: o.Complete(1, slotWords)},
		slotsMoveCommand(o),
		forceCommand(o),
		checkCommand(o),
	)
	return command
}

func listSlots(s *connection.Session, _ []string) error {
	feed, err := s.Client.Slots(s.Context())
	if err != nil {
		return err
	}
	if s.Out.JSON {
		return output.WriteJSON(s.Out.Stdout(), feed)
	}
	up, counts := upIn(feed.Nodes), countSlots(feed)
	unsettled := output.Table{Header: []string{"SLOT", "STATE", "EPOCH", "PRIMARY", "IN SYNC", "WANT"}}
	for _, slot := range feed.Slots {
		health := slot.HealthOf(copiesNeeded(feed), up)
		if health != api.SlotSettled && health != api.SlotUnassigned && len(unsettled.Rows) < slotRowsMax {
			unsettled.Add(slot.Slot, health, slot.Epoch, slot.Primary, memberNames(slot.ISR), output.NodeNames(slot.Want))
		}
	}
	summary := output.Table{Header: []string{"STATE", "SLOTS", "SHARE"}}
	for _, health := range api.SlotHealths {
		summary.Add(health, counts[health], output.Percent(counts[health], len(feed.Slots)))
	}
	if err := summary.Write(s.Out.Stdout()); err != nil || len(unsettled.Rows) == 0 {
		return err
	}
	explainStranded(s.Out, feed)
	if counts[api.SlotDegraded] > 0 {
		explainDegraded(s)
	}
	explainChanges(s)
	fmt.Fprintln(s.Out.Stdout())
	return unsettled.Write(s.Out.Stdout())
}

// explainStranded prints which nodes the stranded slots wait for, and how many are lost.
func explainStranded(out *output.Printer, feed api.SlotFeed) {
	up, stores, stranded, lost := upIn(feed.Nodes), map[api.NodeID]api.StoreID{}, api.StrandedSlots{}, 0
	for _, node := range feed.Nodes {
		stores[node.ID] = node.Store
	}
	for _, slot := range feed.Slots {
		if slot.Health(up) != api.SlotStranded {
			continue
		}
		if slot = slot.WithoutReplaced(func(id api.NodeID) api.StoreID { return stores[id] }); len(slot.ISR) > 0 {
			stranded.Add(slot)
		} else {
			lost++
		}
	}
	if len(stranded) > 0 {
		fmt.Fprintf(out.Stdout(), "\nslots that are not served: %s\n", stranded)
	}
	if lost > 0 {
		fmt.Fprintf(out.Stdout(), "\nslots whose data directories were all replaced: %d; %s\n", lost, out.Hint(api.LostSlotsAdvice))
	}
}

// explainDegraded prints how many copies the degraded slots have, and when they get new ones.
func explainDegraded(s *connection.Session) {
	if cluster, err := s.Client.Cluster(s.Context()); err == nil && cluster.Degraded != nil {
		fmt.Fprintf(s.Out.Stdout(), "\n%s\n", cluster.Degraded.Summary)
	}
}

// explainChanges prints how far the running changes are, how long they will take, and what they wait for.
func explainChanges(s *connection.Session) {
	running, _ := changes.Running(s.Context(), s.Client)
	if len(running) > 0 {
		fmt.Fprintln(s.Out.Stdout())
	}
	for _, change := range running {
		fmt.Fprintln(s.Out.Stdout(), changes.Describe(change))
	}
}

// countSlots counts the slots of a feed by condition.
func countSlots(feed api.SlotFeed) map[api.SlotHealth]int {
	up, counts, needed := upIn(feed.Nodes), map[api.SlotHealth]int{}, copiesNeeded(feed)
	for _, slot := range feed.Slots {
		counts[slot.HealthOf(needed, up)]++
	}
	return counts
}

// copiesNeeded returns the number of copies below which a slot is degraded.
func copiesNeeded(feed api.SlotFeed) int { return cmp.Or(feed.Copies, feed.Settings.Replicas) }

// upIn returns a function that reports whether a replica is up.
func upIn(nodes []api.SlotNode) func(api.Replica) bool {
	listed := map[api.NodeID]api.SlotNode{}
	for _, node := range nodes {
		listed[node.ID] = node
	}
	return func(r api.Replica) bool { return listed[r.Node].IsUp(r) }
}

func memberNames(set []api.Replica) string {
	names := make([]string, len(set))
	for i, replica := range set {
		names[i] = string(replica.Node)
	}
	return strings.Join(names, " ")
}

// slotArgument parses the number of a slot. The ring may have fewer slots.
func slotArgument(text string) (api.Slot, error) {
	number, err := strconv.ParseUint(text, 10, api.SlotBitsMax)
	if err != nil {
		return 0, exit.Usage("%q is not the number of a slot", text)
	}
	return api.Slot(number), nil
}

func showSlot(s *connection.Session, args []string) error {
	number, err := slotArgument(args[0])
	if err != nil {
		return err
	}
	slot, err := s.Client.Slot(s.Context(), number)
	if err != nil {
		return err
	}
	return s.Out.Print(slot, func(t *output.Table) {
		t.Add("slot", slot.Slot)
		t.Add("epoch", slot.Epoch)
		t.Add("primary", slot.Primary)
		for _, replica := range slot.ISR {
			t.Add("in sync", strings.TrimSpace(fmt.Sprintf("%s %s", replica.Node, replica.Store)))
		}
		t.Add("want", output.NodeNames(slot.Want))
		t.Add("changed by", strings.TrimSpace(fmt.Sprintf("%s %s", slot.Kind, slot.Proposer)))
		if slot.Recovering {
			t.Add("recovering", "waits for the reports of the nodes that held it")
		}
	})
}

// slotWords returns the slots that are not settled: the others are seldom looked at one by one.
func slotWords(ctx context.Context, c *client.Client) (words []string) {
	feed, _ := c.Slots(ctx)
	up := upIn(feed.Nodes)
	for _, slot := range feed.Slots {
		if health := slot.HealthOf(copiesNeeded(feed), up); health != api.SlotSettled {
			words = append(words, fmt.Sprintf("%d\t%s", slot.Slot, health))
		}
	}
	return words
}
