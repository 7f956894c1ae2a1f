package memorystate

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// settleHead stores the change that came with a response, and returns once everything that the header depends on is replicated.
func (v *visit) settleHead(change []byte) error {
	s, e, a := v.states, v.entry, v.response
	from, err := position{version: v.sent.version}, a.err
	if err == nil && a.position != "" {
		from, err = parsePosition(a.position)
	}
	if err == nil {
		err = a.check(change)
	}
	if err != nil {
		return s.undo(e, v.sent.version, err)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(v.held), storeTimeout)
	defer cancel()
	if a.hasChange {
		overtaken := func(stored uint64) bool { return stored != v.sent.stored }
		return s.store(ctx, e, proposal{from, change, a.isRecord, overtaken})
	}
	if err := v.awaitSeen(ctx, from); err != nil {
		return err
	}
	if e.counts().stored != v.sent.stored {
		return nil // the replicas have confirmed since the request began that this node serves the slot, when they stored a state
	}
	return untilServed(func() error { return s.Node.Read(ctx, e.key, func() error { return nil }) })
}

// awaitSeen waits until what a response without a change may have seen is replicated. A service that counts its changes says what that
// is. Otherwise it is every change in progress.
func (v *visit) awaitSeen(ctx context.Context, seen position) error {
	if !seen.counted {
		if err := v.entry.awaitRunning(ctx, v.isPoll.Load()); err != nil {
			return err
		}
	}
	if v.response.position != "" {
		return v.states.awaitChange(ctx, v.entry, seen)
	}
	if v.entry.counts().undone != v.sent.undone {
		return errOutdated
	}
	return nil
}

// settleStream waits until what a later part of a response, or a message on a socket, may have seen is replicated.
func (v *visit) settleStream() error {
	if err := v.entry.awaitRunning(v.request.HTTP.Context(), true); err != nil {
		return err
	}
	if v.entry.counts().undone != v.sent.undone {
		return errOutdated
	}
	return nil
}

// problem returns the error for the client.
func (v *visit) problem(err error) error {
	var unusable unusableError
	switch code := api.CodeOf(err); {
	case errors.Is(err, errOutdated), errors.Is(err, errNotStored): // other requests were undone
		return gate.Repeatable{Problem: api.NewProblem(api.CodeWriteUndone, "%v", err)}
	case !v.request.IsSafe() && (code == api.CodeNotOwner || code == api.CodeSlotMoving):
		return api.NewProblem(api.CodeWriteUndone, "%v", err)
	case errors.Is(err, errIncomplete):
		return api.NewProblem(api.CodeOwnerFailed, "%v; what the request has changed was undone", err)
	case errors.As(err, &unusable):
		return api.NewProblem(api.CodeStateUnusable, "%v; what the request has changed was undone", err)
	default:
		return err
	}
}

// keylessVisit is a request without a key. It implements gate.Visit, and refuses a response with a state: nothing could store it.
type keylessVisit struct{ hasChange bool }

func (v *keylessVisit) Head(_ int, header http.Header) int {
	v.hasChange = announcementIn(header).changes()
	return 0
}

func (v *keylessVisit) Settle([]byte) error {
	if v.hasChange {
		return api.NewProblem(api.CodeStateUnusable, "the service returned a state for a request without a sharding key; it is not replicated")
	}
	return nil
}

func (*keylessVisit) Enter(context.Context) error { return nil }
func (*keylessVisit) Replicated() bool            { return false }
func (*keylessVisit) Undone() <-chan struct{}     { return nil }
func (*keylessVisit) LastWrite() time.Time        { return time.Time{} }
func (*keylessVisit) Leave(gate.Outcome)          {}
