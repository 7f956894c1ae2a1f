package controlplane

import (
	"log/slog"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

const (
	slowWindow = time.Minute
	// slowCheckInterval is the time between two checks for slow nodes and proxies.
	slowCheckInterval = 10 * time.Second
)

// slowLog logs which nodes and proxies have become slower than the others.
type slowLog struct {
	logger  *slog.Logger
	checked time.Time
	seen    map[transport.Identity]time.Time // when each was last found to be slow
}

// checkSlow logs changes, if a check is due.
func (l *leader) checkSlow(now time.Time) {
	if now.Sub(l.slow.checked) < slowCheckInterval {
		return
	}
	l.slow.checked = now
	l.slow.record(l.traffic.sum(l.local.State(), slowWindow, now), now)
}

func (s *slowLog) record(traffic *api.Traffic, now time.Time) {
	for _, node := range traffic.Nodes {
		s.recordOne(transport.Identity{Role: transport.RoleNode, Name: string(node.ID)}, node.Slow, now)
	}
	for _, proxy := range traffic.Proxies {
		s.recordOne(transport.Identity{Role: transport.RoleProxy, Name: string(proxy.ID)}, proxy.Slow, now)
	}
	for who, last := range s.seen {
		if now.Sub(last) > slowWindow {
			delete(s.seen, who)
			s.logger.Info("no longer slower than the others", string(who.Role), who.Name)
		}
	}
}

func (s *slowLog) recordOne(who transport.Identity, slow string, now time.Time) {
	if slow == "" {
		return
	}
	if _, known := s.seen[who]; !known {
		s.logger.Warn("slower than the others", string(who.Role), who.Name, "reason", slow)
	}
	if s.seen == nil {
		s.seen = make(map[transport.Identity]time.Time)
	}
	s.seen[who] = now
}
