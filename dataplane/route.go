package dataplane

import (
	"bytes"
	"errors"
	"net/url"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/routing"
	"github.com/stead-io/stead/internal/shardkey"
)

// route is where a request goes: its key, its slot and its node.
type route struct {
	handler *handler
	client  *clientRequest
	host    *listedHost

	ring       *routing.Ring    // by which the request was routed; nil before that
	keyRequest shardkey.Request // what the key is read from; the key is in headers
	keyInBody  bool             // the request can only be routed once its body has been read
	sticky     stickyKey        // for a client that sent no key
	headers    upstream.RouteHeaders
	cache      cacheRoute
	node       ring.Node // the request is routed to this node
}

// end clears the route for the next request.
func (r *route) end() {
	r.endAtCache()
	r.cache = cacheRoute{}
	r.keyRequest.Target, r.keyRequest.Headers, r.keyRequest.Body = nil, nil, nil
	r.ring, r.keyInBody, r.sticky.key = nil, false, nil
	r.headers, r.node = upstream.RouteHeaders{}, ring.Node{}
}

// find finds key, slot and node by the current ring.
func (r *route) find() *api.Problem {
	r.ring = r.handler.routes.Ring()
	if r.ring == nil {
		return noRing()
	}
	r.client.isRouted = true
	if r.host.table == nil {
		return noHosts()
	}
	if r.handler.settings.current().RefuseAlarms && isReserved(r.keyRequest.Target) {
		return api.NewProblem(api.CodeForbidden, "this proxy accepts no requests for alarms")
	}
	key, problem := r.findKey()
	if problem != nil {
		return problem
	}
	if key == nil {
		return r.chooseAny()
	}
	slot, epoch, node, held := r.ring.View.Locate(key)
	r.headers = upstream.RouteHeaders{Key: key, Slot: slot, Epoch: epoch}
	if r.ring.View.Settings.Cache {
		return r.chooseCache()
	}
	r.cache.tier = nil // the setting may have changed since the last attempt
	if !held {
		r.headers = upstream.RouteHeaders{}
		return r.ring.Unassigned(slot)
	}
	r.node = node
	if node.Status == ring.StatusDown {
		// Its circuit breaker is not needed: from the ring, the proxy knows that the node is down, and when it is up again.
		r.handler.health.breakers.forget(upstream.Target{Node: node.ID, Address: node.Address})
		return r.ownerDown()
	}
	return nil
}

// findKey returns the key of the request, or nil if any node may get it.
func (r *route) findKey() ([]byte, *api.Problem) {
	key, _, err := shardkey.Extract(r.ring.Rules, &r.keyRequest)
	if err == nil {
		return key, nil
	}
	noKey := r.ring.View.Settings.NoKey
	switch lacksKey := err == shardkey.ErrNoKey || err == shardkey.ErrNoAlarmsKey; {
	case lacksKey && noKey == api.NoKeySticky:
		return r.stickyKey(), nil
	case err != shardkey.ErrNoKey:
	case noKey == api.NoKeyAny, (r.isPreflight() || r.isPurge()) && !isReserved(r.keyRequest.Target):
		return nil, nil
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
	if !mayBeReserved || r.handler.settings.current().AllowAlarms || !isReserved(target) {
		return dst
	}
	return append(dst, api.HeaderVisitor+": 1\r\n"...)
}

// chooseAny chooses the next of the nodes that are up. To a node with state, a request without a key for a reserved path would look
// like one of an operator.
func (r *route) chooseAny() *api.Problem {
	if r.ring.View.Settings.State != api.StateNone && isReserved(r.keyRequest.Target) {
		return api.NewProblem(api.CodeForbidden, "paths below %s are for operators who connect to a node directly", api.ReservedPrefix)
	}
	r.headers, r.cache.tier = upstream.RouteHeaders{}, nil
	if r.ring.View.Settings.Cache {
		return r.chooseCache()
	}
	up := r.ring.Up
	if len(up) == 0 {
		return api.NewProblem(api.CodeOwnerDown, "no node is up in ring %s", r.ring.Version()).WithNext(askDoctor)
	}
	r.node = up[r.handler.nextNode.Add(1)%uint64(len(up))]
	return nil
}

// appendExtra appends the header lines that the proxy adds for this client: its sticky key, and where the request went if
// the client has requested that with Stead-Show.
func (r *route) appendExtra(dst []byte) []byte {
	dst = r.appendStickyCookie(dst)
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
