package nodesvc

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

// flush returns once all that a slot had applied at the call is uploaded, with that position. Errors are *api.Problem.
func (a *nodeArchive) flush(_ context.Context, _ api.Slot) (archive.Position, error) {
	return archive.Position{}, api.NewProblem(api.CodeUnsupported, "the node uploads nothing")
}

// liveImage returns a part of a key as it is now, between two of its changes, and the position in the slot's log. The empty key's State
// is the slot's snapshot if the service is archived as a whole. The error is fs.ErrNotExist, with a position, if the key lacks the part.
// The caller must not hold the key's lock, and closes the view.
func (a *nodeArchive) liveImage(_ context.Context, _ api.Slot, _ []byte, _ archive.Part) (View, archive.Position, error) {
	return nil, archive.Position{}, api.NewProblem(api.CodeUnsupported, "the node uploads nothing")
}

// renew has a slot that this node serves begin a new line. It does not wait.
func (a *nodeArchive) renew(_ api.Slot, _ string) {}

// withRequestID returns a context whose updates have this id in the archive.
func withRequestID(ctx context.Context, _ string) context.Context { return ctx }
