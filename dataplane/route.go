package dataplane

import (
	"errors"
	"net/url"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/shardkey"
	"github.com/stead-io/stead/api/upstream"
)

// route finds key, slot and node by the current ring.
func (x *exchange) route() *api.Problem {
	x.ring = x.proxy.routes.Ring()
	if x.ring == nil {
		return noRing()
	}
	if x.hosts == nil {
		return noHosts()
	}
	if x.proxy.currentConfig().RefuseAlarms && isReserved(x.keyRequest.Target) {
		return api.NewProblem(api.CodeForbidden, "this proxy accepts no requests for alarms")
	}
	key, _, err := shardkey.Extract(x.ring.Rules, &x.keyRequest)
	if err == shardkey.ErrNoKey || err == shardkey.ErrNoAlarmsKey {
		switch noKey := x.ring.View.Settings.NoKey; {
		case noKey == api.NoKeyAny && err == shardkey.ErrNoKey:
			return x.routeAnywhere()
		case noKey == api.NoKeySticky:
			key, err = x.stickyKey(), nil
		}
	}
	if err != nil {
		var problem *api.Problem
		errors.As(err, &problem)
		return problem
	}
	slot, epoch, node, held := x.ring.View.Locate(key)
	if !held {
		return x.ring.Unassigned(slot)
	}
	x.routeHeaders, x.node = upstream.RouteHeaders{Key: key, Slot: slot, Epoch: epoch}, node
	if node.Status == ring.StatusDown {
		// Its circuit breaker is not needed: from the ring, the proxy knows that the node is down, and when it is up again.
		x.proxy.breakers.forget(upstream.Target{Node: node.ID, Address: node.Address})
		return x.ownerDown()
	}
	return nil
}

// isReserved reports whether a node may take the target for one below api.ReservedPrefix.
func isReserved(target []byte) bool {
	path, _, _ := strings.Cut(string(target), "?")
	decoded, err := url.PathUnescape(path)
	return err != nil || api.IsReservedPath(decoded)
}

// routeAnywhere chooses the next of the nodes that are up. To a node with state, a request without a key for a reserved path would look
// like one of an operator.
func (x *exchange) routeAnywhere() *api.Problem {
	if x.ring.View.Settings.State != api.StateNone && isReserved(x.keyRequest.Target) {
		return api.NewProblem(api.CodeForbidden, "paths below %s are for operators who connect to a node directly", api.ReservedPrefix)
	}
	up := x.ring.Up
	if len(up) == 0 {
		return api.NewProblem(api.CodeOwnerDown, "no node is up in ring %s", x.ring.Version()).WithNext(askDoctor)
	}
	x.routeHeaders = upstream.RouteHeaders{}
	x.node = up[x.proxy.nextNode.Add(1)%uint64(len(up))]
	return nil
}
