package api

import (
	"net/url"
	"strconv"
	"time"
)

// Limits of the history of a key, and of restores.
const (
	ArchiveHistoryDefault = 50   // changes in a page
	ArchiveHistoryMax     = 1000 // likewise
	RestoreKeysMax        = 250  // in one RestoreRequest
	RestoreKeyBytesMax    = 32 << 10
	RestoreRequestsMax    = 10  // that a ChangeCount lists
	RestoreTextMax        = 256 // bytes of the id of a request or change
)

// Kinds of an ArchivedChange.
const (
	ArchivedWrite    = "write"
	ArchivedAlarms   = "alarms"
	ArchivedDeletion = "deletion"
	ArchivedRestore  = "restore"
)

// ArchivedChange is a change of a key that the archive has.
type ArchivedChange struct {
	ID       string    `json:"id"`
	Time     time.Time `json:"time"`     // by the clock of the key's primary
	Kind     string    `json:"kind"`     // write, alarms, deletion or restore
	Requests []string  `json:"requests"` // the ids of the requests whose writes it may have
	Bytes    int64     `json:"bytes"`    // of its records
}

// ArchiveHistoryQuery selects a page of the history of a key. Zero values select all.
type ArchiveHistoryQuery struct {
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	After string    `json:"after,omitempty"` // Next of the page before
	Limit int       `json:"limit,omitempty"` // 0: ArchiveHistoryDefault
}

// Values returns the query for GET /v1/archive/history, without the key.
func (q ArchiveHistoryQuery) Values() url.Values {
	values := url.Values{}
	for name, at := range map[string]time.Time{"since": q.Since, "until": q.Until} {
		if !at.IsZero() {
			values.Set(name, at.UTC().Format(time.RFC3339Nano))
		}
	}
	if q.After != "" {
		values.Set("after", q.After)
	}
	if q.Limit != 0 {
		values.Set("limit", strconv.Itoa(q.Limit))
	}
	return values
}

// ArchiveHistory is the response to GET /v1/archive/history.
type ArchiveHistory struct {
	Key     string           `json:"key"`
	Changes []ArchivedChange `json:"changes"`        // the newest first
	Next    string           `json:"next,omitempty"` // as the parameter after, it gets the older changes; empty: there are none
	// Earliest is the first moment to which the key can return. It is zero while the key's slot is being uploaded for the first time.
	Earliest time.Time    `json:"earliest,omitzero"`
	Gaps     []ArchiveGap `json:"gaps,omitempty"`
	// Behind says why the latest changes may be missing. It is empty if the archive has all changes from before the request.
	Behind string   `json:"behind,omitempty"`
	Notes  []string `json:"notes,omitempty"` // what else limits the history
}

// RestoreMoment names a moment in the history of a key. Exactly one field is set.
type RestoreMoment struct {
	At     time.Time `json:"at,omitzero"`
	Before string    `json:"before,omitempty"` // just before the first write of the request with this id
	Change string    `json:"change,omitempty"` // just after the ArchivedChange with this id
	Undo   bool      `json:"undo,omitempty"`   // just before the key's last restore
}

// RestoreRequest is the body of POST /v1/archive/plans.
type RestoreRequest struct {
	RestoreMoment
	Keys    []string `json:"keys"`              // encoded as in Stead-Key; at most 250, with 32 KiB together
	As      string   `json:"as,omitempty"`      // another key that gets the state, without alarms; only with one key
	Replace bool     `json:"replace,omitempty"` // that key may have state, which is replaced
	Force   bool     `json:"force,omitempty"`   // the files may name the directory of another key than that one
}

// Validate returns a problem that names the invalid field.
func (r RestoreRequest) Validate() *Problem {
	moments, size := 0, 0
	for _, isSet := range []bool{!r.At.IsZero(), r.Before != "", r.Change != "", r.Undo} {
		if isSet {
			moments++
		}
	}
	for _, key := range r.Keys {
		if _, _, problem := (Restore{Key: key, As: r.As, Replace: r.Replace}).Keys(); problem != nil {
			return problem
		}
		size += len(key)
	}
	switch {
	case moments != 1:
		return NewProblem(CodeInvalid, "give exactly one of at, before, change and undo")
	case len(r.Before)+len(r.Change) > RestoreTextMax:
		return NewProblem(CodeInvalid, "the id of a request or change has at most %d bytes", RestoreTextMax)
	case len(r.Keys) == 0 || len(r.Keys) > RestoreKeysMax || size > RestoreKeyBytesMax:
		return NewProblem(CodeInvalid, "give 1 to %d keys, with at most %d bytes together", RestoreKeysMax, RestoreKeyBytesMax).InField("keys")
	case len(r.Keys) > 1 && (r.As != "" || r.Change != ""):
		return NewProblem(CodeInvalid, "as and change are for one key").InField("keys")
	}
	return nil
}

// RestorePlans is the response to POST /v1/archive/plans.
type RestorePlans struct {
	Plans []RestorePlan `json:"plans"` // in the order of the keys
}

// RestorePlan says what the restore of a key would do. It has either Restore or Problem.
type RestorePlan struct {
	Key     string   `json:"key"`
	Problem *Problem `json:"problem,omitempty"` // why the key cannot be restored
	Restore *Restore `json:"restore,omitempty"` // the body for POST /v1/archive/restore

	Last   *ArchivedChange `json:"last,omitempty"` // the last change that stays; nil: the archive has no earlier one
	Undone ChangeCount     `json:"undone"`         // the key's later changes; with as, the key keeps them
	Bytes  int64           `json:"bytes"`          // of the state, as the key's limit counts them
	Alarms int             `json:"alarms"`         // that the key gets, paused
	// Replaces says that the key which gets the state has some now.
	Replaces bool `json:"replaces"`
	// OtherLife says that the key was deleted since the moment, and that this state is of another key with its name.
	OtherLife bool `json:"other_life,omitempty"`
	// FromOtherLife says the same of a restore with as, which replaces nothing of the key. A note says it too.
	FromOtherLife bool `json:"from_other_life,omitempty"`
	// Irreversible says why the restore cannot be undone. It is empty if it can.
	Irreversible string   `json:"irreversible,omitempty"`
	Notes        []string `json:"notes,omitempty"` // what else the operator should know
}

// ChangeCount sums up changes of a key.
type ChangeCount struct {
	Changes  int      `json:"changes"`
	Requests []string `json:"requests,omitempty"`      // the ids of their first 10 requests
	More     bool     `json:"more_requests,omitempty"` // they have further requests
}

// Restore is the body of POST /v1/archive/restore. It comes from a RestorePlan, and takes effect once, however often it is sent.
type Restore struct {
	ID      string `json:"id"` // the request id of its changes
	Key     string `json:"key"`
	As      string `json:"as,omitempty"`
	Replace bool   `json:"replace,omitempty"`
	Point   string `json:"point"`             // the moment
	Deletes bool   `json:"deletes,omitempty"` // the key had no state then
	// Head is where the archive was at the time of the plan; empty: it lacked changes. Digest is of what the restore replaces, at that time.
	Head   string `json:"head,omitempty"`
	Digest string `json:"digest,omitempty"`
	Life   Life   `json:"life,omitempty"` // that it ends, if the plan has OtherLife; with replace, that of the other key
}

// Keys returns the key whose past is read and the key that gets it, or a problem that names the invalid field.
func (r Restore) Keys() (source, target []byte, problem *Problem) {
	source, problem = decodeKeyField("key", r.Key)
	switch {
	case problem != nil:
		return nil, nil, problem
	case r.As == "" && r.Replace:
		return nil, nil, NewProblem(CodeInvalid, "it needs as").InField("replace")
	case r.As == "":
		return source, source, nil
	}
	if target, problem = decodeKeyField("as", r.As); problem == nil && string(source) == string(target) {
		problem = NewProblem(CodeInvalid, "it must be another key").InField("as")
	}
	return source, target, problem
}

// Restored is the response to POST /v1/archive/restore.
type Restored struct {
	Key     string `json:"key"`
	As      string `json:"as,omitempty"`
	ID      string `json:"id"`                // a restore to before this request undoes it
	Deleted bool   `json:"deleted,omitempty"` // the key has no state now
	Bytes   int64  `json:"bytes"`             // of the state, as the key's limit counts them
	Alarms  int    `json:"alarms"`            // that the key has now, paused
	// Late is what was written between the plan and the restore, and was undone too. It may not count all; nil: nothing was written.
	Late   *ChangeCount `json:"late,omitempty"`
	Change ChangeID     `json:"change,omitempty"` // in the cluster's history
}
