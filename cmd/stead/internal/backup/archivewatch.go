package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/archive/archivefill"
	"github.com/stead-io/stead/internal/pace"
)

// A rebuild watches the archive for so many of its intervals between uploads, and at least for watchMin.
const (
	watchedIntervals = 3
	watchMin         = time.Second
)

// watch gives a cluster that is not lost the time to write to its archive, and then calls checkQuiet.
func (r *archiveRun) watch(ctx context.Context) error {
	wait := max(watchedIntervals*time.Duration(r.survey.Settings.Every), watchMin)
	r.config.say("watching the archive for %s", wait)
	if err := pace.Sleep(ctx, wait); err != nil {
		return err
	}
	return r.checkQuiet(ctx)
}

// checkQuiet refuses if the archive has got an object since the survey: two clusters would serve the same keys, and send the same alarms.
func (r *archiveRun) checkQuiet(ctx context.Context) error {
	if r.isWarned {
		return nil
	}
	var now archivefill.Survey
	brief := r.source
	brief.IsBrief = true
	if err := r.askAnyNode(ctx, brief, &now); err != nil {
		return err
	}
	i := slices.IndexFunc(now.Uploads, func(name string) bool { return !slices.Contains(r.survey.Uploads, name) })
	if i < 0 {
		return nil
	}
	reason := fmt.Sprintf("another cluster still writes to the archive: %s has just arrived", now.Uploads[i])
	if r.isWarned = r.options.IsRehearsal; r.isWarned {
		r.config.say("warning: %s; this cluster gets none of its later changes", reason)
		return nil
	}
	return &Refusal{reason, "stop the nodes of that cluster, and run the command again; for a rehearsal, add --no-archive"}
}

// sourceDigest changes when the archive does. Slots that were filled before may lack changes then.
func (r *archiveRun) sourceDigest() string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, r.survey.Uploads)))
}
