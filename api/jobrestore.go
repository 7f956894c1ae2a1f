package api

import (
	"cmp"
	"strconv"
	"strings"
	"time"
)

// RequestID returns the id that the job's writes have in the archive.
func (id JobID) RequestID() string { return "job:" + strconv.FormatUint(uint64(id), 10) }

// JobOfRequest returns the job whose writes have a request id.
func JobOfRequest(request string) (id JobID, isJob bool) {
	digits, hasPrefix := strings.CutPrefix(request, "job:")
	if !hasPrefix {
		return 0, false
	}
	number, err := strconv.ParseUint(digits, 10, 64)
	return JobID(number), err == nil
}

// JobRestore is the work of a job that restores the keys which have changed since a moment. With Before, these are the keys that the request
// has written. Undo is Before with the last job that has restored keys.
type JobRestore struct {
	RestoreMoment
	// Began and Ended are those of the job that Before names, if the cluster remembers it. The cluster sets them.
	Began time.Time `json:"began,omitzero"`
	Ended time.Time `json:"ended,omitzero"`
	// Rollback takes the place of a moment: the job withdraws a release, and restores its keys. With Undo, it undoes that.
	Rollback *Rollback `json:"rollback,omitempty"`
	// Planned is when the plan was made. The job fails for a key that was created since, and a Rollback for one that has changed at all.
	// Without it, the job fails for a key that had another life at the moment.
	Planned time.Time `json:"planned,omitzero"`
}

// JobPlan is the response to POST /v1/archive/job-plan, whose body is a NewJob with a Restore.
type JobPlan struct {
	Restore JobRestore `json:"restore"` // as the job will have it
	RestoreCounts
}

// RestoreCounts has the number of keys by what a JobRestore does with them.
type RestoreCounts struct {
	Changed   int64 `json:"changed"`   // are restored
	Deleted   int64 `json:"deleted"`   // of these, have no state now
	Removed   int64 `json:"removed"`   // of these, lose their state: they had only alarms, or the restore that is undone had brought them back
	Unchanged int64 `json:"unchanged"` // stay as they are, like the next two
	Later     int64 `json:"later"`     // had no state at the moment
	Erased    int64 `json:"erased"`
	Refused   int64 `json:"refused"` // will fail: the archive cannot show what they were at the moment
	// Refusal is the reason for one of them.
	Refusal string `json:"refusal,omitempty"`
	// With a Rollback, Pinned keys stay as they are, and Undone counts the later changes of the keys that are restored.
	Pinned int64 `json:"pinned,omitempty"`
	Undone int64 `json:"undone,omitempty"`
	// Reused counts the restored keys that were deleted since the moment, and exist again. They may have another owner.
	Reused  int64            `json:"reused,omitempty"`
	Details *RollbackDetails `json:"details,omitempty"` // with a Rollback
}

// Add adds the counts of other keys.
func (c *RestoreCounts) Add(other RestoreCounts) {
	c.Changed, c.Deleted, c.Removed = c.Changed+other.Changed, c.Deleted+other.Deleted, c.Removed+other.Removed
	c.Unchanged, c.Later, c.Erased = c.Unchanged+other.Unchanged, c.Later+other.Later, c.Erased+other.Erased
	c.Refused, c.Refusal = c.Refused+other.Refused, cmp.Or(c.Refusal, other.Refusal)
	c.Pinned, c.Undone, c.Reused = c.Pinned+other.Pinned, c.Undone+other.Undone, c.Reused+other.Reused
	if other.Details != nil {
		c.Details = cmp.Or(c.Details, new(RollbackDetails))
		c.Details.Add(*other.Details)
	}
}
