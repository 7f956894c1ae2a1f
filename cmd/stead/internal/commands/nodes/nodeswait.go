package nodes

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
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

// AddTimeoutFlag adds --timeout, for AwaitSafe.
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

func (w *safetyWait) success() string {
	if w.node == "" {
		return "no slot lacks a copy"
	}
	return fmt.Sprintf("%s is up, and no slot lacks a copy", w.node)
}
