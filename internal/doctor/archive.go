package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
)

// backupAge is how old the last backup of a cluster without an archive may be.
const backupAge = 7 * 24 * time.Hour

// archiveAsker is an Asker that knows of archives.
type archiveAsker interface {
	ArchiveStatus(context.Context) (api.ArchiveStatus, error)
}

func askArchive(ctx context.Context, asker Asker, facts *Facts) {
	asked, knows := asker.(archiveAsker)
	if !knows || facts.Archive != nil || facts.Cluster.Settings.State != api.StateManaged {
		return
	}
	var status api.ArchiveStatus
	if status, facts.ArchiveErr = asked.ArchiveStatus(ctx); facts.ArchiveErr == nil {
		facts.Archive = &status
	}
}

// bucketAsker is an Asker that can have a node look at the bucket. The console's cannot: it would do so every few seconds.
type bucketAsker interface {
	CheckArchive(context.Context) (api.ArchiveCheck, error)
}

// askBucket takes as long as the bucket needs.
func (g *gatherer) askBucket(ctx context.Context, facts *Facts) {
	if facts.Archive == nil || facts.Archive.Summary == nil || facts.Cluster.Leader == "" {
		return
	}
	for _, member := range facts.ways() {
		facts.BucketErr = g.with(ctx, member.API, func(_ context.Context, asker Asker) error {
			asked, knows := asker.(bucketAsker)
			if !knows {
				return nil
			}
			checked, err := asked.CheckArchive(ctx)
			if err == nil {
				facts.Bucket = &checked
			}
			return err
		})
		if !member.isTunnel || !errors.Is(facts.BucketErr, client.ErrUnreachable) {
			return
		}
	}
}

// checkArchive: the nodes upload their changes, and the bucket has the whole archive.
func checkArchive(f *Facts, r *report) {
	switch status := f.Archive; {
	case f.Cluster.Settings.State != api.StateManaged:
		r.ok("none: Stead archives only managed state")
	case status == nil && f.ArchiveErr != nil:
		r.warn("stead archive status", "it is not known whether changes are archived: %v", f.ArchiveErr)
	case status == nil:
		r.ok("not known: there is no leader")
	case status.Settings == nil && f.isUnused():
		r.ok("none: the service has no nodes")
	case status.Settings == nil && f.Cluster.Time.Sub(status.Backup) > backupAge:
		// This is only advice, because every new cluster lacks both. The exit code stays 0.
		r.add(OK, "stead archive enable URL, or stead backup",
			"no archive, and no backup in the last 7 days: replicas do not undo a wrong write")
	case status.Settings == nil:
		r.ok("no archive; the last backup is of %s", status.Backup.Format(time.RFC3339))
	default:
		findings := slices.Clone(status.Findings)
		if f.Bucket != nil {
			findings = append(findings, f.Bucket.Findings...)
		}
		for i, finding := range findings {
			if !slices.Contains(findings[:i], finding) {
				r.warn(finding.Do, "%s", finding.What)
			}
		}
		if f.BucketErr != nil {
			r.warn("see that the nodes reach the bucket", "it is not known whether the bucket still has the archive: %v", f.BucketErr)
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
