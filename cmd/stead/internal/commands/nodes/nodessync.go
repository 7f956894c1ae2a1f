package nodes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
)

const syncLong = `Keep the static nodes equal to the servers in DNS, Kubernetes or a file. The cluster needs --state none or --cache.
Only nodes that were made from the same path, DNS name or Service change; their meta has it as stead.source. One
reading makes at most one change in the history. Of several copies with --watch, only one acts. Another one takes over
when that copy stops, or has read nothing for three intervals and 4 s. A run without --watch acts beside them.

  source        servers                                   id of a node
  --file        its lines; # begins a comment             the name, or else the address
  --dns NAME    SRV records, of any priority and weight   the target; with its port, if it has several
  --dns N:PORT  A and AAAA records                        the address, such as 10.0.0.1-8080
  --kubernetes  pods that are ready and not terminating   the pod's name

A server with a name keeps its id and its slots when its address changes. If a name has several addresses, its node
gets the lowest, IPv4 first. The command asks DNS for the list over TCP, so the response can have 64 KiB. It ignores
/etc/hosts. It reads a file once the file has stayed the same for a second. If you write more slowly, write another
file and rename it.

A new server becomes a node. Beside nodes with on_down wait, it gets slots only after stead ring rebalance. Without
--check and --on-down, an existing node keeps its values. If another server has a node's address, that node is down
until its own server is listed again.

If a server is gone, a node with on_down reset is drained, and removed after --remove-after. If the server returns
before that, it gets its slots back. A node with on_down wait, or in maintenance, is never drained or removed. If you
drain a node yourself, the command neither undrains nor removes it. If you undrain a node whose server is gone, the
command drains it again.

Only the source brings a server back. Once an unlisted node is down, it stays down until its server is listed again,
because another server may have its address. A pod that is gone, or terminates and no longer serves, is down at once.
An answer of DNS may have only some of the servers, so a healthy one is gone only once --watch has missed it for
--missing-for.

Without --watch, the exit code is 1 in these cases:
  - The source fails, or has an invalid line; or a file or DNS lists no server. No node changes.
  - An SRV target has no address, or only one of A and AAAA fails. The nodes concerned stay as they are.
  - More than half of the serving nodes are gone. New servers are added, but those nodes stay until you run the command
    with --confirm-loss. Pods that terminate or are gone do not count, and each new server makes up for one that is gone.
  - A node that was not made from this source has a server's name or address.`

func syncCommand(o *connection.Flags) *cobra.Command {
	var f syncFlags
	command := &cobra.Command{
		Use:   "sync",
		Short: "Keep the static nodes equal to the servers in DNS, Kubernetes or a file",
		Long:  syncLong,
		Example: `  stead nodes sync --file servers.txt --dry-run
  stead nodes sync --dns _http._tcp.web.example.com --on-down reset --watch
  stead nodes sync --dns web.example.com:8080 --check /healthz --watch
  stead nodes sync --kubernetes web:http --watch`,
		Args: cobra.NoArgs,
		RunE: o.Run(func(s *connection.Session, _ []string) error {
			if s.HasIdempotencyKey || o.CheckChange != 0 {
				return exit.Usage("--idempotency-key and --check-change are for a single write")
			}
			rules, err := f.rules()
			if err != nil {
				return exit.AsUsage(err)
			}
			source, closeSource, err := f.openSource()
			if err != nil {
				return err
			}
			defer closeSource()
			syncer := nodesync.Syncer{Source: source, Members: nodesync.ClientMembers{Client: s.Client}, Rules: rules}
			syncer.Turn, syncer.WatchedSince = f.turn(), new(time.Time)
			run := syncRun{out: s.Out, flags: &f, round: syncer.Round}
			if f.dryRun {
				run.round = syncer.Plan
			}
			if f.watch {
				defer endTurn(s.Context(), syncer)
				return output.Repeat(s.Context(), f.interval, 0, func() error { return run.again(s.Context()) })
			}
			return run.once(s.Context(), source.Name())
		}),
	}
	f.add(command)
	return command
}

// endTurn also works after Ctrl-C.
func endTurn(ctx context.Context, syncer nodesync.Syncer) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	syncer.EndTurn(ctx)
}

// syncRun runs rounds, and prints their results.
type syncRun struct {
	out   *output.Printer
	flags *syncFlags
	round func(context.Context) (decide.Plan, error)
	last  decide.Plan // of the round before
}

// once runs a round. It fails if the nodes still differ from the source, for another reason than that an operator must take one out.
func (r *syncRun) once(ctx context.Context, source string) error {
	plan, err := r.round(ctx)
	if failed := r.print(plan); failed != nil {
		return failed
	}
	switch {
	case err != nil:
		return err
	case plan.NeedsConfirmation:
		return exit.WithAdvice(errors.New(strings.Join(plan.Problems, "\n")), r.flags.confirmation())
	case len(plan.Problems) > 0:
		return errors.New(strings.Join(plan.Problems, "\n"))
	case len(plan.Steps)+len(plan.Notes)+len(plan.Doubts) == 0:
		r.out.Tell("the nodes match %s", source)
	}
	return nil
}

// again runs a round of --watch, and prints what is new. A failure does not end the command: the next round may succeed.
func (r *syncRun) again(ctx context.Context) error {
	plan, err := r.round(ctx)
	if err != nil && ctx.Err() == nil {
		plan.Problems = append(plan.Problems, strings.TrimSuffix(fmt.Sprintf("%v; %s", err, exit.NextStep(err)), "; "))
	}
	news := decide.Plan{Steps: plan.Steps, Notes: without(plan.Notes, r.last.Notes), Problems: without(plan.Problems, r.last.Problems)}
	news.NeedsConfirmation = plan.NeedsConfirmation
	if r.flags.dryRun {
		news.Steps = slices.DeleteFunc(slices.Clone(plan.Steps), r.hasShown)
	}
	hasRecovered := len(r.last.Problems) > 0 && len(plan.Problems) == 0 && ctx.Err() == nil
	r.last = plan
	if len(news.Steps)+len(news.Notes)+len(news.Problems) == 0 && !hasRecovered {
		return nil
	}
	err = r.print(news)
	for _, problem := range news.Problems {
		r.out.Tell("%s", problem)
	}
	if plan.NeedsConfirmation && len(news.Problems) > 0 {
		r.out.Tell("%s", r.flags.confirmation())
	}
	if hasRecovered {
		r.out.Tell("no problem is left")
	}
	return err
}

func (r *syncRun) hasShown(step decide.Step) bool {
	return slices.ContainsFunc(r.last.Steps, func(old decide.Step) bool {
		return old.Action == step.Action && old.Node == step.Node && old.Address == step.Address
	})
}

func without(lines, known []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(known, line) })
}

var stepWords = map[api.SourceAction]struct{ done, would, rest string }{
	api.SourceAdd: {"added", "add", "at"}, api.SourceMove: {"moved", "move", "to"}, api.SourceUpdate: {"updated", "update", "at"},
	api.SourceUnlist: {"unlisted", "unlist", "at"}, api.SourceRelist: {"relisted", "relist", "at"}, api.SourceEnd: {"took down", "take down", "at"},
	api.SourceDrain: {"drained", "drain", "at"}, api.SourceUndrain: {"undrained", "undrain", "at"}, api.SourceRemove: {"removed", "remove", "at"},
}

// print prints the steps and the notes.
func (r *syncRun) print(plan decide.Plan) error {
	if r.out.JSON {
		plan.Steps = append([]decide.Step{}, plan.Steps...) // not null
		return output.WriteJSON(r.out.Stdout(), plan)
	}
	for _, step := range plan.Steps {
		words := stepWords[step.Action]
		if r.flags.dryRun {
			words.done = "would " + words.would
		}
		if _, err := fmt.Fprintln(r.out.Stdout(), words.done, step.Node, words.rest, step.Address); err != nil {
			return err
		}
	}
	for _, note := range slices.Concat(plan.Notes, plan.Doubts) {
		r.out.Tell("%s", note)
	}
	return nil
}
