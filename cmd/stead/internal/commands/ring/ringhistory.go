package ring

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// historyRows is the default of --limit.
const historyRows = 20

// tookUnit is the precision with which the duration of a change is shown.
const tookUnit = 10 * time.Millisecond

type historyFlags struct {
	versions bool
	before   uint64
	limit    int
	filter   api.ChangeFilter // without its times

	since, until *cli.TimeFlag
}

func historyCommand(o *connection.Flags) *cobra.Command {
	var flags historyFlags
	command := &cobra.Command{
		Use:   "history",
		Short: "List the changes of the ring, newest first",
		Long: `List the changes of the ring, newest first: when each was requested, how long it took, its cause, who requested
it, the ring versions that it created, and how many slots moved. A change must match all filters.

--kind and --node also match a plan or a sync with such an edit among its first eight. --node also lists every change by
which that node has got or lost slots to serve. --by matches a part of an actor, and also the actor who has cancelled a
change. --since and --until select the changes that began, ran or ended in the period.

Changes that arrive at the same time are "planned together". Each move then belongs to the change about the node that
loses the slot, or else to the change about the node that gets it, or else to the last change of the group. The row of
that last change counts the slots of the whole group. A cause such as "drain n1, continued" means that a later change
moved a slot during the drain, and that the drain then moved the slot again.

Commands that change data on the nodes, such as import, restore, keys rm and keys exec, write an entry of the kind "data"
first, and change nothing if they cannot. Only alarms pause, alarms resume and keys restart work without a leader. For
keys exec, the entry has the key and the command's first word, but no arguments, which may be passwords. Dry runs leave
no entry, and neither do requests that you send directly to a node.`,
		Example: `  stead ring history --no-data                     # without sign-ups and other changes of keys
  stead ring history --node n3 --since 7d
  stead ring history --kind drain,remove --by ann`,
		Args: cobra.NoArgs,
	}
	o.List(command, changeColumns, func(s *connection.Session, _ []string) error {
		if flags.limit < 1 {
			return exit.Usage("--limit is at least 1, not %d", flags.limit)
		}
		filter, err := flags.filterWithTimes(command)
		switch {
		case err != nil:
			return err
		case !flags.versions:
			return listChanges(s, filter, flags)
		case !filter.IsZero():
			return exit.Usage("filters are for changes, not for --versions")
		default:
			return listVersions(s, flags)
		}
	})
	flags.addFilters(command)
	command.Flags().BoolVar(&flags.versions, "versions", false, "list ring versions instead of changes")
	command.Flags().Uint64Var(&flags.before, "before", 0, "list only changes, or versions, before this one; 0: begin with the newest")
	command.Flags().IntVar(&flags.limit, "limit", historyRows, "maximum number of rows")
	return command
}

func (f *historyFlags) addFilters(command *cobra.Command) {
	flags := command.Flags()
	flags.StringSliceVar(&f.filter.Kinds, "kind", nil, "only changes of the listed `kinds`, such as drain,register,expire")
	flags.StringVar((*string)(&f.filter.Node), "node", "", "only changes about this `node`, or that have moved its slots")
	flags.StringVar(&f.filter.Actor, "by", "", "only changes by this `actor`")
	f.since = cli.AddHistoryTimeFlag(flags, "since", "only changes since this `time`")
	f.until = cli.AddHistoryTimeFlag(flags, "until", "only changes until this `time`")
	flags.BoolVar(&f.filter.NoData, "no-data", false, "leave out the changes of data: keys, limits, hosts, tokens, releases, jobs and the archive")
	flags.BoolVar(&f.filter.People, "people", false, "leave out what Stead and its nodes have done by themselves")
	cli.GroupFlags(command, cli.FlagGroup{Title: "Flags that select changes", Names: "no-data people kind node by since until"})
}

func (f *historyFlags) filterWithTimes(command *cobra.Command) (filter api.ChangeFilter, err error) {
	filter = f.filter
	for name, isEmpty := range map[string]bool{"kind": len(filter.Kinds) == 0, "node": filter.Node == "", "by": filter.Actor == ""} {
		if isEmpty && command.Flags().Changed(name) { // as from a variable that is not set
			return filter, exit.Usage("--%s is empty", name)
		}
	}
	now := time.Now()
	filter.Since, err = f.since.Read(now)
	if err != nil {
		return filter, err
	}
	filter.Until, err = f.until.Read(now)
	return filter, err
}

var changeColumns = []string{"CHANGE", "TIME", "TOOK", "CAUSE", "ACTOR", "VERSIONS", "STATUS", "MOVED", "REMARK"}

func listChanges(s *connection.Session, filter api.ChangeFilter, flags historyFlags) error {
	list, err := s.Client.FindChanges(s.Context(), filter, api.ChangeID(flags.before), flags.limit)
	if err != nil {
		return err
	}
	defer sayOlderChanges(s.Out, list)
	return s.Out.Print(list, func(t *output.Table) {
		t.Header = changeColumns
		for _, change := range list.Changes {
			t.Add(change.ID, output.Time(change.Time), changeDuration(change), change.Cause, change.Actor, versionRange(change.First, change.Last),
				change.Status, changes.FormatProgress(change.Progress), changeNotes(change))
		}
	})
}

// sayOlderChanges says which changes a list lacks.
func sayOlderChanges(out *output.Printer, list api.ChangeList) {
	sayGaps(out, slices.DeleteFunc(list.Gaps, func(gap api.HistoryGap) bool {
		return list.Next > 0 && !gap.To.After(list.Changes[len(list.Changes)-1].Time) // a later page has it
	}))
	switch {
	case list.Next > 0 && list.Filter.IsZero():
		out.Say("older: stead ring history --before %d", list.Next)
	case list.Next > 0:
		out.Say("there are older changes: add --before %d", list.Next)
	case list.CompleteSince.After(list.Filter.Since):
		out.Say("changes from before %s may be missing: the history no longer has all of them", output.Time(list.CompleteSince))
		if !list.Filter.NoData {
			out.Say("to ask only about the ring, add --no-data")
		}
	case list.Oldest > 1 && list.Filter.IsZero():
		out.Say("the history begins with change %d; older changes have been deleted", list.Oldest)
	}
}

// changeDuration returns the time from the request to the end of a change.
func changeDuration(change api.Change) string {
	if change.Finished == nil {
		return ""
	}
	return change.Finished.Sub(change.Time).Round(tookUnit).String()
}

// versionRange returns the versions that a change created: "1-4", or "1-4 to 1-9".
func versionRange(first, last api.Version) string {
	switch {
	case first == api.Version{}:
		return ""
	case first == last || last == api.Version{}:
		return first.String()
	default:
		return fmt.Sprintf("%s to %s", first, last)
	}
}

func changeNotes(change api.Change) string {
	var remarks []string
	if change.Lossy {
		remarks = append(remarks, "lossy")
	}
	if change.LeavesState > 0 {
		remarks = append(remarks, fmt.Sprintf("leaves state of %s", output.Plural(change.LeavesState, "slot")))
	}
	for _, setting := range change.Settings {
		remarks = append(remarks, setting.String())
	}
	if change.Detail != "" {
		remarks = append(remarks, change.Detail)
	}
	if change.Status == api.ChangeRunning {
		remarks = append(remarks, changes.DescribeRunning(change.Progress, "")...)
	}
	return strings.Join(remarks, "; ")
}

func listVersions(s *connection.Session, flags historyFlags) error {
	list, err := s.Client.Versions(s.Context(), flags.before, flags.limit)
	if err != nil {
		return err
	}
	if list.Next > 0 {
		defer s.Out.Say("older: stead ring history --versions --before %d", list.Next)
	}
	return s.Out.Print(list, func(t *output.Table) {
		t.Header = []string{"VERSION", "TIME", "CHANGE", "CAUSE", "SLOTS", "NODES"}
		for _, version := range list.Versions {
			change := ""
			if version.Change > 0 {
				change = fmt.Sprint(version.Change)
			}
			t.Add(version.Version, output.Time(version.Time), change, version.Cause, version.Slots, version.Nodes)
		}
	})
}

// changeWords returns the newest changes.
func changeWords(ctx context.Context, c *client.Client) (words []string) {
	list, _ := c.RingChanges(ctx, historyRows)
	for _, change := range list.Changes {
		words = append(words, fmt.Sprintf("c%d\t%s by %s, %s", change.ID, change.Cause, change.Actor, output.Time(change.Time)))
	}
	return words
}
