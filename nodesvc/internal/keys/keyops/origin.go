package keyops

import (
	"context"

	"github.com/stead-io/stead/nodesvc/internal/replication"
)

type (
	requestIDKey struct{}
	deletionKey  struct{}
	erasureKey   struct{}
)

// ExpiryID stands in place of a request's id for the expiry of deleted files, which changes nothing that a key's program can see. So
// histories and restores do not count it as a write. Archives keep it: never change it.
const ExpiryID = "stead:expiry"

// WithRequestID returns a context whose updates have only these ids in the archive. They must have no writes of requests.
func WithRequestID(ctx context.Context, ids ...string) context.Context {
	return context.WithValue(ctx, requestIDKey{}, ids)
}

// AsDeletion returns a context whose updates delete their key.
func AsDeletion(ctx context.Context) context.Context {
	return context.WithValue(ctx, deletionKey{}, true)
}

// IsErasure reports whether Config.AroundKeyChange is called for an erasure.
func IsErasure(ctx context.Context) bool { return ctx.Value(erasureKey{}) == true }

// OriginOf returns what WithRequestID and AsDeletion have said about the updates of a context.
func OriginOf(ctx context.Context) (origin replication.Origin, hasIDs bool) {
	origin.Deletes = ctx.Value(deletionKey{}) != nil
	origin.Requests, hasIDs = ctx.Value(requestIDKey{}).([]string)
	return origin, hasIDs
}
