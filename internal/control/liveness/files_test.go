package liveness

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestFilesOf: a report ends when the node sends beats without one, such as after a start without SQLite databases.
func TestFilesOf(t *testing.T) {
	now := time.Now()
	tracker := NewTracker(now)
	tracker.RecordFiles("n1", now, api.FileReport{})
	tracker.RecordBeat("n1", now.Add(filesFresh/2), nil)
	tracker.RecordBeat("n2", now, nil)
	if tracker.FilesOf("n1") == nil || tracker.FilesOf("n2") != nil || tracker.FilesOf("n3") != nil {
		t.Error("only n1 has a report")
	}
	if tracker.RecordBeat("n1", now.Add(filesFresh), nil); tracker.FilesOf("n1") != nil {
		t.Error("the report has not ended")
	}
}
