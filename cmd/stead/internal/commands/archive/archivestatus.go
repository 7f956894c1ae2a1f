package archive

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const archiveStatusLong = `Show how the archive is doing: since when keys can be restored, the lag of the uploads, gaps, faults, the last drill, its size, and
the requests that a month would take at the rate of the last minutes. The state is one of:

  off       the cluster has no archive
  starting  some slots have yet to be uploaded
  on        the archive has all slots
  degraded  the lines that begin with warn say what is wrong, and what to do

The exit code is 0 in each state. stead doctor has one for scripts.

  restores   the earliest moment to which all keys can return
  lag        the age of the oldest committed change that is not uploaded yet
  held       the size of the changes that the nodes keep for the archive
  archiver   the node that merges the uploads, and when it last wrote the catalog, which lists the archive's objects

If an upload in in/ is damaged or missing, the replicas upload its changes again after three minutes (180 times --every). If another object
is, the nodes upload its slots again. A rebuild then gets their latest state, but their keys cannot be restored until the object expires,
or until you begin a new archive with disable and enable. Stead does not use a foreign object, so you can delete it.`

func archiveStatusCommand() *cobra.Command {
	command := &cobra.Command{
		Use: "status", Short: "Show the lag, gaps, last drill and size of the archive", Long: archiveStatusLong, Args: cobra.NoArgs,
		Example: "  stead archive status\n  stead archive status --watch",
	}
	connection.AddFlags(command).List(command, nil, func(s *connection.Session, _ []string) error {
		status, err := s.Client.ArchiveStatus(s.Context())
		if err != nil {
			return err
		}
		return s.Out.Print(status, func(t *output.Table) { drawArchive(t, status, s.Out.Hint) })
	})
	return command
}

func drawArchive(t *output.Table, status api.ArchiveStatus, hint func(string) string) {
	if status.Settings == nil {
		t.Add("state", hint("off; to begin an archive: stead archive enable URL"))
		t.Add("last backup", cmp.Or(output.Time(status.Backup), "none is known"))
	} else {
		t.Add("state", status.State)
		drawCurrentArchive(t, status)
	}
	for _, former := range status.Former {
		t.Add("former", fmt.Sprintf("%s/%s, until %s", former.URL, former.ID, output.Time(former.Ended)))
	}
	for _, finding := range status.Findings {
		t.Add(finding.Level, hint(fmt.Sprintf("%s (%s)", finding.What, finding.Do)))
	}
}

func drawCurrentArchive(t *output.Table, status api.ArchiveStatus) {
	settings, summary := status.Settings, cmp.Or(status.Summary, new(api.ArchiveSummary))
	t.Add("archive", settings.URL+"/"+settings.ID)
	if settings.Endpoint != "" {
		t.Add("endpoint", settings.Endpoint)
	}
	t.Add("settings", describeArchiveSettings(*settings))
	t.Add("restores", describeRestorable(status))
	t.Add("lag", describeLag(status.Lag))
	t.Add("held", output.Bytes(uint64(status.HeldBytes))+" on the nodes")
	archiver := cmp.Or(string(status.Archiver), "none")
	if status.Summary != nil {
		archiver += fmt.Sprintf("; catalog %d at %s", status.Catalog.Number, output.Time(summary.Time))
	}
	t.Add("archiver", archiver)
	t.Add("last drill", describeLastDrill(status.Drill))
	t.Add("size", fmt.Sprintf("%s in %s", output.Bytes(uint64(summary.Bytes)), output.Plural(summary.Objects, "object")))
	t.Add("per month", describeMonth(status.Monthly))
	if status.Versioned {
		t.Add("versions", "the bucket keeps deleted objects")
	}
	t.Add("gaps", summary.GapCount)
	for _, gap := range summary.Gaps {
		t.Add("gap", fmt.Sprintf("slot %d from %s to %s: %s", gap.Slot, output.Time(gap.From), output.Time(gap.To), gap.Reason))
	}
	for _, node := range status.Nodes {
		if len(status.Findings) > 0 || node.State != api.ArchiveNodeOK {
			t.Add("node "+string(node.Node), fmt.Sprintf("%s; lag %s; held %s", node.State, describeLag(node.Lag), output.Bytes(uint64(node.HeldBytes))))
		}
	}
}

func describeRestorable(status api.ArchiveStatus) string {
	switch summary := status.Summary; {
	case summary == nil:
		return "nothing yet"
	case summary.Since.IsZero():
		return fmt.Sprintf("not all keys yet: %s are being uploaded", output.Plural(summary.Incomplete, "slot"))
	case summary.Whole:
		return fmt.Sprintf("only whole slots, since %s: the service cannot replay single keys", output.Time(summary.Since))
	default:
		return "since " + output.Time(summary.Since.Add(time.Second-1)) // the first whole second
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
	text := fmt.Sprintf("%s: %s compared, %d different", output.Time(drill.Time), output.Plural(drill.Keys, "key"), drill.Different)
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
		month.Writes, output.Bytes(month.BytesWritten), month.Reads, output.Bytes(month.BytesRead), month.Deletes, month.Measured)
}
