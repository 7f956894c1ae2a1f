package archivewatch

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestMonthly: the first minutes say nothing about a month.
func TestMonthly(t *testing.T) {
	var r rate
	begun := time.Unix(1_800_000_000, 0)
	r.add(api.ArchiveRequests{}, api.ArchiveRequests{Reads: 10}, begun)
	if got := r.monthly(begun.Add(4 * time.Minute)); got != nil {
		t.Errorf("after 4 minutes: %+v", got)
	}
	if got := r.monthly(begun.Add(10 * time.Minute)); got == nil || got.Reads != 30*24*60 {
		t.Errorf("after 10 minutes: %+v", got)
	}
}
