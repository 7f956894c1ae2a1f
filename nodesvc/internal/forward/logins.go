package forward

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// callerConn is a connection to the sidecar. A login with NTLM or Negotiate belongs to it, as it would without the sidecar: a proxy
// gives each client that logs in a connection of its own.
type callerConn struct {
	owner atomic.Pointer[upstream.Owner] // nil before the first credentials
}

type callerConnKey struct{}

// TrackLogins lets ownerOf find the connections of a server.
func TrackLogins(server *http.Server) {
	var conns sync.Map // *callerConn by net.Conn
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		caller := new(callerConn)
		conns.Store(conn, caller)
		return context.WithValue(ctx, callerConnKey{}, caller)
	}
	server.ConnState = func(conn net.Conn, state http.ConnState) {
		if state != http.StateClosed && state != http.StateHijacked { // stead-mux hijacks it, to carry many clients
			return
		}
		if caller, found := conns.LoadAndDelete(conn); found {
			caller.(*callerConn).end()
		}
	}
}

// end closes the connections to the service that belong to this one. No later request gets any.
func (c *callerConn) end() {
	if owner := c.owner.Swap(upstream.UnknownOwner); owner != nil {
		owner.Close()
	}
}

// ownerOf returns the owner of the connection to the service that a request may use, or nil if it can share one. Credentials that arrive
// over stead-mux or with a direct transfer count for their own request only.
func ownerOf(r *http.Request) *upstream.Owner {
	var owner *upstream.Owner
	caller, isTracked := r.Context().Value(callerConnKey{}).(*callerConn)
	if isTracked {
		owner = caller.owner.Load()
	}
	switch {
	case owner != nil && owner != upstream.UnknownOwner:
		return owner
	case !hasLogin(r.Header):
		return nil
	case !isTracked:
		return upstream.UnknownOwner
	}
	caller.owner.CompareAndSwap(nil, upstream.NewOwner())
	return caller.owner.Load()
}

// hasLogin is upstream.HasLogin for a header that a server has parsed, without a loop over all fields. The service never gets
// Proxy-Authorization.
func hasLogin(header http.Header) bool {
	return slices.ContainsFunc(header["Authorization"], wire.HasLoginScheme)
}
