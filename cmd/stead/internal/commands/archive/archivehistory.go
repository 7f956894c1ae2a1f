package archive

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const archiveHistoryLong = `List the changes that the archive has of a key, newest first. The key may be deleted. REQUESTS has the X-Request-Id of each request
whose writes a change may have, and BYTES the size of its records.

To return to one of them, use "stead archive restore KEY --change CHANGE", or "--before REQUEST".`

// archiveHistoryMax is how many changes one command lists.
const archiveHistoryMax = 1_000_000

// archiveHistoryFlags are the flags of stead archive history.
type archiveHistoryFlags struct {
	since, until *cli.TimeFlag
	before       string
	limit        int
	isHex        bool
}

func archiveHistoryCommand() *cobra.Command {
	f := &archiveHistoryFlags{}
	command := &cobra.Command{
		Use: "history KEY", Short: "List the changes of a key", Long: archiveHistoryLong, Args: cobra.ExactArgs(1),
		Example:           "  stead archive history acme\n  stead archive history acme --since '2 hours ago' --limit 500",
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	command.RunE = connection.AddFlags(command).Run(f.run)
	flags := command.Flags()
	f.since = cli.AddTimeFlag(flags, "since", "list only changes since this `time`")
	f.until = cli.AddTimeFlag(flags, "until", "list only changes up to this `time`")
	flags.StringVar(&f.before, "before", "", "list only changes that are older than this `change`")
	cli.NameSetting(flags, "before", "after")
	flags.IntVar(&f.limit, "limit", api.ArchiveHistoryDefault, "how many changes to list at most")
	flags.BoolVar(&f.isHex, "hex", false, "the key is in hex")
	return command
}

func (f *archiveHistoryFlags) run(s *connection.Session, args []string) error {
	key, err := cli.ParseKey(args[0], f.isHex)
	if err == nil {
		err = cli.CheckKeys(string(key))
	}
	if err != nil {
		return err
	}
	query, err := f.query()
	if err != nil {
		return err
	}
	history, err := s.Client.ArchiveHistory(s.Context(), key, query)
	for err == nil && history.Next != "" && len(history.Changes) < f.limit {
		var page api.ArchiveHistory
		query.After, query.Limit = history.Next, min(f.limit-len(history.Changes), api.ArchiveHistoryMax)
		page, err = s.Client.ArchiveHistory(s.Context(), key, query)
		history.Changes, history.Next = append(history.Changes, page.Changes...), page.Next
	}
	if err != nil {
		return err
	}
	defer sayHistoryLimits(s.Out, history)
	return s.Out.Print(history, func(t *output.Table) {
		t.Header = []string{"CHANGE", "TIME", "KIND", "BYTES", "REQUESTS"}
		for _, change := range history.Changes {
			t.Add(change.ID, output.Moment(change.Time), change.Kind, change.Bytes, output.PrintableRequests(change.Requests))
		}
	})
}

func (f *archiveHistoryFlags) query() (query api.ArchiveHistoryQuery, err error) {
	if f.limit < 1 || f.limit > archiveHistoryMax {
		return query, exit.Usage("--limit is from 1 to %d", archiveHistoryMax)
	}
	now := time.Now()
	query = api.ArchiveHistoryQuery{After: f.before, Limit: min(f.limit, api.ArchiveHistoryMax)}
	if query.Since, err = f.since.Read(now); err != nil {
		return query, err
	}
	query.Until, err = f.until.Read(now)
	if err == nil && !query.Until.IsZero() && query.Until.Before(query.Since) {
		err = exit.Usage("--until is before --since")
	}
	return query, err
}

// sayHistoryLimits says what a history lacks. Output in JSON has all of it, but a script may not look.
func sayHistoryLimits(out *output.Printer, history api.ArchiveHistory) {
	if history.Behind != "" {
		out.Say("warning: %s", history.Behind)
	}
	if out.JSON {
		return
	}
	if history.Next != "" {
		out.Say("there are older changes: add --before %s, or raise --limit", history.Next)
	}
	for _, gap := range history.Gaps {
		out.Say("gap: no restore to a moment from %s to %s (%s)", output.Moment(gap.From), output.Moment(gap.To), cmp.Or(gap.Reason, "no reason is known"))
	}
	for _, note := range history.Notes {
		out.Say("%s", note)
	}
	if !history.Earliest.IsZero() {
		out.Say("the earliest moment that can be restored is %s", output.Moment(history.Earliest))
	}
}
