package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/moment"
)

const archiveEnableLong = `Begin to upload every change to a bucket (s3://BUCKET/PATH), or to a directory that all nodes share (file:///PATH). All nodes
must be up and have the same --archive-key-file. Each of them first proves that it can write, list, read and delete there. Nothing
that is at the URL already is overwritten. The command waits until the archive has all slots.

With the URL of the current archive, the command changes the settings that you give. Another URL begins a new archive.

--keep must be at least 600 times --every. History can stay about a third longer, and expires only while the cluster runs.

"stead help bucket" covers other S3 servers, shared directories, lifecycle rules, and the key file under systemd and in Kubernetes.`

const (
	// archivePoll is the time between two looks at an archive that is starting.
	archivePoll = 100 * time.Millisecond
	// archiveStuck is how long the command waits for an archive that has findings and makes no progress.
	archiveStuck = time.Minute
	day          = 24 * time.Hour
)

// archiveEnableFlags are the flags of stead archive enable.
type archiveEnableFlags struct {
	location    *cli.LocationFlags
	keep        DaysValue
	every       time.Duration
	yes, noWait bool
}

// EnableCommand returns stead archive enable.
func EnableCommand() *cobra.Command {
	command := &cobra.Command{
		Use: "enable URL", Short: "Begin to archive every change, or change the archive's settings", Long: archiveEnableLong,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		Example: "  stead archive enable s3://bucket/prod\n  stead archive enable file:///shared/archive --keep 7d",
	}
	flags := command.Flags()
	f := &archiveEnableFlags{location: cli.AddLocationFlags(flags), keep: DaysValue(api.ArchiveKeepDefault)}
	flags.Var(&f.keep, "keep", "how far back keys can be restored, from 1m to 3650d")
	flags.DurationVar(&f.every, "every", api.ArchiveEveryDefault, "time between two uploads of a node, from 10ms to 1m")
	flags.BoolVar(&f.yes, "yes", false, "do not ask before a shorter --keep lets history expire")
	flags.BoolVar(&f.noWait, "no-wait", false, "do not wait until the archive has all slots")
	command.RunE = connection.AddFlags(command).Run(f.run)
	return command
}

func (f *archiveEnableFlags) run(s *connection.Session, args []string) error {
	asked, err := f.request(s, args[0])
	if err != nil {
		return err
	}
	enabled, err := s.Client.EnableArchive(s.Context(), asked)
	if err != nil {
		return err
	}
	for _, note := range enabled.Notes {
		s.Out.Say("%s", strings.Map(output.WithoutControls, note))
	}
	if !f.noWait {
		if err := awaitArchive(s, enabled.ID); err != nil {
			return err
		}
	}
	return s.Out.Print(enabled, func(t *output.Table) {
		done := "changed"
		if enabled.New {
			done = "enabled"
		} else if enabled.Change == 0 {
			done = "unchanged"
		}
		t.Add(done, enabled.URL+"/"+enabled.ID, describeArchiveSettings(enabled.ArchiveSettings))
	})
}

// request has only the settings that were given, so that the others stay as they are.
func (f *archiveEnableFlags) request(s *connection.Session, url string) (asked api.ArchiveEnable, err error) {
	if asked.ArchiveLocation, err = (&cli.LocationFlags{Endpoint: f.location.Endpoint, Region: f.location.Region, IsKnown: true}).Location(url); err != nil {
		return asked, err
	}
	if f.keep <= 0 || f.every <= 0 {
		return asked, exit.Usage("--keep and --every are longer than 0")
	}
	status, err := s.Client.ArchiveStatus(s.Context())
	if err != nil {
		return asked, err
	}
	url = strings.TrimRight(url, "/")
	isCurrent := status.Settings != nil && status.Settings.URL == url
	f.location.IsKnown = isCurrent || slices.ContainsFunc(status.Former, func(former api.FormerArchive) bool { return former.URL == url })
	if asked.ArchiveLocation, err = f.location.Location(asked.URL); err != nil {
		return asked, err
	}
	if s.Command.Flags().Changed("every") {
		asked.Every = api.Duration(f.every)
	}
	if !s.Command.Flags().Changed("keep") {
		return asked, nil
	}
	if asked.Keep = api.Duration(f.keep); !isCurrent || asked.Keep >= status.Settings.Keep {
		return asked, nil
	}
	asked.Shorten = true
	question := fmt.Sprintf("Keep %s of history instead of %s? What is older is deleted.", f.keep, DaysValue(status.Settings.Keep))
	return asked, cli.Confirm(s.Command, question, f.yes)
}

// awaitArchive waits until an archive has all slots.
func awaitArchive(s *connection.Session, id string) error {
	const goesOn = "the archive is enabled, and the nodes go on: see stead archive status"
	ctx, line := s.Context(), s.Out.Progress()
	defer line.End()
	cluster, err := s.Client.Cluster(ctx)
	all, best, moved := 1<<cluster.Settings.SlotBits, 0, time.Now()
	for err == nil {
		var status api.ArchiveStatus
		if status, err = s.Client.ArchiveStatus(ctx); err != nil {
			break
		}
		done := 0
		if status.Summary != nil {
			done = all - status.Summary.Incomplete
		}
		if done > best || len(status.Findings) == 0 {
			best, moved = done, time.Now()
		}
		switch {
		case status.Settings == nil || status.Settings.ID != id:
			return errors.New("the archive was disabled or replaced before it had all slots")
		case status.IsComplete():
			line.Show(all, all, " archived")
			return nil
		case time.Since(moved) > archiveStuck:
			return exit.WithAdvice(fmt.Errorf("the archive has %d of %d slots: %s", done, all, status.Findings[0].What), goesOn)
		}
		line.Show(done, all, " archived")
		select {
		case <-time.After(archivePoll):
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return exit.WithAdvice(err, goesOn)
}

func describeArchiveSettings(s api.ArchiveSettings) string {
	text := fmt.Sprintf("keep %s, every %s, key %s", DaysValue(s.Keep), s.Every, s.KeyID)
	if s.OldKeyID != "" {
		text += "; objects with key " + s.OldKeyID + " are being written again"
	}
	return text
}

// DaysValue is a flag for a duration that may begin with days: 30d, 1d12h, 90m.
type DaysValue time.Duration

// Type implements pflag.Value.
func (*DaysValue) Type() string { return "duration" }

// String implements pflag.Value.
func (v DaysValue) String() string {
	if length := time.Duration(v); length > 0 && length%day == 0 {
		return fmt.Sprintf("%dd", length/day)
	}
	return time.Duration(v).String()
}

// Set implements pflag.Value.
func (v *DaysValue) Set(text string) error {
	length, isDuration := moment.ParseDuration(text)
	if !isDuration {
		return errors.New("it is not a duration such as 30d, 1d12h or 90m")
	}
	*v = DaysValue(length)
	return nil
}
