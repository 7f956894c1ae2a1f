// Package keylist has what members and nodes need to list keys together: their messages, the orders of keys, and the selection of the first
// keys in an order. It does no I/O.
package keylist

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// What follows api.NodeKeysPath in the requests of members.
const (
	ListName  = "list"  // POST with a Query; the response is a Result
	ShowName  = "show"  // GET with a key; the response is an api.KeyDetail with what every node knows
	FilesName = "files" // GET with a key; the response is an api.KeyDetail with what only sidecars know
	LogsName  = "logs"  // GET with a key, after, since and limit; the response is an api.KeyLog
	UsageName = "usage" // POST with a UsageQuery; the response is a UsageResult

	ConditionsName = "conditions" // POST with an api.KeyConditionQuery; the response is api.KeyConditions of the keys that the node serves
)

// UsageQuery asks a node for the usage in some slots, from one day to another.
type UsageQuery struct {
	Slots []api.Slot `json:"slots"`
	Key   []byte     `json:"key,omitempty"` // nil: all keys
	From  time.Time  `json:"from"`
	To    time.Time  `json:"to"`
	Now   time.Time  `json:"now"` // by the member's clock
}

// UsageResult has each api.KeyUsage of the slots that the node serves.
type UsageResult map[api.Slot][]json.RawMessage

// Query asks a node for the first keys of some slots.
type Query struct {
	Slots  []api.Slot   `json:"slots"`
	Prefix []byte       `json:"prefix,omitempty"`
	Order  api.KeyOrder `json:"order"`
	After  *Position    `json:"after,omitempty"`
	Limit  int          `json:"limit"`
}

// Result is the response to a Query. Each slot of the query is either among Slots or among Missing.
type Result struct {
	Keys    []Entry            `json:"keys"`
	Total   api.KeyTotal       `json:"total"` // of the keys with the prefix, whatever their position
	Slots   []api.Slot         `json:"slots"` // that Keys and Total cover, each as a whole
	Missing []api.MissingSlots `json:"missing,omitempty"`
}

// Entry is an api.KeySummary with the bytes of its key.
type Entry struct {
	Key      []byte     `json:"k"`
	Bytes    int64      `json:"b,omitempty"`
	Written  int64      `json:"w,omitempty"` // milliseconds since 1970; 0: not known
	Requests int64      `json:"r,omitempty"`
	Slot     api.Slot   `json:"s"`
	Node     api.NodeID `json:"-"`
}

// EntryOf is the reverse of Entry.Summary.
func EntryOf(s api.KeySummary) (Entry, error) {
	key, err := api.DecodeKey(s.Key)
	return Entry{Key: key, Bytes: s.Bytes, Written: Milliseconds(s.Written), Requests: s.Requests, Slot: s.Slot, Node: s.Node}, err
}

// Milliseconds returns a time as Entry.Written has it.
func Milliseconds(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

// Summary returns the entry as users get it.
func (e Entry) Summary() api.KeySummary {
	s := api.KeySummary{Key: api.EncodeKey(e.Key), Bytes: e.Bytes, Requests: e.Requests, Slot: e.Slot, Node: e.Node}
	if e.Written != 0 {
		s.Written = time.UnixMilli(e.Written).UTC()
	}
	return s
}

// Position is a place in an order. Lower ranks come first, and among equal ranks lower keys.
type Position struct {
	Rank int64  `json:"rank"`
	Key  []byte `json:"key"`
}

// Position returns the entry's place in an order.
func (e Entry) Position(order api.KeyOrder) Position {
	switch order {
	case api.KeysByBytes:
		return Position{-e.Bytes, e.Key}
	case api.KeysByRequests:
		return Position{-e.Requests, e.Key}
	case api.KeysByWritten:
		return Position{-e.Written, e.Key}
	case api.KeysBySlot:
		return Position{int64(e.Slot), e.Key}
	default:
		return Position{0, e.Key}
	}
}

func (p Position) compare(other Position) int {
	if p.Rank != other.Rank {
		return cmp.Compare(p.Rank, other.Rank)
	}
	return bytes.Compare(p.Key, other.Key)
}

// Cursor says where the next page of keys begins.
type Cursor struct {
	Order api.KeyOrder `json:"order"`
	Position
	// HasWaited says that an earlier page has waited for a slot without success. Later pages do not wait again.
	HasWaited bool `json:"waited,omitempty"`
}

// String returns the cursor as api.KeyPage.Next has it.
func (c Cursor) String() string {
	raw, _ := json.Marshal(c) // its types cannot fail
	return base64.RawURLEncoding.EncodeToString(raw)
}

// ParseCursor is the reverse of Cursor.String.
func ParseCursor(text string) (c Cursor, ok bool) {
	raw, err := base64.RawURLEncoding.DecodeString(text)
	ok = err == nil && json.Unmarshal(raw, &c) == nil
	return c, ok && len(c.Key) > 0 && len(c.Key) <= api.KeyLengthMax
}

// First keeps the first entries of an order. It holds at most twice as many as its limit.
type First struct {
	order   api.KeyOrder
	after   *Position // nil: from the beginning
	limit   int
	entries []Entry
	last    *Position // of the last entry that can still be among the first; nil: any can
}

// NewFirst returns a First for at most limit entries that follow a position, which may be nil.
func NewFirst(order api.KeyOrder, after *Position, limit int) *First {
	return &First{order: order, after: after, limit: limit}
}

// Add offers an entry. If it is kept, its key is copied.
func (f *First) Add(e Entry) {
	at := e.Position(f.order)
	if f.last != nil && at.compare(*f.last) > 0 || f.after != nil && at.compare(*f.after) <= 0 {
		return
	}
	e.Key = bytes.Clone(e.Key)
	if f.entries = append(f.entries, e); len(f.entries)/2 >= f.limit {
		last := f.Entries()[f.limit-1].Position(f.order)
		f.last = &last
	}
}

// Len returns how many entries Entries would return.
func (f *First) Len() int { return min(len(f.entries), f.limit) }

// Entries returns the first entries in their order. They are valid until the next call of Add.
func (f *First) Entries() []Entry {
	slices.SortFunc(f.entries, func(a, b Entry) int { return a.Position(f.order).compare(b.Position(f.order)) })
	f.entries = f.entries[:f.Len()]
	return f.entries
}

// AddMissing adds slots to those that are missing for the same reason.
func AddMissing(list []api.MissingSlots, more api.MissingSlots) []api.MissingSlots {
	i := slices.IndexFunc(list, func(m api.MissingSlots) bool { return m.Node == more.Node && m.Reason == more.Reason })
	if i < 0 {
		return append(list, more)
	}
	list[i].Slots = append(list[i].Slots, more.Slots...)
	return list
}
