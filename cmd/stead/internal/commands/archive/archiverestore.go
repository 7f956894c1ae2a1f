package archive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/jobs"
	"github.com/stead-io/stead/cmd/stead/internal/keyfile"
)

const archiveRestoreLong = `Return a key to an earlier moment, while all other keys are served. The key may be deleted. The command first shows what it will
undo, and asks. The restore takes effect as a whole or not at all, and --undo undoes it.

If the key had no state at that moment, the restore deletes its state. Its alarms become those of that moment, and are paused.
With --as, another key gets the state, without alarms, and the key itself stays as it is.

With --file, the command plans all keys first, and asks once. If a key fails, the others are restored, and the exit code is 1.

With --all, the cluster restores each key that has changed since --at, or that the request --before has written, such as job:7. Keys
that were made later stay. It runs as a job, so Ctrl-C leaves it running; --all --undo undoes the last such job.

A restore also undoes changes that arrive after its plan. The state must fit into the key's limit of bytes. The command refuses a moment in
a gap, one whose changes are not uploaded yet, and any before an erasure of the key. For a moment before the present archive, it reads a
former one with the same slots and hash key. The cluster never applies a restore twice; if it cannot tell whether an attempt has succeeded,
the error is outcome_unknown.

The plan of --all counts keys in these lines:

  restores        they have changed since the moment
  brings back     they were deleted since
  REPLACES        they were deleted since, and their name is in use again, perhaps by another owner
  DELETES         they lose their state: they had only alarms then, or you undo a restore that brought them back
  leaves          they have not changed, were created later, or were erased
  CANNOT RESTORE  their history has a gap at the moment, or is in a damaged object`

// restoresMax is how many keys one command restores at a time.
const restoresMax = 8

// archiveRestoreFlags are the flags of stead archive restore.
type archiveRestoreFlags struct {
	asked                     api.RestoreRequest
	at                        *cli.TimeFlag
	as, file, prefix          string
	all, yes, isDryRun, isHex bool
}

// keyRestore is what the command has found out about a key.
type keyRestore struct {
	Key      string           `json:"key"`
	Plan     *api.RestorePlan `json:"plan,omitempty"`
	Restored *api.Restored    `json:"restored,omitempty"`
	Problem  *api.Problem     `json:"problem,omitempty"`
}

// MomentFlagGroup has the flags that say to which moment keys return.
var MomentFlagGroup = cli.FlagGroup{Title: "Flags for the moment", Names: "at before change undo"}

var archiveRestoreFlagGroups = []cli.FlagGroup{
	MomentFlagGroup,
	{Title: "Flags for the keys", Names: "file all prefix hex"},
	{Title: "Flags for restoring to another key", Names: "as replace force"},
}

func archiveRestoreCommand() *cobra.Command {
	f := &archiveRestoreFlags{}
	command := &cobra.Command{
		Use: "restore {KEY | --file FILE | --all} {--at TIME | --before REQUEST | --change ID | --undo}", Args: cobra.MaximumNArgs(1),
		Short: "Return a key, or all keys, to an earlier moment", Long: archiveRestoreLong, ValidArgsFunction: cobra.NoFileCompletions,
		Example: "  stead archive restore acme --at '11 minutes ago'\n  stead archive restore acme --before 4bf92f3577b34da6 --as acme-copy --yes\n" +
			"  stead archive restore acme --undo\n  stead archive restore --all --before job:7",
	}
	command.RunE = connection.AddFlags(command).Run(f.run)
	flags := command.Flags()
	f.at = cli.AddTimeFlag(flags, "at", "return to this `time`")
	flags.StringVar(&f.asked.Before, "before", "", "return to just before the `request` with this X-Request-Id")
	flags.StringVar(&f.asked.Change, "change", "", "return to just after the change with this `id`, from stead archive history")
	flags.BoolVar(&f.asked.Undo, "undo", false, "return to just before the key's last restore")
	flags.StringVar(&f.as, "as", "", "give the state to this other `key`")
	flags.BoolVar(&f.asked.Replace, "replace", false, "with --as: overwrite that key's state, if it has any")
	flags.BoolVar(&f.asked.Force, "force", false, "with --as: restore also files that have the path of the source's directory")
	flags.StringVar(&f.file, "file", "", "`file` with a key on each line; -: the standard input")
	flags.BoolVar(&f.all, "all", false, "restore all keys that have changed since the moment")
	flags.StringVar(&f.prefix, "prefix", "", "with --all: only the keys that begin with this `text`")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.isDryRun, "dry-run", false, "only show what would happen")
	flags.BoolVar(&f.isHex, "hex", false, "the keys, or the prefix, are in hex")
	cli.GroupFlags(command, archiveRestoreFlagGroups...)
	return command
}

func (f *archiveRestoreFlags) run(s *connection.Session, args []string) error {
	if err := f.parse(s, args); err != nil {
		return err
	}
	if !f.asked.At.IsZero() {
		warnOfClocks(s)
	}
	if list, _ := s.Client.Programs(s.Context()); list.Revision > 0 { // the plan fails too if no member responds
		s.Out.Say("a key also gets its settings of that moment, including old passwords in its variables")
	}
	if f.all {
		return f.restoreAll(s)
	}
	list, err := f.keys(s, args)
	if err != nil {
		return err
	}
	keys, err := f.plan(s, list)
	if err != nil {
		return err
	}
	view := restoreView{out: s.Out, keys: keys, moment: f.asked.RestoreMoment, isList: f.file != ""}
	if f.file == "" && keys[0].Problem != nil {
		return fmt.Errorf("cannot restore key %s: %w", output.PrintableKey(keys[0].Key), keys[0].Problem)
	}
	if f.isDryRun || view.count(isPlanned) == 0 {
		return errors.Join(view.printPlans(s.Out.Stdout()), view.failure())
	}
	if !s.Out.JSON || !f.yes {
		view.writePlans(s.Out.Stderr())
	}
	if err := cli.Confirm(s.Command, view.question(), f.yes); err != nil {
		return err
	}
	applyRestores(s, keys)
	return errors.Join(view.printResults(), view.failure())
}

// parse completes the request, except for its keys. A relative time counts from here.
func (f *archiveRestoreFlags) parse(s *connection.Session, args []string) (err error) {
	flags, moments := s.Command.Flags(), 0
	for _, name := range []string{"at", "before", "change", "undo", "as", "file", "prefix"} {
		flag := flags.Lookup(name)
		if flag.Changed && flag.Value.String() == "" {
			return exit.Usage("--%s is empty", name)
		}
		if flag.Changed && name != "as" && name != "file" && name != "prefix" && (name != "undo" || f.asked.Undo) {
			moments++
		}
	}
	switch {
	case f.all && (f.file != "" || len(args) > 0) || !f.all && (f.file == "") == (len(args) == 0):
		return exit.Usage("give either a key or --file, or --all")
	case f.prefix != "" && !f.all:
		return exit.Usage("--prefix needs --all")
	case f.all && (f.as != "" || f.asked.Change != ""):
		return exit.Usage("--as and --change are for one key")
	case moments != 1:
		return exit.Usage("give exactly one of --at, --before, --change and --undo")
	case f.file != "" && (f.as != "" || f.asked.Change != "" || s.HasIdempotencyKey || flags.Changed("check-change")):
		return exit.Usage("--as, --change, --idempotency-key and --check-change are for one key")
	case f.asked.Replace && f.as == "":
		return exit.Usage("--replace needs --as")
	case f.asked.Force && f.as == "":
		return exit.Usage("--force needs --as")
	case f.as != "":
		keys, err := cli.EncodeKeyArguments([]string{args[0], f.as}, f.isHex)
		if err != nil {
			return err
		} else if f.asked.As = keys[1]; keys[0] == keys[1] {
			return exit.Usage("--as must name another key")
		}
	}
	f.asked.At, err = f.at.Read(time.Now())
	return err
}

// warnOfClocks names the nodes on which a time means another moment than the operator thinks.
func warnOfClocks(s *connection.Session) {
	list, _ := s.Client.Nodes(s.Context()) // the plan fails too if no member responds
	for _, node := range list.Nodes {
		if ahead := node.ClockAhead; ahead != nil && time.Duration(*ahead).Abs() > time.Second {
			s.Out.Say("warning: the clock of node %s differs from the leader's by %s, and the moment of its keys may be as far off", node.ID, ahead)
		}
	}
}

func (f *archiveRestoreFlags) keys(s *connection.Session, args []string) (jobs.KeyList, error) {
	if f.file != "" {
		return jobs.ReadKeyList(s, f.file, f.isHex)
	}
	key, err := cli.ParseKey(args[0], f.isHex)
	if err == nil {
		err = cli.CheckKeys(string(key))
	}
	return jobs.KeyList{Keys: []keyfile.Listed{{Key: key}}}, err
}

// plan plans all keys. It refuses a list in which a line may have been misread, unless the archive has its key.
func (f *archiveRestoreFlags) plan(s *connection.Session, list jobs.KeyList) (keys []*keyRestore, err error) {
	line := s.Out.Progress()
	defer line.End()
	for len(keys) < len(list.Keys) {
		asked, size, progress := f.asked, 0, line.ShowKey
		for _, listed := range list.Keys[len(keys):min(len(keys)+api.RestoreKeysMax, len(list.Keys))] {
			key := api.EncodeKey(listed.Key)
			if size += len(key); size > api.RestoreKeyBytesMax {
				break
			}
			asked.Keys = append(asked.Keys, key)
		}
		if f.file != "" {
			count := fmt.Sprintf("%d of %s planned", len(keys), output.Plural(len(list.Keys), "key"))
			progress = func(api.KeyProgress) { line.Draw(len(keys), len(list.Keys), count) }
		}
		plans, err := s.Client.PlanRestore(s.Context(), asked, progress)
		if err != nil {
			return nil, err
		} else if len(plans) != len(asked.Keys) {
			return nil, fmt.Errorf("the response has %s for %s", output.Plural(len(plans), "plan"), output.Plural(len(asked.Keys), "key"))
		}
		for _, plan := range plans {
			key := &keyRestore{Key: plan.Key, Problem: plan.Problem}
			if plan.Problem == nil {
				key.Plan = &plan
			} else if err := checkMisread(list, len(keys), plan.Problem); err != nil {
				return nil, err
			}
			keys = append(keys, key)
		}
	}
	return keys, nil
}

// checkMisread refuses a doubtful line whose key the archive does not have.
func checkMisread(l jobs.KeyList, i int, problem *api.Problem) error {
	listed := l.Keys[i]
	if i == 0 && len(l.Keys) > 1 && keyfile.IsHeading(listed.Key) {
		listed.Doubt = "seems to be a heading"
	}
	if listed.Doubt == "" || problem.Code != api.CodeKeyUnknown {
		return nil
	}
	return fmt.Errorf("cannot use %s: line %d %s, and the archive has no key %q; nothing was restored",
		l.Source, listed.Line, listed.Doubt, api.Truncate(string(listed.Key)))
}

// applyRestores gives each planned key a result or a problem.
func applyRestores(s *connection.Session, keys []*keyRestore) {
	ctx, line := s.Context(), s.Out.Progress()
	defer line.End()
	var (
		restoring errgroup.Group
		mu        sync.Mutex // guards line and done
		done      int
	)
	show := func(progress api.KeyProgress, ended int) {
		mu.Lock()
		defer mu.Unlock()
		if done += ended; len(keys) > 1 {
			line.Draw(done, len(keys), fmt.Sprintf("%d of %s", done, output.Plural(len(keys), "key")))
		} else if ended == 0 {
			line.ShowKey(progress)
		}
	}
	restoring.SetLimit(restoresMax)
	for _, key := range keys {
		restoring.Go(func() error {
			defer show(api.KeyProgress{}, 1)
			if isPlanned(key) {
				key.apply(ctx, s, func(progress api.KeyProgress) { show(progress, 0) })
			}
			return nil
		})
	}
	_ = restoring.Wait() // the keys have the problems
}

func (k *keyRestore) apply(ctx context.Context, s *connection.Session, progress func(api.KeyProgress)) {
	if ctx.Err() != nil {
		k.Problem = api.NewProblem(api.CodeClientGone, "not tried: %v", context.Cause(ctx))
		return
	}
	restored, err := s.Client.RestoreKey(ctx, *k.Plan.Restore, progress)
	if err == nil {
		k.Restored = &restored
	} else if !errors.As(err, &k.Problem) {
		k.Problem = api.NewProblem(api.CodeOutcomeUnknown, "%v", err).WithNext("see whether it was done: stead archive history KEY")
	}
}

func isPlanned(key *keyRestore) bool { return key.Plan != nil }
