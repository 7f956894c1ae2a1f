package planner

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// steadyDelays, times Policy.Delay, is how long a node that was silent must be up before it gets its slots back.
const steadyDelays = 10

// SteadyAfter is how long a node that was silent or cut off must work before it gets its slots back.
func (p Policy) SteadyAfter() time.Duration { return steadyDelays * p.Delay }

// Steadiness measures for how long unsteady nodes have been up. Clocks differ between leaders, so each leader begins with the zero value.
type Steadiness struct {
	upSince map[upPeriod]time.Time
}

// upPeriod is a time in which a node is neither suspect nor down.
type upPeriod struct {
	node  api.NodeID
	since int64 // by the state's clock
}

// Due returns the unsteady nodes that have been up for long enough. The leader calls it after each change of a node's status.
func (s *Steadiness) Due(state *fsm.State, policy Policy, now time.Time) (steady []api.NodeID) {
	next := make(map[upPeriod]time.Time)
	for _, node := range state.Nodes.List() {
		if !node.Unsteady || node.Status != api.NodeUp {
			continue
		}
		period := upPeriod{node.Registration.ID, node.Since}
		since, isKnown := s.upSince[period]
		if !isKnown {
			since = now
		}
		next[period] = since
		if now.Sub(since) >= policy.SteadyAfter() {
			steady = append(steady, period.node)
		}
	}
	s.upSince = next
	return steady
}
