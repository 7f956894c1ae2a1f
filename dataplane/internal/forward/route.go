package forward

import (
	"bytes"
	"errors"
	"net/url"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/shardkey"
)

// route is where a request goes: its key, its slot and its node.
type route struct {
	destination
	client *clientRequest
	host   *listedHost

	keyRequest shardkey.Request // what the key is read from; the key is in headers
	keyInBody  bool             // the request can only be routed once its body has been read
	sticky     stickyKey        // for a client that sent no key
	freshKey   []byte           // of no-key=new; a request that is routed again keeps it
}

// end clears the route for the next request.
func (r *route) end() {
	r.endAtCache()
	r.destination = destination{handler: r.handler}
	r.keyRequest.Target, r.keyRequest.Headers, r.keyRequest.Body = nil, nil, nil
	r.keyRequest.IsCut, r.keyInBody, r.sticky.key, r.freshKey = false, false, nil, nil
}

// find finds key, slot and node by the current ring.
func (r *route) find() *api.Problem {
	ring, problem := r.client.to.ring()
	if problem != nil {
		return problem
	}
	r.ring, r.client.isRouted = ring, true
	if r.host.table == nil {
		return noHosts()
	}
	if r.handler.limits.Load().RefuseAlarms && isReserved(r.keyRequest.Target) {
		return api.NewProblem(api.CodeForbidden, "this proxy accepts no requests for alarms")
	}
	r.session.table, r.session.pinned = ring.Sessions, nil
	if ring.Sessions != nil {
		return r.findSession()
	}
	key, problem := r.findKey()
	if problem != nil {
		return problem
	}
	settings := &r.ring.View.Settings
	// To a node with state, a request without a key for a reserved path would look like one of an operator.
	if key == nil && settings.State != api.StateNone && isReserved(r.keyRequest.Target) {
		return api.NewProblem(api.CodeForbidden, "paths below %s are for operators who connect to a node directly", api.ReservedPrefix)
	}
	r.cache.needsOwn = r.cache.needsOwn || settings.Cache && key != nil && r.isStoring()
	return r.locate(key, settings.Cache && r.isSpreadable(), r.client.started)
}

// findKey returns the key of the request, or nil if any node may get it.
func (r *route) findKey() ([]byte, *api.Problem) {
	if r.ring.View.Settings.IsStateless() {
		return nil, nil
	}
	key, _, err := shardkey.Extract(r.ring.Rules, &r.keyRequest)
	if err == nil {
		return key, nil
	}
	noKey := r.ring.View.Settings.ForKeyless()
	switch lacksKey := err == shardkey.ErrNoKey || err == shardkey.ErrNoAlarmsKey; {
	case lacksKey && noKey == api.NoKeySticky:
		return r.stickyKey(), nil
	case err != shardkey.ErrNoKey:
	case noKey == api.NoKeyAny, (r.isPreflight() || r.isPurge()) && !isReserved(r.keyRequest.Target):
		return nil, nil
	case noKey == api.NoKeyNew:
		if r.freshKey == nil {
			r.freshKey = r.ring.FreshKey()
		}
		return r.freshKey, nil
	}
	var problem *api.Problem
	errors.As(err, &problem)
	return nil, problem
}

// isPreflight reports whether a browser asks if a page may send a request, and cannot put the key into the question.
func (r *route) isPreflight() bool {
	hasHeader := func(name string) bool { return otherField(&r.client.head.Head, name) != nil }
	return r.client.head.Length == 0 && api.IsPreflight(string(r.client.head.Method), hasHeader) && r.ring.View.Settings.PassesPreflights()
}

// isReserved reports whether a node may take the target for one below api.ReservedPrefix.
func isReserved(target []byte) bool {
	path, _, _ := strings.Cut(string(target), "?")
	decoded, err := url.PathUnescape(path)
	return err != nil || api.IsReservedPath(decoded)
}

// appendVisitor appends the header line with which a node refuses a request for the alarms of a service.
func (r *route) appendVisitor(dst []byte) []byte {
	target := r.keyRequest.Target
	mayBeReserved := bytes.Contains(target, []byte("/.")) || bytes.IndexByte(target, '%') >= 0 // most need no decoding
	if !mayBeReserved || r.handler.limits.Load().AllowAlarms || !isReserved(target) {
		return dst
	}
	return append(dst, api.HeaderVisitor+": 1\r\n"...)
}

// appendExtra appends the header lines that the proxy adds for this client: its cookie, and where the request went if
// the client has requested that with Stead-Show.
func (r *route) appendExtra(dst []byte) []byte {
	dst = r.appendSessionCookie(r.appendStickyCookie(dst))
	if string(steadField(&r.client.head.Head, api.HeaderShow)) != "node" {
		return dst
	}
	dst = append(append(append(dst, api.HeaderNode+": "...), r.node.ID...), "\r\n"...)
	if r.headers.Key != nil {
		dst = append(strconv.AppendUint(append(dst, api.HeaderSlot+": "...), uint64(r.headers.Slot), 10), "\r\n"...)
		dst = append(strconv.AppendUint(append(dst, api.HeaderEpoch+": "...), uint64(r.headers.Epoch), 10), "\r\n"...)
	}
	return dst
}

// overH2C reports whether the node speaks HTTP/2. Upgrades are not possible there, so that the client's offers are ignored.
func (r *route) overH2C() bool {
	_, h2c := api.SplitH2C(r.node.Address)
	return h2c
}

// isMisdirected reports whether the node refused the request because it does not hold the slot. A 421 without an epoch is
// the service's own response.
func (r *route) isMisdirected(head *wire.Response) bool {
	return head.Status == 421 && r.headers.Key != nil && steadField(&head.Head, api.HeaderEpoch) != nil
}
