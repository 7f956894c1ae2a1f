package archive

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/backup"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/backups"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/archivefill"
)

const archiveRebuildLong = `Rebuild a lost cluster from its archive. Start new members, and any number of empty nodes with
--archive-key-file and the bucket's credentials. The cluster gets the settings, the history,
the data and the alarms of the lost one.

The command only reads the archive. The cluster serves no key until all are back. If the command is interrupted, run it
again. At the end it begins a new archive below the same URL. If the URL has several archives, add the ID of one to it.

The command refuses if another cluster still writes to the archive; with --no-archive it only warns.

If the archive lacks something, the command fills all that it can, lists the rest, and has exit code 1. The cluster then
serves no key until you run it again with --partial, which also exits with 1. Operators' commands, such as stead backup, are not
blocked meanwhile, so they see the incomplete data.

The service must not write data when it starts. If min-in-sync was a number, start at least as many nodes. The nodes restart by themselves;
a Go service without nodemain.Run ends with nodesvc.ErrRebuilt, and you must start it again.

Keys that were on different nodes may return to slightly different moments. Changes of settings, limits, hosts and suspensions from the last
six seconds (six times --every) may be lost, so check the hosts of names that got a new owner then. Erased keys stay erased, because the
command reads the erasures in all archives below the URL. "stead help proofs" says what exit code 0 proves.

With --at, the cluster still gets the latest settings, but each name returns to its owner of that time, with that key's hosts and limits.
If the time is in a gap of a slot, you need --partial, and the slot gets its last state before the gap.`

const (
	// LossesShown is how many losses the command shows before it asks for confirmation. Its result lists all.
	LossesShown = 10
	// enableAttempts is how often the new archive is tried, once a second.
	enableAttempts = 60
)

type archiveRebuildFlags struct {
	connection              *connection.Flags
	bucket                  *cli.BucketFlags
	at                      *cli.TimeFlag
	yes, partial, noArchive bool
}

// archiveRebuilt is the result of stead archive rebuild.
type archiveRebuilt struct {
	backup.Rebuilt
	IsServed   bool   `json:"served"`
	NewArchive string `json:"new_archive,omitempty"` // its ID
}

func archiveRebuildCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "rebuild URL",
		Short:   "Rebuild a lost cluster from its archive, on empty members and nodes",
		Long:    archiveRebuildLong,
		Example: "  stead archive rebuild s3://bucket/prod\n  stead archive rebuild s3://bucket/prod --at '2 hours ago' --no-archive",
		Args:    cobra.ExactArgs(1),
	}
	flags := command.Flags()
	f := &archiveRebuildFlags{connection: connection.AddFlags(command), bucket: cli.AddBucketFlags(flags)}
	command.RunE = f.connection.Run(func(s *connection.Session, args []string) error { return f.rebuild(s, args[0]) })
	for _, name := range []string{"archive-key-file", "archive-credentials-file", "archive-metadata-credentials"} {
		_ = flags.MarkHidden(name) // they are accepted, but the nodes read the archive with their own
	}
	f.at = cli.AddTimeFlag(flags, "at", "pause the alarms of all keys, and return the keys to this `time`")
	flags.BoolVar(&f.noArchive, "no-archive", false, "begin no new archive, as for a rehearsal")
	flags.BoolVar(&f.partial, "partial", false, "serve the keys although the archive lacks some changes or keys")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	return command
}

func (f *archiveRebuildFlags) rebuild(s *connection.Session, url string) error {
	line := s.Out.Progress()
	options, err := f.options(s, url, line)
	if err != nil {
		return err
	}
	config, closeResolver, err := backups.Config(f.connection, s, backup.ParallelDefault, line)
	if err != nil {
		return err
	}
	defer closeResolver()
	if cache, err := os.UserCacheDir(); err == nil {
		config.RecordDir = filepath.Join(cache, "stead")
	}
	var result archiveRebuilt
	result.Rebuilt, err = backup.FromArchive(s.Context(), config, options)
	line.End()
	if refusal, isRefused := errors.AsType[*backup.Refusal](err); isRefused {
		return exit.WithAdvice(err, backups.AdviceOf(s, refusal))
	} else if err != nil && exit.NextStep(err) == "" && errors.Is(err, backup.ErrIncomplete) {
		return exit.WithAdvice(err, "to continue, run the command again")
	} else if err != nil {
		return err
	}
	if !options.Wanted.At.IsZero() {
		backups.WarnOfLaterHosts(s, options.Wanted.At)
	}
	if len(result.Losses) == 0 || f.partial {
		err = f.serve(s, options.Location, &result)
	}
	return cmp.Or(printRebuilt(s.Out, result), err, lossOf(result, options.Location.URL))
}

func (f *archiveRebuildFlags) options(s *connection.Session, url string, line *output.ProgressLine) (options backup.ArchiveOptions, err error) {
	options = backup.ArchiveOptions{Control: s.Client, Partial: f.partial, IsRehearsal: f.noArchive}
	if s.HasIdempotencyKey || f.connection.CheckChange != 0 {
		return options, exit.Usage("a rebuild makes several changes, and can be repeated as it is: leave out --idempotency-key and --check-change")
	}
	url, options.Wanted.Archive = archive.SplitURL(url)
	if options.Location, err = f.bucket.Location(url); err != nil {
		return options, err
	}
	options.Wanted.At, err = f.at.Read(time.Now())
	if err != nil {
		return options, err
	}
	options.Wanted.AtText = strings.Join(strings.Fields(f.at.Text), " ")
	if f.bucket.Secrets.KeyFile != "" {
		s.Out.Say("this command needs no key file: the nodes read the archive with theirs")
	}
	options.Confirm = func(survey archivefill.Survey, settings api.Settings, rebuild api.ArchiveRebuild) error {
		if err := backups.CheckService(s, "archive", settings.Service); err != nil {
			return err
		}
		describeSurvey(s.Out, survey, settings.Service, rebuild)
		backups.WarnOfSlotCount(s, "archive", settings.SlotBits)
		if !options.Wanted.At.IsZero() {
			s.Out.Say(backups.FormerOwnersWarning)
		}
		return cli.Confirm(s.Command, "Rebuild it?", f.yes)
	}
	var drawn time.Time
	options.Progress = func(done, total int, keys int64) {
		if !s.Out.JSON && (time.Since(drawn) >= output.DrawInterval || done == total) {
			drawn = time.Now()
			line.Show(done, total, ", "+output.Plural(int(keys), "key"))
		}
	}
	return options, nil
}

// serve begins the new archive, and only then ends the rebuild: after a failure in between, the same command continues.
func (f *archiveRebuildFlags) serve(s *connection.Session, location api.ArchiveLocation, result *archiveRebuilt) (err error) {
	ctx := s.Context()
	if !f.noArchive {
		if result.NewArchive, err = continueArchive(s, location, result.Archive); err != nil {
			return exit.WithAdvice(
				fmt.Errorf("the slots are filled, but the cluster serves no key, because its new archive cannot begin: %w", err),
				"correct that and run the command again; to serve without an archive, add --no-archive",
			)
		}
	}
	ended, err := s.Client.EndRebuild(ctx)
	if err != nil {
		return exit.WithAdvice(err, "run the command again")
	}
	if result.IsServed = true; ended.Note != "" {
		s.Out.Say("%s", ended.Note)
	}
	result.ForgetProgress()
	return nil
}

// continueArchive enables an archive with the settings of its parent, and returns its ID. A repetition finds the same one. It waits for
// nodes that are restarting, because each must try the bucket.
func continueArchive(s *connection.Session, location api.ArchiveLocation, parent api.ArchiveSettings) (id string, err error) {
	ctx, asked := s.Context(), api.ArchiveEnable{ArchiveLocation: location, Keep: parent.Keep, Every: parent.Every, Parent: parent.ID}
	enabled, err := s.Client.EnableArchive(ctx, asked)
	for attempt := 1; attempt < enableAttempts && (api.CodeOf(err) == api.CodeConflict || api.CodeOf(err) == api.CodeOwnerDown); attempt++ {
		if attempt == 1 {
			s.Out.Say("waiting: %v", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
		enabled, err = s.Client.EnableArchive(ctx, asked)
	}
	for _, note := range enabled.Notes {
		s.Out.Say("%s", output.EscapeControls(note))
	}
	return enabled.ID, err
}
