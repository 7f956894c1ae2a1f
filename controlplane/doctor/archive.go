package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
)

// backupAge is how old the last backup of a cluster without an archive may be.
const backupAge = 7 * 24 * time.Hour

// archiveAsker is an Asker that knows of archives.
type archiveAsker interface {
	ArchiveStatus(context.Context) (api.ArchiveStatus, error)
}

func askArchive(ctx context.Context, asker Asker, facts *Facts) {
	asked, knows := asker.(archiveAsker)
	if !knows || facts.Archive != nil || facts.Cluster.Settings.State != api.StateManaged || facts.Cluster.Level < api.ArchiveLevel {
		return
	}
	var status api.ArchiveStatus
	if status, facts.ArchiveErr = asked.ArchiveStatus(ctx); facts.ArchiveErr == nil {
		facts.Archive = &status
	}
}

// checkArchive relays the findings of the leader, which has the nodes' reports. A cluster that lacks both an archive and a backup gets
// advice and no warning, because every new cluster does.
func checkArchive(f *Facts, r *report) {
	switch status := f.Archive; {
	case f.Cluster.Settings.State != api.StateManaged:
		r.ok("none: Stead archives only managed state")
	case status == nil && f.ArchiveErr != nil:
		r.warn("stead archive status", "it is not known whether changes are archived: %v", f.ArchiveErr)
	case status == nil:
		r.ok("none: an archive needs cluster level %d", api.ArchiveLevel)
	case status.Settings == nil && f.Cluster.Time.Sub(status.Backup) > backupAge:
		r.add(OK, "stead archive enable URL, or stead backup",
			"no archive, and no backup in the last 7 days: replicas do not undo a wrong write")
	case status.Settings == nil:
		r.ok("no archive; the last backup is of %s", status.Backup.Format(time.RFC3339))
	default:
		for _, finding := range status.Findings {
			r.warn(finding.Do, "%s", finding.What)
		}
		r.ok("%s", describeArchive(*status))
	}
}

func describeArchive(status api.ArchiveStatus) string {
	if !status.IsComplete() {
		return "starting: not all slots are uploaded yet"
	}
	lag, drill := "not known yet", "none yet"
	if status.Lag != nil {
		lag = time.Duration(*status.Lag).Round(time.Millisecond).String()
	}
	if status.Drill != nil {
		drill = status.Drill.Time.UTC().Format(time.RFC3339)
	}
	text := fmt.Sprintf("restores since %s; lag %s; last drill %s; %.1f MB; gaps: %d",
		status.Summary.Since.Add(time.Second-1).UTC().Format(time.RFC3339), lag, drill,
		float64(status.Summary.Bytes)/1e6, status.Summary.GapCount)
	if month := status.Monthly; month != nil {
		text += fmt.Sprintf("; %d requests a month", month.Writes+month.Reads+month.Deletes)
	}
	return text
}
