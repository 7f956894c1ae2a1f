package nodeslots

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
)

// Alarms returns the alarms of all slots, also before the node has registered, or why the node has none.
func (s *Slots) Alarms() (*keyalarms.Slots, *api.Problem) {
	opened, problem := s.Require()
	switch {
	case problem != nil || s.View() == nil:
		return nil, s.NotOpenYet()
	case opened.Alarms == nil:
		return nil, alarmsUnsupported(opened.State)
	default:
		return opened.Alarms, nil
	}
}

// UsableAlarms returns the alarms of all slots, or why the node accepts no alarms.
func (s *Slots) UsableAlarms(isRegistered bool) (*keyalarms.Slots, *api.Problem) {
	opened, problem := s.Require()
	switch {
	case problem != nil:
		return nil, problem
	case opened.Alarms == nil:
		return nil, alarmsUnsupported(opened.State)
	case !isRegistered:
		return nil, endpoint.NotRegistered()
	}
	return opened.Alarms, nil
}

func alarmsUnsupported(state api.State) *api.Problem {
	return api.NewProblem(api.CodeUnsupported, "alarms need a cluster whose slots move with their state, not state %s", state)
}
