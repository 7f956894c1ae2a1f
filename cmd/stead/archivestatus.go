package main

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

const archiveStatusLong = `Show how the archive is doing: since when keys can be restored, the lag of the uploads, gaps, faults, the last drill, its size, and
the requests that a month would take at the rate of the last minutes. The state is one of:

  off       the cluster has no archive
  starting  some slots have yet to be uploaded
  on        the archive has all slots
  degraded  the lines that begin with warn say what is wrong, and what to do

The exit code is 0 in each state. stead doctor has one for scripts.`

func archiveStatusCommand() *cobra.Command {
	command := &cobra.Command{
		Use: "status", Short: "Show the lag, gaps, last drill and size of the archive", Long: archiveStatusLong, Args: cobra.NoArgs,
		Example: "  stead archive status\n  stead archive status --watch",
	}
	newOperator(command).list(command, nil, func(s *clientCommand, _ []string) error {
		status, err := s.Client.ArchiveStatus(s.Context())
		if err != nil {
			return err
		}
		return s.out.print(status, func(t *table) { drawArchive(t, status) })
	})
	return command
}

func drawArchive(t *table, status api.ArchiveStatus) {
	if status.Settings == nil {
		t.add("state", "off; to begin an archive: stead archive enable URL")
		t.add("last backup", cmp.Or(formatTime(status.Backup), "none is known"))
	} else {
		t.add("state", status.State)
		drawCurrentArchive(t, status)
	}
	for _, former := range status.Former {
		t.add("former", fmt.Sprintf("%s/%s, until %s", former.URL, former.ID, formatTime(former.Ended)))
	}
	for _, finding := range status.Findings {
		t.add(finding.Level, fmt.Sprintf("%s (%s)", finding.What, finding.Do))
	}
}

func drawCurrentArchive(t *table, status api.ArchiveStatus) {
	settings, summary := status.Settings, cmp.Or(status.Summary, new(api.ArchiveSummary))
	t.add("archive", settings.URL+"/"+settings.ID)
	if settings.Endpoint != "" {
		t.add("endpoint", settings.Endpoint)
	}
	t.add("settings", describeArchiveSettings(*settings))
	t.add("restores", describeRestorable(status))
	t.add("lag", describeLag(status.Lag))
	t.add("held", formatBytes(uint64(status.HeldBytes))+" on the nodes")
	archiver := cmp.Or(string(status.Archiver), "none")
	if status.Summary != nil {
		archiver += fmt.Sprintf("; catalog %d at %s", status.Catalog.Number, formatTime(summary.Time))
	}
	t.add("archiver", archiver)
	t.add("last drill", describeLastDrill(status.Drill))
	t.add("size", fmt.Sprintf("%s in %s", formatBytes(uint64(summary.Bytes)), plural(summary.Objects, "object")))
	t.add("per month", describeMonth(status.Monthly))
	if status.Versioned {
		t.add("versions", "the bucket keeps deleted objects")
	}
	t.add("gaps", summary.GapCount)
	for _, gap := range summary.Gaps {
		t.add("gap", fmt.Sprintf("slot %d from %s to %s: %s", gap.Slot, formatTime(gap.From), formatTime(gap.To), gap.Reason))
	}
	for _, node := range status.Nodes {
		if len(status.Findings) > 0 || node.State != api.ArchiveNodeOK {
			t.add("node "+string(node.Node), fmt.Sprintf("%s; lag %s; held %s", node.State, describeLag(node.Lag), formatBytes(uint64(node.HeldBytes))))
		}
	}
}

func describeRestorable(status api.ArchiveStatus) string {
	switch summary := status.Summary; {
	case summary == nil:
		return "nothing yet"
	case summary.Since.IsZero():
		return fmt.Sprintf("not all keys yet: %s are being uploaded", plural(summary.Incomplete, "slot"))
	case summary.Whole:
		return fmt.Sprintf("only whole slots, since %s: the service cannot replay single keys", formatTime(summary.Since))
	default:
		return "since " + formatTime(summary.Since.Add(time.Second-1)) // the first whole second
	}
}

func describeLag(lag *api.Duration) string {
	if lag == nil {
		return "unknown"
	}
	return time.Duration(*lag).Round(time.Millisecond).String()
}

func describeLastDrill(drill *api.ArchiveDrill) string {
	if drill == nil {
		return "none yet"
	}
	text := fmt.Sprintf("%s: %s compared, %d different", formatTime(drill.Time), plural(drill.Keys, "key"), drill.Different)
	if drill.Problem != "" {
		text += "; " + drill.Problem
	}
	return text
}

func describeMonth(month *api.ArchiveMonth) string {
	if month == nil {
		return "not measured yet"
	}
	return fmt.Sprintf("%d writes and listings (%s), %d reads (%s), %d deletions, at the rate of the last %s",
		month.Writes, formatBytes(month.BytesWritten), month.Reads, formatBytes(month.BytesRead), month.Deletes, month.Measured)
}
