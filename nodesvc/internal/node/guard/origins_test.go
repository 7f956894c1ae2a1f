package guard

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

func TestOrigins(t *testing.T) {
	o, key := &Origins{IsArchived: func() bool { return true }}, []byte("acme")
	begin := func(method, id string) (ctx context.Context, end func()) {
		c := &Request{id: id, Route: Route{Key: key}}
		c.Appended.Store(true)
		ctx = context.WithValue(t.Context(), requestContextKey{}, c)
		endWrites := o.ShareWrites((&http.Request{Method: method}).WithContext(ctx))
		return ctx, func() { endWrites(); c.end() }
	}
	f := func(ctx context.Context, requests string, continues bool) {
		t.Helper()
		if got := o.Of(ctx, 0, key); strings.Join(got.Requests, " ") != requests || got.Continues != continues {
			t.Errorf("got %+v, want %q, continues %v", got, requests, continues)
		}
	}
	a, endA := begin(http.MethodPost, "a")
	f(a, "a", false)
	f(a, "a", true)
	b, endB := begin(http.MethodPost, "b")
	poll, endPoll := begin(http.MethodGet, "poll")
	f(b, "b a", false)
	f(t.Context(), "a b", false) // a round in the background
	f(poll, "a b", false)        // an earlier change may have its write
	f(a, "a b", false)
	endB()
	f(a, "a", false) // b has its response
	RequestOf(a).hasResponded.Store(true)
	f(a, "a", false)
	endA()
	endPoll()
	f(a, "", false)
	f(keyops.WithRequestID(a, "restore"), "restore", false)
	if !o.Of(keyops.AsDeletion(t.Context()), 0, key).Deletes || len(o.shardOf(0).keys) != 0 {
		t.Error("a deletion is not marked, or the key stays in the table")
	}
}

func TestClientCannotPassForAnExpiry(t *testing.T) {
	if got := idOfClient("stead:expiry"); got != "client:stead:expiry" {
		t.Errorf("the archive gets %q, and would hide the write", got)
	}
}
