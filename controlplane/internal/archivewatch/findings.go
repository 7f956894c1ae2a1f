package archivewatch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

const (
	// settleTime is how long a new leader or a new archive has until what is not known yet is a finding.
	settleTime = 5 * time.Second
	// lagMax is the lag that is a finding, in addition to two intervals between uploads.
	lagMax = 15 * time.Second
	// unmergedRounds is for how many rounds, and a minute, uploads may wait for a commit.
	unmergedRounds = 3
	// gapNews is how long a gap is a finding. The status lists it until it expires.
	gapNews = 24 * time.Hour
	// namesMax is how many nodes a finding names, and how many nodes get findings of their own for one reason.
	namesMax = 5
)

// examination finds what is wrong with an archive.
type examination struct {
	api.ArchiveStatus
	View
	period *period
	state  *fsm.State
	found  []api.Finding
}

func (e *examination) run() []api.Finding {
	e.checkKeys()
	e.checkReports()
	e.checkUploads()
	e.checkArchiver()
	e.checkCatalog()
	e.forNodes(func(n api.ArchiveNode) bool { return n.Drill != nil && n.Drill.Different > 0 }, func(n api.ArchiveNode) {
		e.warn("the node's log names the keys; their slots are uploaded again; then run stead archive drill",
			"the last drill of node %s found %d of %d keys different in the archive", n.Node, n.Drill.Different, n.Drill.Keys)
	})
	e.forNodes(func(n api.ArchiveNode) bool { return n.Drill != nil && n.Drill.Different == 0 && n.Drill.Problem != "" }, func(n api.ArchiveNode) {
		e.warn("remove the cause, and run stead archive drill", "the last drill of node %s failed: %s", n.Node, n.Drill.Problem)
	})
	return e.found
}

func (e *examination) warn(do, format string, args ...any) {
	e.found = append(e.found, api.Finding{Level: "warn", Check: "archive", What: fmt.Sprintf(format, args...), Do: do})
}

func (e *examination) isSettled() bool { return e.Now.Sub(e.period.began) >= settleTime }

// forNodes calls report for the first nodes that match.
func (e *examination) forNodes(matches func(api.ArchiveNode) bool, report func(api.ArchiveNode)) {
	count := 0
	for _, n := range e.Nodes {
		if count < namesMax && matches(n) {
			report(n)
			count++
		}
	}
}

// names lists the nodes that match. It is empty if none does.
func (e *examination) names(matches func(api.ArchiveNode) bool) string {
	var names []string
	for _, n := range e.Nodes {
		if matches(n) {
			names = append(names, string(n.Node))
		}
	}
	return joinNames(names)
}

func joinNames(names []string) string {
	if len(names) > namesMax {
		names = append(names[:namesMax], fmt.Sprintf("and %d more", len(names)-namesMax))
	}
	return strings.Join(names, ", ")
}

func (e *examination) checkKeys() {
	do := fmt.Sprintf("start them with --archive-key-file and the key %s", e.Settings.KeyID)
	if names := e.names(func(n api.ArchiveNode) bool { return n.State == api.ArchiveNodeNoKey }); names != "" {
		e.warn(do, "nodes without a key file upload nothing: %s", names)
	}
	if names := e.names(func(n api.ArchiveNode) bool { return n.State == api.ArchiveNodeWrongKey }); names != "" {
		e.warn(do, "nodes with the wrong key file upload nothing: %s", names)
	}
}

// checkReports relays what the first nodes say of the bucket and of their key files.
func (e *examination) checkReports() {
	var lifecycle, newestKey string
	for _, n := range e.Nodes {
		if report := e.period.able(e.state, n.Node, e.Now); report != nil {
			lifecycle, newestKey = cmp.Or(lifecycle, report.Lifecycle), cmp.Or(newestKey, report.NewestKeyID)
		}
	}
	if lifecycle != "" {
		e.found = append(e.found, Lifecycle(lifecycle))
	}
	if newestKey != "" {
		e.warn("stead archive rotate "+newestKey, "the archive is written with key %s, and the nodes have a newer one", e.Settings.KeyID)
	}
}

// Lifecycle returns the finding for a rule of the bucket.
func Lifecycle(rule string) api.Finding {
	return api.Finding{
		Level: "warn", Check: "archive", What: "a lifecycle rule of the bucket removes objects of the archive: " + rule,
		Do: "remove the rule: an old object may have the only copy of a key, and Stead deletes what it no longer needs",
	}
}

// Lacks returns the finding for an archive that the bucket does not have whole.
func Lacks(what string) api.Finding {
	return api.Finding{
		Level: "warn", Check: "archive", What: "the archive is not whole: " + what,
		Do: "put the objects back, or begin a sound archive: stead archive disable, then enable",
	}
}

func (e *examination) checkUploads() {
	e.forNodes(func(n api.ArchiveNode) bool { return n.State == api.ArchiveNodeFailing }, func(n api.ArchiveNode) {
		e.warn("check the bucket and the node's credentials, or its disk if that is named; the nodes keep the changes meanwhile",
			"node %s cannot upload: %s", n.Node, n.Problem)
	})
	limit := lagLimit(*e.Settings)
	if names := e.names(func(n api.ArchiveNode) bool { return n.Lag != nil && *n.Lag > limit }); names != "" {
		e.warn("check the bucket and the network; stead archive status has the lag of each node",
			"nodes have changes older than %s that are not uploaded: %s", limit, names)
	}
	if names := e.names(func(n api.ArchiveNode) bool { return n.HoldMax > 0 && n.HeldBytes > n.HoldMax/2 }); names != "" {
		e.warn("let them upload, or raise --archive-hold; at the limit the archive gets a gap", "nodes have used more than half of their hold: %s", names)
	}
	switch {
	case !e.IsLeader:
		e.warn("ask the leader; stead doctor says if there is none", "the lag is not known: only the leader gets the nodes' reports")
	case e.Lag == nil && len(e.found) == 0 && e.isSettled():
		e.warn("start the nodes that are down; see stead slots", "the lag is not known: some slots have no primary that reports")
	}
}

func (e *examination) checkArchiver() {
	const renew = "if the archive is damaged, or another cluster writes to it, begin a new one: stead archive enable "
	waited, limit := e.Now.Sub(e.period.unmerged), time.Minute+unmergedRounds*e.Settings.Round()
	switch problem := e.period.archiverProblem(e.state, e.Now); {
	case problem != "":
		e.warn("check the bucket; "+renew+e.Settings.URL, "the archiver fails: %s", e.detail(problem))
	case e.Archiver == "" && e.isSettled():
		e.warn("it takes one node that is up, has the key and reaches the bucket", "no node can be the archiver, so uploads are not merged")
	case !e.period.unmerged.IsZero() && waited > limit:
		e.warn("see the log of node "+string(e.Archiver), "uploads have waited %s for the archiver", waited.Round(time.Second))
	}
}

func (e *examination) checkCatalog() {
	s := e.Summary
	if s == nil {
		return
	}
	if s.Incomplete > 0 && !s.Since.IsZero() {
		e.warn("wait, if all nodes upload", "%d slots are being uploaded again; until then their latest state cannot be restored", s.Incomplete)
	}
	if s.Stalled > 0 {
		e.warn("wait, if all nodes upload: replicas send the changes again", "the archive lacks changes of %d slots", s.Stalled)
	}
	if i := slices.IndexFunc(s.Gaps, func(gap api.ArchiveGap) bool { return e.Now.Sub(gap.To) < gapNews }); i >= 0 {
		gap := s.Gaps[i]
		e.warn("other moments can be restored; stead archive status lists the gaps", "gaps: %d; slot %d cannot return to the time from %s to %s: %s",
			s.GapCount, gap.Slot, gap.From.UTC().Format(time.RFC3339), gap.To.UTC().Format(time.RFC3339), gap.Reason)
	}
	for _, fault := range slices.Compact(slices.Clone(s.Faults)) {
		e.warn("find out what else writes to the bucket or deletes there; to begin a sound archive: stead archive disable, then enable",
			"the archive has a fault: %s", fault)
	}
}
