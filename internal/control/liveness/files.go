package liveness

import (
	"time"

	"github.com/stead-io/stead/api"
)

// filesFresh is how long a node may send beats without a report about files before its last one is dropped. Nodes send one every 2 s.
const filesFresh = 10 * time.Second

// filesReport is what a node said last about files that are not replicated.
type filesReport struct {
	at     time.Time
	report *api.FileReport
}

// RecordFiles records a node's report about files that are not replicated.
func (t *Tracker) RecordFiles(id api.NodeID, now time.Time, report api.FileReport) {
	t.record(id).files = filesReport{now, &report}
}

// FilesOf returns a node's last report about files, or nil if it sends none. A node that is down keeps its report, because the files
// are still on its disk. The result must not be changed.
func (t *Tracker) FilesOf(id api.NodeID) *api.FileReport {
	known, ok := t.nodes[id]
	if !ok || known.lastBeat.Sub(known.files.at) >= filesFresh {
		return nil
	}
	return known.files.report
}
