package forward

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// destination is the slot and the node to which a key leads. Requests and TCP connections differ only in how they find the key.
type destination struct {
	handler *Handler

	ring    *routing.Ring // by which the node was found; nil before that
	headers upstream.RouteHeaders
	cache   cacheRoute
	session sessionRoute
	node    ring.Node
	group   [api.GroupNameLengthMax]byte // holds headers.Key in a service with groups
}

// locate finds the slot and the node of a key in d.ring. With a nil key, any node will do. isSpreadable allows any copy of a hot key
// in a cluster of caches. A stateless service ignores the key.
func (d *destination) locate(key []byte, isSpreadable bool, now time.Time) *api.Problem {
	d.forgetSlot()
	if d.ring.View.Settings.IsStateless() {
		return d.chooseStateless(now)
	}
	isCache := d.ring.View.Settings.Cache
	if key == nil && isCache {
		return d.chooseCache(false, now)
	}
	if key == nil {
		return d.chooseAny()
	}
	slot, epoch, node, held := d.ring.View.Locate(key)
	if !held && !isCache {
		return d.ring.Unassigned(slot)
	}
	if groups := d.ring.View.Settings.Groups; groups != 0 {
		key = groups.AppendName(d.group[:0], int(slot))
	}
	d.headers = upstream.RouteHeaders{Key: key, Slot: slot, Epoch: epoch}
	if isCache {
		return d.chooseCache(isSpreadable, now)
	}
	d.node = node
	if node.Status == ring.StatusDown {
		return d.nodeIsDown()
	}
	return nil
}

// forgetSlot forgets how the last attempt was routed. The settings may have changed since.
func (d *destination) forgetSlot() { d.headers, d.cache.tier = upstream.RouteHeaders{}, nil }

// nodeIsDown refuses a request for a node that is down in the ring. Its circuit breaker is not needed, because the ring says when it is up again.
func (d *destination) nodeIsDown() *api.Problem {
	d.handler.Health.Breakers.Forget(placement.TargetOf(d.node))
	return d.ownerDown()
}

// chooseAny chooses the next of the nodes that are up.
func (d *destination) chooseAny() *api.Problem {
	up := d.ring.Up
	if len(up) == 0 {
		return d.noNodeUp()
	}
	d.node = up[d.handler.nextNode.Add(1)%uint64(len(up))]
	return nil
}

func (d *destination) noNodeUp() *api.Problem {
	return api.NewProblem(api.CodeOwnerDown, "no node is up in ring %s", d.ring.Version()).WithNext(askDoctor)
}

func (d *destination) placement(node upstream.Target) placement.Placement {
	return placement.Placement{
		Node: node, Keyed: d.headers.Key != nil, IsPinned: d.session.pinned != nil, Slot: d.headers.Slot, Epoch: d.headers.Epoch, Ring: d.ring.Version(),
	}
}

// recordResult records the outcome of an attempt for circuit breaker and node errors.
func (d *destination) recordResult(to upstream.Target, err error) {
	d.handler.Health.RecordResult(to, d.cache.tier != nil, err)
}
