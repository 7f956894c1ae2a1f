package backup

import (
	"fmt"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
)

// restoreRecord is the progress of a restore, in Config.RecordDir. It is optional, so errors of its file are ignored. It never
// decides alone: a run replaces a slot, or counts it as equal, only after it has read the slot's state.
type restoreRecord struct {
	// Empty has the SHA-256 of the slots that had no records. An interrupted upload adds records, but leaves this state.
	Empty    map[api.Slot]string `json:"empty"`
	Restored map[api.Slot]bool   `json:"restored"`

	name      string // of its file
	isResumed bool   // an earlier run has written the record
}

// readRecord reads the record of an interrupted restore of this backup into this cluster, or else begins one. That of another
// generation is invalid: its nodes may have lost the state.
func (r *restoreRun) readRecord() {
	table := r.target.nodes.View().Table
	name := fmt.Sprintf("restore-%d-%s-%d.json", r.manifest.Begun.UnixNano(), table.Cluster, table.Version.Generation)
	r.record = restoreRecord{name: name, isResumed: true}
	if r.config.RecordDir != "" {
		if ok, _ := directory(r.config.RecordDir).read(name, &r.record); ok && r.record.Empty != nil && r.record.Restored != nil {
			return
		}
	}
	r.record = restoreRecord{name: name, Empty: make(map[api.Slot]string), Restored: make(map[api.Slot]bool)}
}

func (r *restoreRun) saveRecord() {
	if r.config.RecordDir != "" && durable.MakeDirectories(r.config.RecordDir, 0o700) == nil {
		_ = directory(r.config.RecordDir).write(r.record.name, r.record)
	}
}

func (r *restoreRun) deleteRecord() {
	if r.config.RecordDir != "" {
		_ = os.Remove(directory(r.config.RecordDir).file(r.record.name))
	}
}
