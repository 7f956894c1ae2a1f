package planner

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
)

// obstaclesMax is how many obstacles the refusal of a rollback names.
const obstaclesMax = 4

// obstacle is why slots cannot return to their primaries, and what removes it.
type obstacle struct{ reason, next string }

// checkReturns refuses a rollback unless each slot is on the first node of its row, or can return there.
func checkReturns(state *fsm.State, rows [][]api.NodeID, nodes []ring.Candidate, free []ring.Slot) *api.Problem {
	isCandidate, isFree := make(map[api.NodeID]bool), make([]bool, len(rows))
	for _, node := range nodes {
		isCandidate[node.ID] = true
	}
	for _, slot := range free {
		isFree[slot] = true
	}
	now, pinned, stuck := settled(state), pinnedSlots(state), make(map[obstacle]int)
	for number, row := range rows {
		slot := ring.Slot(number)
		holder := state.Nodes.At(now.Primary(slot))
		switch {
		case len(row) == 0:
			stuck[obstacle{"no node served them then", "choose a later point: stead ring history"}]++
		case holder.ID() == row[0] && !holder.Draining:
		case nodeObstacle(state, row[0], isCandidate) != obstacle{}:
			stuck[nodeObstacle(state, row[0], isCandidate)]++
		case pinned[slot] != "":
			stuck[obstacle{"keys are pinned to " + string(pinned[slot]), "unpin them: stead keys pin lists the pins"}]++
		case !isFree[slot]:
			stuck[obstacle{"they wait for nodes that are down", "start those nodes: stead doctor names them"}]++
		}
	}
	return refuseRollback(stuck, len(rows))
}

// nodeObstacle returns why a node cannot take slots back, or the zero value.
func nodeObstacle(state *fsm.State, id api.NodeID, isCandidate map[api.NodeID]bool) obstacle {
	name := string(id)
	switch node := state.Nodes.Get(id); {
	case node == nil:
		return obstacle{name + " was removed", "register " + name + " again"}
	case node.Draining:
		return obstacle{name + " is drained", "stead nodes undrain " + name}
	case node.Status == api.NodeDown:
		return obstacle{name + " is down", "start " + name}
	case node.Status == api.NodeSuspect && !state.HandsOver():
		return obstacle{name + " is suspect", "stead nodes wait " + name}
	case node.Away:
		return obstacle{name + " has yet to get its lent slots back", "stead nodes wait " + name}
	case !isCandidate[id]:
		return obstacle{name + " is cut off, or kept for pinned keys", "see stead nodes, and stead keys pin"}
	}
	return obstacle{}
}

// refuseRollback returns the problem for the numbers of slots by their obstacles, or nil.
func refuseRollback(stuck map[obstacle]int, slots int) *api.Problem {
	if len(stuck) == 0 {
		return nil
	}
	var reasons, steps []string
	total := 0
	for i, found := range slices.SortedFunc(maps.Keys(stuck), func(a, b obstacle) int { return cmp.Compare(a.reason, b.reason) }) {
		total += stuck[found]
		if i < obstaclesMax {
			reasons, steps = append(reasons, found.reason), append(steps, found.next)
		}
	}
	if more := len(stuck) - obstaclesMax; more > 0 {
		reasons = append(reasons, fmt.Sprintf("and %d more", more))
	}
	return api.NewProblem(api.CodeConflict, "%d of %d slots cannot return, so none has moved: %s", total, slots, strings.Join(reasons, ", ")).
		WithNext("%s; then roll back again", strings.Join(steps, "; "))
}
