package cuts

import (
	"slices"
	"time"
)

// repairTimeMin is the shortest time for which a mark outlasts the last accusation. A new leader needs it to get the evidence again.
const repairTimeMin = 5 * time.Second

// Due has the marks that are to begin and to end.
type Due[ID comparable] struct {
	CutOff      map[ID]string // with the reason
	Reconnected []ID
}

// standing is a process that may be marked.
type standing[ID comparable] struct {
	id             ID
	isUp, isMarked bool
}

// verdict is what the rule says, with the reasons.
type verdict[ID comparable] struct {
	accused   map[ID]string // by all links that fail now
	convicted map[ID]string // by those that have failed for BrokenAfter
}

// reason returns why a process is cut off, or "". Both results must agree: the links of an even split do not all fail in the same
// moment, and the first ones alone would convict a process.
func (v verdict[ID]) reason(id ID) string {
	if v.accused[id] == "" {
		return ""
	}
	return v.convicted[id]
}

// marks keeps a mark for a while after the repair, so that a cut that comes and goes moves nothing back and forth.
type marks[ID comparable] struct {
	clearSince map[ID]time.Time // since when each marked process has been up and not accused
}

// due compares the marks with a verdict. Marks that the verdict no longer supports end early if more than half would be marked.
func (m *marks[ID]) due(all []standing[ID], found verdict[ID], repairTime time.Duration, now time.Time) Due[ID] {
	due := Due[ID]{CutOff: make(map[ID]string)}
	up := slices.DeleteFunc(all, func(process standing[ID]) bool { return !process.isUp })
	clearSince := make(map[ID]time.Time)
	var lingering []ID
	room := len(up) / 2
	for _, process := range up {
		id := process.id
		reason := found.reason(id)
		since, isClear := m.clearSince[id]
		switch {
		case reason != "" && process.isMarked:
			room--
		case reason != "":
			room--
			due.CutOff[id] = reason
		case !process.isMarked:
		case found.accused[id] != "":
			lingering = slices.Insert(lingering, 0, id)
		case !isClear:
			clearSince[id] = now
			lingering = append(lingering, id)
		case now.Sub(since) < repairTime:
			clearSince[id] = since
			lingering = append(lingering, id)
		default:
			clearSince[id] = since // the command may fail
			due.Reconnected = append(due.Reconnected, id)
		}
	}
	m.clearSince = clearSince
	kept := min(len(lingering), max(room, 0))
	due.Reconnected = append(due.Reconnected, lingering[kept:]...)
	return due
}
