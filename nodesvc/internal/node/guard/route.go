package guard

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Route is what the guard has found out about a request.
type Route struct {
	Key   []byte // the sharding key
	Hash  uint64 // of the key; its highest bits are the slot, unless the key is a group
	Slot  api.Slot
	Epoch api.Epoch // of the slot while this node serves the request
}

// RouteOf returns the route of a guarded request. ok is false if the request has no sharding key: a browser's preflight, a
// purge of caches, or any request in a cluster with no_key=any.
func RouteOf(ctx context.Context) (route Route, ok bool) {
	c := RequestOf(ctx)
	if c == nil || c.Route.Key == nil {
		return Route{}, false
	}
	return c.Route, true
}

// KeyOf returns the sharding key of a guarded request, or nil if it has none.
func KeyOf(ctx context.Context) []byte {
	route, _ := RouteOf(ctx)
	return route.Key
}

// SlotOf returns the slot of a guarded request. ok is false if the request has no sharding key.
func SlotOf(ctx context.Context) (slot api.Slot, ok bool) {
	route, ok := RouteOf(ctx)
	return route.Slot, ok
}

// readRoute reads the headers that a proxy has added. It hashes the key again instead of trusting the slot header.
// Key is nil if the request has none. It may be in keyBuffer.
func readRoute(r *http.Request, view *ring.View, keyBuffer []byte) (Route, *api.Problem) {
	header := r.Header
	keys := header[api.HeaderKey]
	switch {
	case len(keys) == 0 && mayLackKey(r, view.Settings):
		return Route{}, nil
	case len(keys) == 0:
		return Route{}, api.NewProblem(api.CodeNoKey, "the request has no %s header", api.HeaderKey).
			WithNext("send the request to a proxy, which adds it; the command stead proxies lists the proxies")
	case len(keys) > 1:
		return Route{}, badKey("%s appears %d times", api.HeaderKey, len(keys))
	}
	key, err := api.AppendDecodedKey(slices.Grow(keyBuffer, min(len(keys[0]), api.KeyLengthMax)), keys[0])
	if err != nil {
		return Route{}, badKey("%s: %v", api.HeaderKey, err)
	}
	route := Route{Key: key, Hash: view.Hash(key)}
	route.Slot = view.Table.Bits.SlotOf(route.Hash)
	if groups := view.Settings.Groups; groups != 0 {
		if !groups.Has(key) {
			return Route{}, badKey("the service has the setting groups, so %s must name the key's group, %s", api.HeaderKey, groups.Of(key)).
				WithNext("upgrade the proxy or the client library that has sent the request")
		}
		route.Slot = view.Slot(key)
	}
	slot, stamped, problem := readNumber(header, api.HeaderSlot)
	if problem != nil {
		return Route{}, problem
	}
	if stamped && slot != uint64(route.Slot) {
		return Route{}, badKey("%s says %d, but the key hashes to slot %d", api.HeaderSlot, slot, route.Slot)
	}
	epoch, _, problem := readNumber(header, api.HeaderEpoch)
	route.Epoch = api.Epoch(epoch)
	return route, problem
}

// mayLackKey reports whether proxies pass a request on although it has no key.
func mayLackKey(r *http.Request, settings api.Settings) bool {
	isPreflight := api.IsPreflight(r.Method, func(name string) bool { return r.Header[name] != nil }) && settings.PassesPreflights()
	isPurge := settings.Cache && api.IsPurge(r.Method)
	return settings.ForKeyless() == api.NoKeyAny || settings.HasSessions() || isPreflight || isPurge
}

func readNumber(header http.Header, name string) (number uint64, stamped bool, problem *api.Problem) {
	values := header[name]
	if len(values) == 0 {
		return 0, false, nil
	}
	number, err := strconv.ParseUint(values[0], 10, 53)
	if err != nil || len(values) > 1 {
		return 0, true, badKey("%s must be a single number", name)
	}
	return number, true, nil
}

func badKey(format string, args ...any) *api.Problem {
	return api.NewProblem(api.CodeBadKey, format, args...)
}
