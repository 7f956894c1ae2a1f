package nodes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const (
	// waitInterval is the time between two looks at the cluster. It is longer if a look takes longer, so that a large or busy
	// control plane has little work with them.
	waitInterval    = 200 * time.Millisecond
	waitIntervalMax = time.Second
	// waitQuiet is how long the command waits before it shows progress.
	waitQuiet = time.Second
	// waitUnreachableMax is how long the control plane may be unreachable while the command waits.
	waitUnreachableMax = 30 * time.Second
	// waitNamesMax is how many nodes a message names.
	waitNamesMax = 5
)

// WaitHelp says what both commands that wait guarantee.
const WaitHelp = `When the command succeeds, every slot is served, and has as many copies in sync as the cluster has replicas. It does
not matter which nodes have them, or which node is primary. A node that was stopped or killed before the command started
is not mistaken for a running one: every node that is up has sent two heartbeats since then, and is not about to stop.
No node is cut off, and no node or proxy has found that it cannot connect to the named one.

Exit codes: 0 it is safe, 1 it is not, within --timeout, 2 error.`

func nodesWaitCommand(o *connection.Flags) *cobra.Command {
	var timeout time.Duration
	command := &cobra.Command{
		Use:   "wait [ID]",
		Short: "Wait until the next node can be stopped or restarted",
		Long: `Wait until a node is up, and another one can be stopped without risk. Run it after each restart of a node. Without
an ID, wait only for the slots.

` + WaitHelp,
		Example: `  systemctl restart stead-node@n1 && stead nodes wait n1 --timeout 5m
  stead nodes wait`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeNode(o),
		RunE: ExitUnsafe(o.Run(func(s *connection.Session, args []string) error {
			var id api.NodeID
			if len(args) > 0 {
				id = api.NodeID(args[0])
				if err := id.Validate(); err != nil {
					return exit.AsUsage(err)
				}
			}
			return AwaitSafe(s, id, timeout)
		})),
	}
	AddTimeoutFlag(command.Flags(), &timeout)
	return command
}

func AddTimeoutFlag(flags *pflag.FlagSet, timeout *time.Duration) {
	flags.DurationVar(timeout, "timeout", 0, "how long to wait at most; 0: no limit")
}

// unsafeError means that the command stopped waiting before it was safe to continue.
type unsafeError struct{ error }

func (e unsafeError) Unwrap() error { return e.error }

// ExitUnsafe makes a command that waits exit with 1 only if it is not safe to continue, and with 2 for other errors.
func ExitUnsafe(run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(command *cobra.Command, args []string) error {
		err := run(command, args)
		if err == nil || errors.As(err, new(unsafeError)) {
			return err
		}
		return exit.AsDetailed(err)
	}
}

// AwaitSafe waits until a node is up, unless id is empty, and no slot lacks a copy.
func AwaitSafe(s *connection.Session, id api.NodeID, timeout time.Duration) error {
	if timeout < 0 {
		return exit.Usage("--timeout %v is negative", timeout)
	}
	ctx := client.WithConsistency(s.Context(), "linearizable")
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	w := &safetyWait{members: s.Client, node: id, beats: NewBeatLog(time.Now()), line: s.Out.Progress()}
	err := w.run(ctx)
	w.line.End()
	switch {
	case err != nil:
		return err
	case ctx.Err() == nil:
		s.Out.Say("%s", w.success())
		return nil
	}
	stopped := "no longer waiting"
	if s.Context().Err() == nil {
		stopped = fmt.Sprintf("not safe after %v", timeout)
	}
	return unsafeError{exit.WithAdvice(fmt.Errorf("%s: %s", stopped, w.latest), "stead slots lists the slots; stead doctor looks for the cause")}
}

// safetyWait waits until another node can be stopped without risk.
type safetyWait struct {
	members *client.Client
	node    api.NodeID // must be up; may be empty
	beats   *beatLog
	line    *output.ProgressLine
	latest  obstacle
}

// obstacle is why it is not safe yet.
type obstacle struct {
	reasons []string // empty if it is safe
	lacking int      // slots that lack a copy
	slots   int      // of the ring
}

func (o obstacle) String() string {
	if len(o.reasons) == 0 {
		return "the state of the cluster is not known yet"
	}
	return strings.Join(o.reasons, "; ")
}

// run returns when it is safe, or the context has ended. The control plane may be unreachable for a while.
func (w *safetyWait) run(ctx context.Context) error {
	responded := time.Now()
	for {
		sent := time.Now()
		found, err := w.look(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil && len(found.reasons) == 0:
			return nil
		case err == nil:
			w.latest, responded = found, time.Now()
		case !connection.IsTemporary(err) || time.Since(responded) > waitUnreachableMax:
			return err
		default:
			w.latest.reasons = []string{err.Error()}
		}
		if time.Since(w.beats.since) > waitQuiet {
			w.line.Show(w.latest.slots-w.latest.lacking, w.latest.slots, "  "+w.latest.String())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(min(max(waitInterval, time.Since(sent)), waitIntervalMax)):
		}
	}
}

// look returns what is in the way now. It reads the nodes before the slots: a node that has just sent a heartbeat cannot have
// been stopped before the slots are read.
func (w *safetyWait) look(ctx context.Context) (found obstacle, err error) {
	sent := time.Now()
	list, err := w.members.Nodes(ctx)
	if err != nil {
		return found, err
	}
	received := time.Now()
	for _, node := range list.Nodes {
		w.beats.Record(node, sent, received)
	}
	counts, degraded, err := w.slotHealth(ctx, list.Nodes)
	if err != nil {
		return found, err
	}
	found.reasons = w.checkNodes(list.Nodes)
	if len(found.reasons) == 0 && list.IsPartial {
		found.reasons = []string{"the leader is new or was paused, and still collects reports"}
	}
	if len(found.reasons) == 0 && w.isJoinPending(ctx, list.Nodes) {
		found.reasons = []string{fmt.Sprintf("%s is about to get its slots", w.node)}
	}
	for health, slots := range counts {
		found.slots += slots
		if health != api.SlotSettled && health != api.SlotMoving {
			found.lacking += slots
		}
	}
	if unserved := found.lacking - counts[api.SlotDegraded]; unserved > 0 {
		found.reasons = append(found.reasons, fmt.Sprintf("not served: %s", output.Plural(unserved, "slot")))
	}
	if degraded != "" {
		found.reasons = append(found.reasons, degraded)
	}
	if found.lacking > 0 || degraded != "" {
		found.reasons = append(found.reasons, blockedMoves(list.Nodes)...)
	}
	return found, nil
}

// isJoinPending reports whether the node has on_down reset, and waits for the plan that gives it its first slots.
func (w *safetyWait) isJoinPending(ctx context.Context, nodes []api.Node) bool {
	isEmpty := func(node api.Node) bool {
		return node.ID == w.node && node.OnDown == api.OnDownReset && node.Slots == 0
	}
	if !slices.ContainsFunc(nodes, isEmpty) {
		return false
	}
	list, err := w.members.RingChanges(ctx, changes.SearchedMax)
	return err != nil || slices.ContainsFunc(list.Changes, func(change api.Change) bool {
		return change.Node == w.node && change.Status == api.ChangePending
	})
}

// slotHealth counts the slots by condition, and describes those that are degraded.
func (w *safetyWait) slotHealth(ctx context.Context, nodes []api.Node) (counts map[api.SlotHealth]int, degraded string, err error) {
	cluster, err := w.members.Cluster(ctx)
	switch {
	case err != nil:
		return nil, "", err
	case cluster.Degraded != nil:
		return cluster.Slots, cluster.Degraded.Summary, nil
	default:
		return cluster.Slots, describeRise(cluster, nodes), nil
	}
}

// describeRise says that the number of replicas is about to follow new nodes, or returns "". No slot counts as degraded meanwhile, but a
// restart would leave it with fewer copies than the operator expects.
func describeRise(cluster api.Cluster, nodes []api.Node) string {
	serving := 0
	for _, node := range nodes {
		if !node.Draining && node.Status != api.NodeDown {
			serving++
		}
	}
	due := cluster.Settings.ReplicasFor(serving)
	if !cluster.Settings.AutoReplicas || due <= cluster.Copies {
		return ""
	}
	return fmt.Sprintf("slots are getting %d copies instead of %d", due, cluster.Copies)
}

// checkNodes returns why nodes are in the way: the node that must be up, and nodes that may be about to go down.
func (w *safetyWait) checkNodes(nodes []api.Node) (reasons []string) {
	registered := w.node == ""
	var silent, unchecked, checking []api.NodeID
	for _, node := range nodes {
		waited := node.ID == w.node
		registered = registered || waited
		switch {
		case node.Status == api.NodeDown && !waited: // its slots say whether that matters
		case waited && node.FailedCheck != "":
			reasons = append(reasons, fmt.Sprintf("%s fails its health check: %s", node.ID, output.Cell(node.FailedCheck)))
		case node.DisplacedBy != "":
			reasons = append(reasons, fmt.Sprintf("%s is down: %s", node.ID, nodeProblem(node)))
		case node.Status == api.NodeDown:
			reasons = append(reasons, fmt.Sprintf("%s is down since %s", node.ID, output.Time(node.Since)))
		case node.Stopping:
			reasons = append(reasons, fmt.Sprintf("%s is stopping", node.ID))
		case node.CutOff != "" && (waited || !node.Draining):
			reasons = append(reasons, fmt.Sprintf("%s is cut off: %s at %s", node.ID, output.Cell(node.CutOff), node.Address))
		case w.hasBrokenLink(node):
			reasons = append(reasons, fmt.Sprintf("%s cannot connect to %s at %s", node.BrokenFrom.Names()[0], node.ID, node.Address))
		case node.Lent > 0 && !node.Draining && node.Status == api.NodeUp:
			reasons = append(reasons, fmt.Sprintf("%s has yet to get its slots back", node.ID))
		case waited && node.Checking:
			checking = append(checking, node.ID)
		case node.Status == api.NodeUp && w.beats.Alive[node.ID]:
		case node.Lease == api.LeaseNone:
			unchecked = append(unchecked, node.ID)
		default:
			silent = append(silent, node.ID)
		}
	}
	reasons = slices.Concat(reasons, waitingFor("heartbeats", silent), waitingFor("health checks", unchecked), waitingFor("connections", checking))
	if !registered {
		reasons = append(reasons, fmt.Sprintf("%s is not registered", w.node))
	}
	return reasons
}

// hasBrokenLink reports whether a process cannot connect to a node, and one of the two is the node that must be up.
func (w *safetyWait) hasBrokenLink(to api.Node) bool {
	if to.ID == w.node {
		return !to.BrokenFrom.IsZero()
	}
	return to.CutOff == "" && slices.Contains(to.BrokenFrom.Nodes, w.node)
}

// waitingFor says which signs of life are missing, if there are such nodes.
func waitingFor(signs string, nodes []api.NodeID) []string {
	if len(nodes) == 0 {
		return nil
	}
	named := nodes[:min(len(nodes), waitNamesMax)]
	return []string{fmt.Sprintf("waiting for %s of %s: %s", signs, output.Plural(len(nodes), "node"), output.NodeNames(named))}
}

// blockedMoves describes the first copy that cannot continue.
func blockedMoves(nodes []api.Node) []string {
	for _, node := range nodes {
		if node.Moves != nil && len(node.Moves.Blocked) > 0 {
			first := node.Moves.Blocked[0]
			return []string{fmt.Sprintf("blocked: slot %d to %s: %s", first.Slot, first.To, first.Reason)}
		}
	}
	return nil
}

func (w *safetyWait) success() string {
	if w.node == "" {
		return "no slot lacks a copy"
	}
	return fmt.Sprintf("%s is up, and no slot lacks a copy", w.node)
}
