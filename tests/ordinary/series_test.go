//go:build e2e && linux

package ordinary

import (
	"fmt"
	"time"
)

// In a database of time series, a note is a series with a sample for each byte. The series are this far apart, so that a round fills
// hours, and the database has blocks to write and to merge.
const seriesInterval = 5 * time.Minute

var seriesEpoch = time.Date(2020, time.January, 1, 0, 0, 0, 0, time.UTC)

func seriesName(id int) string { return fmt.Sprint("note", id) }

// sampleTime returns the time of the sample for one byte of a note.
func sampleTime(id, offset int) time.Time {
	start := seriesEpoch.Add(time.Duration(id) * seriesInterval)
	return start.Add(time.Duration(offset) * time.Millisecond)
}
