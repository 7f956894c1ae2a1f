package main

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
serves no key until you run it again with --partial.`

const (
	// lossesShown is how many losses the command shows before it asks for confirmation. Its result lists all.
	lossesShown = 10
	// enableAttempts is how often the new archive is tried, once a second.
	enableAttempts = 60
)

type archiveRebuildFlags struct {
	connection              *clientFlags
	bucket                  *bucketFlags
	at                      *timeFlag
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
	f := &archiveRebuildFlags{connection: newOperator(command), bucket: addBucketFlags(flags)}
	command.RunE = f.connection.run(func(s *clientCommand, args []string) error { return f.rebuild(s, args[0]) })
	for _, name := range []string{"archive-key-file", "archive-credentials-file", "archive-metadata-credentials"} {
		_ = flags.MarkHidden(name) // they are accepted, but the nodes read the archive with their own
	}
	f.at = addTimeFlag(flags, "at", "pause the alarms of all keys, and return the keys to this `time`")
	flags.BoolVar(&f.noArchive, "no-archive", false, "begin no new archive, as for a rehearsal")
	flags.BoolVar(&f.partial, "partial", false, "serve the keys although the archive lacks some changes or keys")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	return command
}

func (f *archiveRebuildFlags) rebuild(s *clientCommand, url string) error {
	line := s.out.progress()
	options, err := f.options(s, url, line)
	if err != nil {
		return err
	}
	config, closeResolver, err := backupConfig(f.connection, s, backup.ParallelDefault, line)
	if err != nil {
		return err
	}
	defer closeResolver()
	if cache, err := os.UserCacheDir(); err == nil {
		config.RecordDir = filepath.Join(cache, "stead")
	}
	var result archiveRebuilt
	result.Rebuilt, err = backup.FromArchive(s.Context(), config, options)
	line.end()
	if refusal, isRefused := errors.AsType[*backup.Refusal](err); isRefused {
		return advisedError{err, refusal.Next}
	} else if err != nil && nextStep(err) == "" && errors.Is(err, backup.ErrIncomplete) {
		return advisedError{err, "to continue, run the command again"}
	} else if err != nil {
		return err
	}
	if !options.Wanted.At.IsZero() {
		warnOfLaterHosts(s, options.Wanted.At)
	}
	if len(result.Losses) == 0 || f.partial {
		err = f.serve(s, options.Location, &result)
	}
	return cmp.Or(printRebuilt(s.out, result), err, lossOf(result, options.Location.URL))
}

func (f *archiveRebuildFlags) options(s *clientCommand, url string, line *progressLine) (options backup.ArchiveOptions, err error) {
	options = backup.ArchiveOptions{Control: s.Client, Partial: f.partial, IsRehearsal: f.noArchive}
	if s.hasIdempotencyKey || f.connection.checkChange != 0 {
		return options, usage("a rebuild makes several changes, and can be repeated as it is: leave out --idempotency-key and --check-change")
	}
	url, options.Wanted.Archive = archive.SplitURL(url)
	if options.Location, err = f.bucket.location(url); err != nil {
		return options, err
	}
	options.Wanted.At, err = f.at.read(time.Now())
	if err != nil {
		return options, err
	}
	options.Wanted.AtText = strings.Join(strings.Fields(f.at.text), " ")
	if f.bucket.secrets.KeyFile != "" {
		s.out.say("this command needs no key file: the nodes read the archive with theirs")
	}
	options.Confirm = func(survey archivefill.Survey, settings api.Settings, rebuild api.ArchiveRebuild) error {
		describeSurvey(s.out, survey, settings.Service, rebuild)
		warnOfSlotCount(s, "archive", settings.SlotBits)
		if !options.Wanted.At.IsZero() {
			s.out.say(formerOwnersWarning)
		}
		return confirm(s.command, "Rebuild it?", f.yes)
	}
	var drawn time.Time
	options.Progress = func(done, total int, keys int64) {
		if !s.out.json && (time.Since(drawn) >= drawInterval || done == total) {
			drawn = time.Now()
			line.show(done, total, ", "+plural(int(keys), "key"))
		}
	}
	return options, nil
}

func describeSurvey(out *printer, survey archivefill.Survey, service string, rebuild api.ArchiveRebuild) {
	out.say("This cluster gets the settings, the history and the data of cluster %s, service %s, from archive %s.",
		survey.Cluster, service, rebuild.Archive)
	out.say("The archive's last change is from %s. The nodes start again by themselves.", rebuildTime(survey.Changed))
	out.say("At worst: %s.", describeWorst(survey.Until, survey.Changed))
	out.say("Make sure that the lost cluster is off: while it is idle, the archive cannot show that.")
	if rebuild.At.IsZero() {
		out.say("Alarms that are due are sent when the rebuild ends.")
	} else {
		out.say("All keys return to %s, and their alarms are paused.", rebuildTime(rebuild.At))
	}
	for _, fault := range survey.Faults {
		out.say("warning: %s", escapeControls(fault))
	}
	for _, loss := range survey.Losses[:min(len(survey.Losses), lossesShown)] {
		out.say("warning: %s", escapeControls(loss.Reason))
	}
	if more := len(survey.Losses) - lossesShown; more > 0 {
		out.say("warning: %d more slots lack changes", more)
	}
}

// serve begins the new archive, and only then ends the rebuild: after a failure in between, the same command continues.
func (f *archiveRebuildFlags) serve(s *clientCommand, location api.ArchiveLocation, result *archiveRebuilt) (err error) {
	ctx := s.Context()
	if !f.noArchive {
		if result.NewArchive, err = continueArchive(s, location, result.Archive); err != nil {
			return advisedError{
				fmt.Errorf("the slots are filled, but the cluster serves no key, because its new archive cannot begin: %w", err),
				"correct that and run the command again; to serve without an archive, add --no-archive",
			}
		}
	}
	ended, err := s.Client.EndRebuild(ctx)
	if err != nil {
		return advisedError{err, "run the command again"}
	}
	if result.IsServed = true; ended.Note != "" {
		s.out.say("%s", ended.Note)
	}
	result.ForgetProgress()
	return nil
}

func printRebuilt(out *printer, result archiveRebuilt) error {
	err := out.print(result, func(t *table) {
		verb := "rebuilt"
		if len(result.Losses) > 0 {
			verb = "rebuilt in part"
		} else if !result.IsServed {
			verb = "filled"
		}
		what := plural(result.Slots, "slot")
		if result.Keys > 0 {
			what += ", " + plural(int(result.Keys), "key")
		}
		t.add(verb, what+", from archive "+result.Archive.ID)
		t.add("last change", rebuildTime(result.LastChange))
		t.add("at worst", describeWorst(result.Until, result.LastChange))
		if result.Erased > 0 {
			t.add("left out", plural(int(result.Erased), "key")+" erased since")
		}
		if result.IsServed {
			t.add("new archive", cmp.Or(result.NewArchive, "none"))
		}
	})
	if err != nil || out.json || len(result.Losses) == 0 {
		return err
	}
	t := table{header: []string{"SLOT", "KEY", "WHAT IS LACKING"}}
	for _, loss := range result.Losses {
		slot := "any"
		if loss.Slot != nil {
			slot = fmt.Sprint(*loss.Slot)
		}
		t.add(slot, cmp.Or(loss.Key, "any"), loss.Reason)
	}
	return t.write(out.stdout())
}

// describeWorst says how current the least current slot of an archive is. changed is the time of the last change of any slot.
func describeWorst(until, changed time.Time) string {
	if until.IsZero() {
		return "not known; the archive cannot show how far it has each slot"
	}
	text := "every slot has its changes up to " + rebuildTime(until)
	if lag := changed.Sub(until).Round(100 * time.Millisecond); lag > 0 {
		text += fmt.Sprintf(", %s before the last change", lag)
	}
	return text
}

// rebuildTime returns a time in UTC, to the millisecond.
func rebuildTime(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return at.UTC().Format("2006-01-02T15:04:05.000Z")
}

// lossOf returns an error if the cluster lacks something.
func lossOf(result archiveRebuilt, url string) error {
	switch {
	case len(result.Losses) == 0:
		return nil
	case !result.IsServed:
		return advisedError{
			errors.New("the cluster lacks what is listed, and serves no key"),
			"put missing or damaged objects back and run the command again; to serve what is there, add --partial",
		}
	}
	return advisedError{
		errors.New("the cluster is served, but lacks what is listed"),
		fmt.Sprintf("keep %s/%s, which has their earlier states; a new archive takes its place at the URL", url, result.Archive.ID),
	}
}

// continueArchive enables an archive with the settings of its parent, and returns its ID. A repetition finds the same one. It waits for
// nodes that are restarting, because each must try the bucket.
func continueArchive(s *clientCommand, location api.ArchiveLocation, parent api.ArchiveSettings) (id string, err error) {
	ctx, asked := s.Context(), api.ArchiveEnable{ArchiveLocation: location, Keep: parent.Keep, Every: parent.Every, Parent: parent.ID}
	enabled, err := s.Client.EnableArchive(ctx, asked)
	for attempt := 1; attempt < enableAttempts && (api.CodeOf(err) == api.CodeConflict || api.CodeOf(err) == api.CodeOwnerDown); attempt++ {
		if attempt == 1 {
			s.out.say("waiting: %v", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
		enabled, err = s.Client.EnableArchive(ctx, asked)
	}
	for _, note := range enabled.Notes {
		s.out.say("%s", escapeControls(note))
	}
	return enabled.ID, err
}
