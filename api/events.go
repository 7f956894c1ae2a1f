package api

import (
	"fmt"
	"strconv"
	"strings"
)

// TypeEvents is the media type of GET /v1/events (server-sent events).
const TypeEvents = "text/event-stream"

// HeaderSignature is the header with which the control plane signs webhook requests: "t=<unix seconds>,v1=<hex>". v1 is
// the HMAC-SHA256 of "<t>.<body>" with the webhook key.
const HeaderSignature = "Stead-Signature"

// EventKind is the kind of an event.
type EventKind string

const (
	// EventChange reports that a change of the ring was recorded or updated.
	EventChange EventKind = "change"
	// EventReset reports a gap: the control plane no longer has some of the requested events. An event for each change
	// that it still has follows.
	EventReset EventKind = "reset"
)

// Event reports something about a change of the ring, in the event stream and in webhook requests.
type Event struct {
	ID      EventID   `json:"id"`
	Kind    EventKind `json:"event"`
	Cluster ClusterID `json:"cluster"`
	Service string    `json:"service,omitempty"` // if the cluster has several
	Change  *Change   `json:"change,omitempty"`  // its current state, without Want; nil for EventReset
	Oldest  ChangeID  `json:"oldest,omitempty"`  // for EventReset: the oldest change that is still available
}

// EventID identifies an event. The order of events is the same on all members: by generation, log index and change.
// As text an id is "1-57-12". An id without a change, "1-57", is a position: after all events of that log entry.
type EventID struct {
	Generation uint64
	Index      uint64 // of the log entry that caused the event
	Change     ChangeID
}

// Precedes reports whether event comes after id in the same generation. For ids of different generations it is false.
func (id EventID) Precedes(event EventID) bool {
	if event.Generation != id.Generation || event.Index != id.Index {
		return event.Generation == id.Generation && event.Index > id.Index
	}
	return id.Change != 0 && event.Change > id.Change
}

// String returns "<generation>-<index>-<change>", or "<generation>-<index>" without a change.
func (id EventID) String() string {
	if id.Change == 0 {
		return fmt.Sprintf("%d-%d", id.Generation, id.Index)
	}
	return fmt.Sprintf("%d-%d-%d", id.Generation, id.Index, id.Change)
}

// ParseEventID parses the form that String returns.
func ParseEventID(text string) (id EventID, err error) {
	parts := strings.Split(text, "-")
	numbers := make([]uint64, 3)
	if len(parts) != 2 && len(parts) != 3 {
		return EventID{}, fmt.Errorf("event id %q is not <generation>-<index>-<change>", Truncate(text))
	}
	for i, part := range parts {
		if numbers[i], err = strconv.ParseUint(part, 10, 53); err != nil || part != strconv.FormatUint(numbers[i], 10) {
			return EventID{}, fmt.Errorf("event id %q is not <generation>-<index>-<change>", Truncate(text))
		}
	}
	if len(parts) == 3 && numbers[2] == 0 {
		return EventID{}, fmt.Errorf("event id %q names change 0", Truncate(text))
	}
	return EventID{Generation: numbers[0], Index: numbers[1], Change: ChangeID(numbers[2])}, nil
}

// MarshalText implements encoding.TextMarshaler.
func (id EventID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *EventID) UnmarshalText(text []byte) (err error) {
	*id, err = ParseEventID(string(text))
	return err
}
