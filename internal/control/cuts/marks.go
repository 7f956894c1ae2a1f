package cuts

import (
	"cmp"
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
	clearSince map[ID]time.Time // since when each marked process has not been accused
}

// skip leaves out a time in which the leader has not run, and so could get no accusation.
func (m *marks[ID]) skip(pause time.Duration) {
	for id, since := range m.clearSince {
		m.clearSince[id] = since.Add(pause)
	}
}

// due compares the marks with a verdict. Marks that the verdict no longer supports end early if more than half of the processes that are
// up would be marked. A process that has ended is not accused, so its mark ends too.
func (m *marks[ID]) due(all []standing[ID], found verdict[ID], repairTime time.Duration, now time.Time) Due[ID] {
	due := Due[ID]{CutOff: make(map[ID]string)}
	clearSince := make(map[ID]time.Time)
	var lingering []ID
	up, convicted := 0, 0
	for _, process := range all {
		id := process.id
		if process.isUp {
			up++
		}
		reason := found.reason(id)
		switch {
		case process.isUp && reason != "":
			convicted++
			if !process.isMarked {
				due.CutOff[id] = reason
			}
		case !process.isMarked:
		case process.isUp && found.accused[id] != "":
			lingering = slices.Insert(lingering, 0, id)
		default:
			clearSince[id] = cmp.Or(m.clearSince[id], now) // kept also when the mark is to end, because the command may fail
			if now.Sub(clearSince[id]) >= repairTime {
				due.Reconnected = append(due.Reconnected, id)
			} else if process.isUp {
				lingering = append(lingering, id)
			}
		}
	}
	m.clearSince = clearSince
	kept := min(len(lingering), max(up/2-convicted, 0))
	due.Reconnected = append(due.Reconnected, lingering[kept:]...)
	return due
}
