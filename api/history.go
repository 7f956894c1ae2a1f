package api

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Kinds of changes that exist only to give a cause to moves of primaries. They never make a request with If-Match fail.
const (
	// ChangeKindHandover is for primaries that a node has handed over by itself, as before it stops.
	ChangeKindHandover = "handover"
	// ChangeKindRestart is for primaries that have left a node whose process has restarted before it counted as down.
	ChangeKindRestart = "restart"
	// ChangeKindFailover is for primaries that have left a node for another reason, such as damage.
	ChangeKindFailover = "failover"
)

// ChangeFilter selects changes in GET /v1/ring/changes. A change must match all fields that are set.
type ChangeFilter struct {
	// Kinds are those of which the change has one. A plan also has the kinds of its edits, such as drain.
	Kinds []string `json:"kind,omitempty"`
	// Node is the node that the change is about, one that a plan edits, or one that has got or lost slots by the change.
	Node NodeID `json:"node,omitempty"`
	// Actor is the actor who made or cancelled the change, or one of the names in it: "ann" matches "operator ann (deploy@ci)", and so does "deploy".
	Actor string `json:"actor,omitempty"`
	// Since and Until select the changes that began, ran or ended in that time.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// NoData leaves out what does not change the ring: sign-ups and other changes of keys, limits, hosts, tokens, releases, jobs and
	// the archive.
	NoData bool `json:"no_data,omitempty"`
	// People leaves out what Stead and its nodes have done by themselves.
	People bool `json:"people,omitempty"`
}

// Query returns the parameters that ask for the filter. They are empty if it selects all changes.
func (f ChangeFilter) Query() url.Values {
	query := url.Values{}
	set := func(name, value string, isSet bool) {
		if isSet {
			query.Set(name, value)
		}
	}
	set("kind", strings.Join(f.Kinds, ","), len(f.Kinds) > 0)
	set("node", string(f.Node), f.Node != "")
	set("actor", f.Actor, f.Actor != "")
	set("since", f.Since.UTC().Format(time.RFC3339Nano), !f.Since.IsZero())
	set("until", f.Until.UTC().Format(time.RFC3339Nano), !f.Until.IsZero())
	set("no_data", "true", f.NoData)
	set("people", "true", f.People)
	return query
}

// IsZero reports whether the filter selects all changes.
func (f ChangeFilter) IsZero() bool { return len(f.Query()) == 0 }

// Equal reports whether two filters are the same question.
func (f ChangeFilter) Equal(other ChangeFilter) bool {
	return f.Query().Encode() == other.Query().Encode()
}

// RingPoint names a ring of the past: a time in RFC 3339, a version such as "7" or "1-7", or a change such as "c12", which stands for
// the ring after that change.
type RingPoint string

// PointAt returns the point of a time.
func PointAt(at time.Time) RingPoint { return RingPoint(at.UTC().Format(time.RFC3339Nano)) }

// PointAfter returns the point of a change.
func PointAfter(id ChangeID) RingPoint { return RingPoint("c" + strconv.FormatUint(uint64(id), 10)) }

// Change returns the change that a point names, if it names one.
func (p RingPoint) Change() (id ChangeID, isChange bool) {
	number, hasPrefix := strings.CutPrefix(string(p), "c")
	parsed, err := strconv.ParseUint(number, 10, 53)
	return ChangeID(parsed), hasPrefix && err == nil
}

// RingPrimaries is the response to GET /v1/ring/primaries: which node served each slot at one point of the history.
type RingPrimaries struct {
	At RingPoint `json:"at,omitempty"` // repeats the question; empty for the present
	// Version is the ring's version at that point. For an old time it is the last version until then that has moved a primary or
	// changed a node.
	Version Version       `json:"version"`
	Nodes   []PrimaryNode `json:"nodes"` // by id
	// Primaries has, for each slot, the position of its primary in Nodes, or -1 if no node served the slot.
	Primaries []int `json:"primaries"`
	// Settings has the values that held then, by name, as stead cluster set takes them. It is left out if they are no longer known.
	Settings map[string]string `json:"settings,omitempty"`
}

// PrimaryNode is a node at one point of the history.
type PrimaryNode struct {
	ID NodeID `json:"id"`
	NodeShare
}

// LocationAt is what a Location of the past says in addition.
type LocationAt struct {
	At RingPoint `json:"at"` // repeats the question
	// PrimaryOnly says that the followers of that point are no longer known. The Location's epoch is 0 if it is no longer known.
	PrimaryOnly bool `json:"primary_only,omitempty"`
	// Since is the last move of the key up to that point. It is left out if the history has none.
	Since *KeyMove `json:"since,omitempty"`
	// Until is the next move of the key. It is left out if the key has not moved since.
	Until *KeyMove `json:"until,omitempty"`
	// Keys are the key rules that held then. They are left out if they are no longer known.
	Keys []string `json:"keys,omitempty"`
	// Gaps are between these two moves. The key may have been elsewhere then.
	Gaps []HistoryGap `json:"gaps,omitempty"`
	// Absence is set if the changes of data show that the key did not exist at that point. Only operators get it.
	Absence *KeyAbsence `json:"absence,omitempty"`
}

// KeyAbsence has the changes around a point at which a key did not exist. A request that creates a key leaves no change.
type KeyAbsence struct {
	Deleted time.Time `json:"deleted,omitzero"` // before the point
	Created time.Time `json:"created,omitzero"` // after the point
}

// KeyMove says that the slot of a key has got another primary.
type KeyMove struct {
	Time    time.Time `json:"time"`
	Version Version   `json:"version"`
	From    NodeID    `json:"from,omitempty"` // left out if no node served the slot before
	To      NodeID    `json:"to,omitempty"`   // left out if no node served the slot afterwards
	// Change has caused the move. It is left out if none is known, which happens only for moves that a release before f6cd4ee1 has made.
	Change ChangeID `json:"change,omitempty"`
	// Kind, Cause, Actor and Lossy are those of the change. They are left out if the change is no longer kept.
	Kind  string `json:"kind,omitempty"`
	Cause string `json:"cause,omitempty"`
	Actor string `json:"actor,omitempty"`
	Lossy bool   `json:"lossy,omitempty"`
}

// KeyMoveList is the response to GET /v1/ring/moves: the moves of a key's slot, the newest first.
type KeyMoveList struct {
	Key     string    `json:"key,omitempty"` // repeats the question, if the key is valid UTF-8
	KeyHex  string    `json:"key_hex"`
	Group   string    `json:"group,omitempty"` // as in a Location
	Slot    Slot      `json:"slot"`
	Primary NodeID    `json:"primary,omitempty"` // at present
	Moves   []KeyMove `json:"moves"`
	Next    uint64    `json:"next,omitempty"` // ?before= for the next page; 0 on the last page
	Hint    *KeyHint  `json:"hint,omitempty"` // as in a Location
	// Rules are the changes of the key rules, the newest first. Before such a change, the same request may have had another key.
	Rules []KeyRulesChange `json:"rules,omitempty"`
	HistoryReach
}

// KeyRulesChange says that the cluster has got other key rules.
type KeyRulesChange struct {
	Time    time.Time `json:"time"`
	Version Version   `json:"version"`
	Change  ChangeID  `json:"change,omitempty"`
	Before  []string  `json:"before"`
	After   []string  `json:"after"`
}

// HistoryReach says for which times the primaries are known.
type HistoryReach struct {
	Begins time.Time    `json:"begins"`         // the earliest time
	Gaps   []HistoryGap `json:"gaps,omitempty"` // later times that are not known, the oldest first
}

// HistoryGap is a time of which the history knows nothing: from the last entry of a snapshot to its restore in other members.
type HistoryGap struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Has reports whether the primaries of a time are known, unless that time is in the future.
func (r HistoryReach) Has(at time.Time) bool {
	return !at.Before(r.Begins) && !slices.ContainsFunc(r.Gaps, func(gap HistoryGap) bool { return gap.Has(at) })
}

// Has reports whether a time is in the gap.
func (g HistoryGap) Has(at time.Time) bool { return at.After(g.From) && at.Before(g.To) }

// Limits of GET /v1/ring/timeline.
const (
	TimelineTimes    = 240 // at which it looks at the ring
	TimelineNodesMax = 256
)

// RingTimeline is the response to GET /v1/ring/timeline: how many slots each node served at evenly spaced times.
type RingTimeline struct {
	// Since and Until repeat the question, and are left out if it had none.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// Times begin with Since or with the history, whichever is later, and end with Until or with the present.
	Times []time.Time `json:"times"`
	// Slots has, for each time, the number of slots of the ring. It is 0 in a gap.
	Slots []int `json:"slots"`
	// Nodes are those that served a slot at one of the times, by id. Of more than 256, those with the fewest slots are left out.
	Nodes []TimelineNode `json:"nodes"`
	// Unserved has, for each time, the number of slots without a primary, or whose primary was down. They count for no node.
	Unserved []int `json:"unserved"`
	HistoryReach
}

// TimelineNode is a node of a RingTimeline.
type TimelineNode struct {
	ID    NodeID `json:"id"`
	Slots []int  `json:"slots"` // for each time, the number of slots that it served
}
