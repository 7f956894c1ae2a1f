// Package archiveexport has stead archive export. Unlike the other commands of stead archive, it reads the state of keys itself, and so
// needs the code of a node.
package archiveexport

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	archivecommands "github.com/stead-io/stead/cmd/stead/internal/commands/archive"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys/lives"
	"github.com/stead-io/stead/cmd/stead/internal/databases"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/lifecheck"
	"github.com/stead-io/stead/nodesvc/archiveexport"
)

const archiveExportLong = `Write keys from the archive as plain files: KEY.db, a directory KEY/, KEY.state and KEY.alarms.json. With --from it needs no
cluster, only the bucket and the key file. It exports all that it can, names the rest, and then exits with 1.

  KEY.db            a database
  KEY/NAME.db       one of several databases; with --files, KEY.databases/NAME.db
  KEY/              a directory
  KEY/NAME          an entry of the key-value store; KEY.types.json has the content types
  KEY.state         state in memory; with --per-key, the key's settings, including its variables and its secret
  KEY.alarms.json   alarms, without the headers that they have inherited from a client

Names have unsafe and ambiguous bytes percent-encoded, so the database of the key a.db is a%2Edb.db. A name of more than 220 bytes is split
into a directory and a file, with %/ between them. To get the key, remove each %/, and decode the rest like the path of a URL.

Each file appears only when it is complete. The command deletes nothing, so use a new directory for each moment. It lists keys as "not
exported", or as "may lack changes" if the archive is damaged, was lagging, or has a gap at --at. The bucket cannot show that a node's last
uploads are missing, so compare the printed times with the time of your outage. --all leaves out erased keys.

TMPDIR needs room for the uploads that are not merged yet, and for two unencrypted copies each of 16 keys. If the command is killed, delete
the directories .stead-export-*. Only a Go service itself can read its records, so its archive cannot be exported: use restore --as.`

const archiveExportExample = `  stead archive export --all --from s3://bucket/prod --archive-key-file archive.key --out dbs
  stead archive export acme --at '11 minutes ago' --archive-key-file archive.key --out dbs`

// archiveExportFlags are the flags of stead archive export.
type archiveExportFlags struct {
	bucket              *cli.BucketFlags
	from, out           string
	at                  *cli.TimeFlag
	all, isHex, replace bool
}

var archiveExportFlagGroups = []cli.FlagGroup{
	{Title: "Usual flags", Names: "out archive-key-file all at replace"},
	{Title: "Flags for the bucket", Names: "from endpoint region archive-credentials-file archive-metadata-credentials"},
}

// Command returns stead archive export.
func Command() *cobra.Command {
	f := new(archiveExportFlags)
	command := &cobra.Command{
		Use: "export {KEY | --all} --out DIRECTORY", Short: "Write keys from the archive as plain files, also without a cluster",
		Long: archiveExportLong, Example: archiveExportExample, Args: cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
	}
	command.RunE = connection.AddFlags(command).Run(f.run)
	flags := command.Flags()
	flags.BoolVar(&f.all, "all", false, "export all keys")
	flags.BoolVar(&f.isHex, "hex", false, "the key is in hex")
	flags.StringVar(&f.out, "out", "", "`directory` for the files")
	f.at = cli.AddTimeFlag(flags, "at", "in place of the last upload, export the state at this `time`")
	flags.StringVar(&f.from, "from", "", "`URL` of the archive; by default the cluster says where it is")
	flags.BoolVar(&f.replace, "replace", false, "replace files that exist and differ")
	f.bucket = cli.AddBucketFlags(flags)
	cli.GroupFlags(command, archiveExportFlagGroups...)
	return command
}

func (f *archiveExportFlags) run(s *connection.Session, args []string) error {
	config, err := f.config(s, args)
	if err != nil {
		return err
	}
	url, id := archive.SplitURL(f.from)
	if f.from == "" {
		if url, id, err = f.askCluster(s); err != nil {
			return err
		}
		config.Present = lives.Present(s, config.Key)
	}
	var release func()
	if config.Bucket, config.ArchiveKey, release, err = f.bucket.Open(url); err != nil {
		return err
	}
	defer release()
	line := s.Out.Progress()
	if config.ID = id; f.all {
		config.Progress = func(p archiveexport.Progress) {
			line.Show(p.Slots, p.SlotCount, fmt.Sprintf(", %s, %s", output.Plural(p.Keys, "key"), output.Bytes(uint64(p.Bytes))))
		}
	}
	result, err := archiveexport.Run(s.Context(), config)
	line.End()
	if errors.Is(err, archive.ErrNoCatalog) {
		return exit.WithAdvice(fmt.Errorf("cannot export from %s: %w", url, err), "give the URL of stead archive enable, with its whole path")
	} else if err != nil {
		return err
	}
	return f.print(s, result)
}

func (f *archiveExportFlags) config(s *connection.Session, args []string) (config archiveexport.Config, err error) {
	config = archiveexport.Config{Dir: f.out, Output: &databases.Output{Dir: filepath.Clean(f.out), Replace: f.replace}}
	switch changed := s.Command.Flags().Changed; {
	case f.all == (len(args) == 1):
		return config, exit.Usage("name either one key, or --all")
	case f.out == "":
		return config, exit.Usage("name the directory for the files with --out")
	case f.from == "" && changed("from"):
		return config, exit.Usage("--from is empty")
	case f.bucket.Secrets.KeyFile == "":
		return config, exit.Usage("the archive is encrypted: name its key with --archive-key-file")
	}
	config.At, err = f.at.Read(time.Now())
	if err != nil {
		return config, err
	}
	if f.all {
		return config, nil
	}
	if config.Key, err = cli.ParseKey(args[0], f.isHex); err != nil {
		return config, err
	}
	return config, cli.CheckKeys(string(config.Key))
}

// askCluster returns where the cluster's archive is. It sets endpoint and region, unless flags have.
func (f *archiveExportFlags) askCluster(s *connection.Session) (url, id string, err error) {
	status, err := s.Client.ArchiveStatus(s.Context())
	if err != nil {
		return "", "", fmt.Errorf("cannot ask the cluster where its archive is (without a cluster, use --from): %w", err)
	}
	if status.Settings == nil {
		return "", "", exit.WithAdvice(errors.New("the cluster has no archive"), "name an earlier one with --from URL")
	}
	f.bucket.Endpoint, f.bucket.Region = cmp.Or(f.bucket.Endpoint, status.Settings.Endpoint), cmp.Or(f.bucket.Region, status.Settings.Region)
	f.bucket.IsKnown = true
	return status.Settings.URL, status.Settings.ID, nil
}

func (f *archiveExportFlags) print(s *connection.Session, result archiveexport.Result) error {
	say := func(format string, args ...any) {
		s.Out.Say("%s", strings.Map(output.WithoutControls, fmt.Sprintf(format, args...)))
	}
	for _, text := range result.Foreign {
		say("ignored: %s", text)
	}
	for _, text := range describeNotExported(result.Failed) {
		say("not exported: %s", text)
	}
	const lackingMax = 20 // each slot may have a line
	for _, text := range result.Lacking[:min(len(result.Lacking), lackingMax)] {
		say("may lack changes: %s", text)
	}
	if more := len(result.Lacking) - lackingMax; more > 0 {
		say("may lack changes: for %d more reasons, which -o json lists", more)
	}
	for _, key := range result.OtherLives[:min(len(result.OtherLives), lackingMax)] {
		say("warning: key %s: %s", output.PrintableKey(key), lifecheck.FormerOwner)
	}
	if more := len(result.OtherLives) - lackingMax; more > 0 {
		say("warning: the same holds for %s, which -o json lists", output.Plural(more, "further key"))
	}
	if gap := result.Gap; gap != nil {
		say("the archive has gaps, the latest in slot %d until %s: %s; if keys are missing, add --at with an earlier time",
			gap.Slot, gap.To.UTC().Format(time.RFC3339Nano), gap.Reason)
	}
	err := s.Out.Print(result, func(t *output.Table) {
		text := fmt.Sprintf("exported %s (%s) from archive %s to %s", output.Plural(result.Keys, "key"), output.Bytes(uint64(result.Bytes)), result.Archive, f.out)
		if result.Equal > 0 {
			text += fmt.Sprintf(", of which %d were there already", result.Equal)
		}
		t.Add(text)
		if !result.At.IsZero() {
			t.Add("as of " + result.At.Format(time.RFC3339Nano))
		} else if !result.Changed.IsZero() {
			t.Add("the archive's last change is of " + result.Changed.UTC().Format(time.RFC3339Nano))
			t.Add("at worst: " + archivecommands.DescribeWorst(result.Until, result.Changed))
		}
	})
	switch {
	case err != nil || result.IsComplete():
		return err
	case len(result.Failed) > 0:
		return fmt.Errorf("the export is incomplete: %s, named above", output.Plural(len(result.Failed), "failure"))
	default:
		return errors.New("the files were written, but may lack changes: see above")
	}
}

// describeNotExported returns a line for each key, and for each row of slots with the same error. The failures are sorted by slot.
func describeNotExported(failed []archiveexport.Failure) (lines []string) {
	for len(failed) > 0 {
		first, count := failed[0], 1
		for first.Key == "" && count < len(failed) &&
			failed[count] == (archiveexport.Failure{Slot: failed[count-1].Slot + 1, Error: first.Error}) {
			count++
		}
		switch {
		case first.Key != "":
			lines = append(lines, fmt.Sprintf("key %s: %s", output.PrintableKey(first.Key), first.Error))
		case count == 1:
			lines = append(lines, fmt.Sprintf("keys of slot %d: %s", first.Slot, first.Error))
		default:
			lines = append(lines, fmt.Sprintf("keys from slot %d to slot %d: %s", first.Slot, failed[count-1].Slot, first.Error))
		}
		failed = failed[count:]
	}
	return lines
}
