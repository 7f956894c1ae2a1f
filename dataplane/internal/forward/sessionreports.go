package forward

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/routing"
)

// DescribeSessions adds to a beat what the drain of a node with sessions waits for: its tunnels, and the time since its last use. Of
// another service, it adds whether that needs the setting.
func (h *Handler) DescribeSessions(beat *api.ServiceBeat, current *routing.Ring, now time.Time) {
	if current.Sessions == nil {
		h.sessionsSince.Set(now)
		beat.Strays = h.strays.Report(now)
		return
	}
	if len(beat.InFlight) == 0 {
		return
	}
	h.tunnels.forEach(func(c *upgradedConn) {
		if _, isLeaving := beat.InFlight[c.Node.Node]; isLeaving {
			beat.InFlight[c.Node.Node]++
		}
	})
	beat.Quiet = make(map[api.NodeID]api.Duration, len(beat.InFlight))
	for id, open := range beat.InFlight {
		used := &h.Nodes.Of(id).Used
		if open > 0 {
			used.Set(now)
		}
		beat.Quiet[id] = api.Duration(max(0, min(used.Until(now), h.sessionsSince.Until(now))).Truncate(time.Millisecond))
	}
}

// watchIssuedIDs shows a response to the watch for services that need the setting sessions.
func (r *route) watchIssuedIDs(head *wire.Response) {
	view, watch := r.ring.View, &r.handler.strays
	hasOwnKey := r.headers.Key != nil && r.sticky.key == nil
	if hasOwnKey && watch.HasIssued() {
		watch.Count(view.Hash(r.headers.Key), r.node.ID, head.Status, r.client.started)
	}
	if hasOwnKey || view.Settings.State != api.StateNone || view.Settings.Cache || r.session.table != nil {
		return
	}
	for i := range r.ring.Rules {
		if rule := &r.ring.Rules[i]; rule.Source == api.KeyFromHeader {
			if id := otherField(&head.Head, rule.Name); len(id) > 0 {
				watch.Issue(view.Hash(id), r.node.ID, rule.Name)
			}
		}
	}
}
