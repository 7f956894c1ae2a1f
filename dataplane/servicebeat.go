package dataplane

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/routing"
)

// report returns what a beat says about the services.
func (l *lineup) report(now time.Time) (beat api.ProxyBeat) {
	beat = api.ProxyBeat{Routes: l.list.Digest}.With(l.all[0].describe(now))
	beat.Services = make(map[string]api.ServiceBeat, len(l.all)-1)
	for _, s := range l.all[1:] {
		beat.Services[s.added.Name] = s.describe(now)
	}
	if l.cluster() == "" { // the proxy routes nothing yet
		beat.Version = api.Version{}
	}
	return beat
}

// hear passes on the response to a beat that began at some time.
func (l *lineup) hear(response api.ProxyBeatResponse, sent api.ProxyBeat, began time.Time) {
	l.all[0].hear(response, sent.Version, began)
	for _, s := range l.all[1:] {
		if orders, isTaken := response.Services[s.added.Name]; isTaken {
			s.control.ExpectRing(orders.Version)
			s.hear(api.ProxyBeatResponse{Version: orders.Version, Domains: orders.Domains, Check: orders.Check}, sent.Services[s.added.Name].Version, began)
		}
	}
}

// describe returns what a beat says about the service.
func (s *service) describe(now time.Time) api.ServiceBeat {
	beat := api.ServiceBeat{
		Cluster:  s.added.Cluster,
		Nack:     s.routes.Nack(),
		Domains:  s.hosts.Report(),
		Troubles: s.health.Report(now),
		Traffic:  s.traffic.Next(now),
		Checks:   s.links.Report(),
	}
	if ring := s.routes.Ring(); ring != nil && s.hosts.Table() != nil {
		beat.Version, beat.InFlight = ring.Version(), s.inFlightAtLeaving(ring)
		s.handler.DescribeSessions(&beat, ring, now)
	}
	return beat
}

// inFlightAtLeaving returns api.ProxyBeat.InFlight. A request that is not counted yet goes by this ring or a newer one. Nodes of other modes
// finish their requests before they hand a slot over.
func (s *service) inFlightAtLeaving(current *routing.Ring) (requests map[api.NodeID]int64) {
	if current.View.Settings.State != api.StateNone {
		return nil
	}
	requests = make(map[api.NodeID]int64)
	for _, isBusy := range []bool{true, false} {
		for _, node := range current.View.Table.Nodes {
			isLeaving := node.ID != "" && (node.Status == ring.StatusDraining || node.Status == ring.StatusDown)
			if !isLeaving || len(requests) == api.LinksMax {
				continue
			}
			if count := s.nodes.Of(node.ID).InFlight.Load(); count > 0 || !isBusy {
				requests[node.ID] = count
			}
		}
	}
	return requests
}

// hear takes the response to a beat that began at some time, and had the version of a ring.
func (s *service) hear(response api.ProxyBeatResponse, sent api.Version, began time.Time) {
	s.traffic.Received()
	s.hosts.Hear(response.Domains)
	s.links.Hear(response, time.Now())
	if response.Version == sent {
		s.leader.ConfirmRing(began)
	}
}
