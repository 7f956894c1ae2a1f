package liveness

import (
	"time"

	"github.com/stead-io/stead/api"
)

// ChangePace measures how many slots running changes move per second, over the last paceWindow.
type ChangePace struct {
	changes map[api.ChangeID][]slotPoint // ascending
}

// slotPoint is the number of slots that a change had yet to move at a time.
type slotPoint struct {
	at   time.Time
	left int
}

// Record records how many slots each running change has yet to move. It forgets all other changes.
func (p *ChangePace) Record(left map[api.ChangeID]int, now time.Time) {
	next := make(map[api.ChangeID][]slotPoint, len(left))
	for id, slots := range left {
		points := p.changes[id]
		if last := len(points) - 1; last < 0 || now.Sub(points[last].at) >= paceStep {
			points = append(points, slotPoint{now, slots})
		}
		for len(points) > 2 && now.Sub(points[1].at) >= paceWindow {
			points = points[1:]
		}
		next[id] = points
	}
	p.changes = next
}

// TimeLeft estimates how long a change still takes. known is false if it has not moved any slots lately.
func (p *ChangePace) TimeLeft(id api.ChangeID, left int, now time.Time) (estimate time.Duration, known bool) {
	points := p.changes[id]
	if len(points) == 0 {
		return 0, false
	}
	first := points[0]
	elapsed, moved := now.Sub(first.at), first.left-left
	if elapsed < paceStep || moved <= 0 {
		return 0, false
	}
	return time.Duration(float64(elapsed) * float64(left) / float64(moved)), true
}
