package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// auditDelayMax is how long a write may wait for an audit. That of a busy database of 1 GB begins after 10 minutes, and takes less than 15.
const auditDelayMax = 25 * time.Minute

// fileTexts say for each kind what is wrong with files, and what to do if the node's own remedy is not known.
var fileTexts = map[api.FileWarningKind]struct{ what, do string }{
	// The warning `set_aside`. The file has writes that could not be replicated, or it is merely outdated. If the finding says that the
	// file is still in its place, leave it there.
	api.FileSetAside: {"set aside, with other content than the replicas have", "take what you need from them, then delete them"},
	// The warning `damaged`. The file has changed without a write, or has vanished.
	api.FileDamaged: {"damaged, and replaced by the replicated state", "check the disk and other programs that write there, then delete the kept files"},
	// The warning `healed`. The kept file has the earlier state.
	api.FileHealed: {"with a change that may be damage or a missed write, and that is replicated now", "stead keys put-back KEY undoes it; otherwise delete the kept files"},
	// The warning `unwatched`. It also appears if an --append-only file was overwritten. Restart the sidecar after the repair.
	api.FileUnwatched: {"in which the sidecar cannot see every write", "follow the remedy in the node's log"},
	// The warning `saved_late`. The program must save within 2 s.
	api.FileSavedLate: {"that its program saves after it has responded, so that a crash loses acknowledged writes", "have the program save sooner, or raise --wait-for-saves"},
	// The warning `unmatched`. The file stays behind when its key moves. A pattern of --local without a slash matches a name in any
	// directory. Other patterns, unless they are absolute, are relative to the directory in which the pattern of --sqlite begins.
	api.FileUnmatched: {"that no pattern covers, and that no other node has", "cover them with --sqlite, store them elsewhere, or declare them with --local"},
}

// askFileNames adds the examples to the nodes that report files. The list of nodes has only their numbers.
func askFileNames(ctx context.Context, asker Asker, list *api.NodeList) {
	if list == nil {
		return
	}
	forEach(list.Nodes, func(node *api.Node) {
		if node.Files == nil || len(node.Files.Kinds) == 0 {
			return
		}
		if detailed, err := asker.Node(ctx, node.ID); err == nil && detailed.Files != nil {
			node.Files = detailed.Files
		}
	})
}

// checkFiles: all files that services write are replicated, or declared as local. The sidecar's log has each file's path, the reason and
// the remedy. A warning survives restarts, and ends when its file is gone. Kept files are in set-aside/ in the node's data directory.
func checkFiles(f *Facts, r *report) {
	if f.Nodes == nil || f.Cluster.Leader == "" {
		r.ok(notKnownNow)
		return
	}
	var reporting, waiting, oldest int64
	for _, node := range f.Nodes.Nodes {
		if node.Files != nil {
			reporting, waiting, oldest = reporting+1, waiting+int64(node.Files.Audit.Waiting), max(oldest, node.Files.Audit.OldestSeconds)
		}
		if node.Unimported {
			// The node's directory had files of keys at its first start. Requests for the keys of such databases fail meanwhile.
			r.warn("bring the files that its log names into the cluster with stead import, or move them away",
				"node %s has files from before Stead that the cluster lacks, so no other node can join", node.ID)
		}
		r.findings = append(r.findings, FileFindings(node)...)
	}
	if reporting == 0 {
		r.ok("no node reports about files: only sidecars with --sqlite or --per-key do")
		return
	}
	backlog := ""
	if waiting > 0 {
		backlog = fmt.Sprintf("; audits are due for %s, the oldest write is %v old", counted(waiting, "file"), time.Duration(oldest)*time.Second)
	}
	r.ok("no warnings about files on %s with --sqlite or --per-key%s", counted(reporting, "node"), backlog)
}

// FileFindings returns a warning for each kind of file that a node reports as not replicated, and one if its audits lag.
func FileFindings(node api.Node) []Finding {
	if node.Files == nil {
		return nil
	}
	r, files := report{check: "files"}, node.Files.Limited()
	if oldest := time.Duration(files.Audit.OldestSeconds) * time.Second; oldest > auditDelayMax {
		// A write has waited for an audit for more than [auditDelayMax].
		r.warn("stead slots check audits at once, and says what is in the way", "node %s has writes to %s that no audit has covered, the oldest for %v",
			node.ID, counted(int64(files.Audit.Waiting), "file"), oldest)
	}
	for _, count := range files.Kinds {
		text, examples := fileTexts[count.Kind], files.ExamplesOf(count.Kind)
		if len(examples) == 0 {
			r.warn(text.do, "node %s has %v %s", node.ID, count, text.what)
			continue
		}
		var names, remedies []string
		for _, example := range examples {
			names = append(names, fileName(example))
			if !slices.Contains(remedies, example.Remedy) {
				remedies = append(remedies, example.Remedy)
			}
		}
		if count.More || count.Count > len(examples) {
			names = append(names, "and others")
		}
		r.warn(strings.Join(remedies, "; "), "node %s has %v %s: %s", node.ID, count, text.what, strings.Join(names, ", "))
	}
	return r.findings
}

// fileName says where the bytes of a file are. The service's own file must not look like a copy that may be deleted.
// Only the reason tells whether a file that is set aside has writes that are not replicated, or may be outdated.
func fileName(w api.FileWarning) string {
	switch {
	case w.KeptAt == "" && w.Kind == api.FileSetAside:
		return w.Path + " (still in its place, do not delete it: " + w.Reason + ")"
	case w.KeptAt == "" || w.KeptAt == w.Path:
		return w.Path
	case w.Kind == api.FileHealed:
		return w.KeptAt + " (what the replicas had of " + w.Path + ")"
	case w.Kind == api.FileSetAside:
		return w.KeptAt + " (a copy of " + w.Path + ": " + w.Reason + ")"
	default:
		return w.KeptAt + " (a copy of " + w.Path + ")"
	}
}
