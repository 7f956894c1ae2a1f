package membership

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// A node reports the mark of its log with its registration and its beats. By that the control plane recognizes a data directory that
// has less than the node once had.

// markReport is what beats say about the mark.
type markReport struct {
	last    uint64      // in the previous beat
	isQuiet atomic.Bool // the mark did not grow between the last two beats
}

// mark returns the mark of the node's log, or nil if the node has no replicated log on disk.
func (m *Membership) mark() *slotlog.Mark {
	if opened := m.Slots.Replicated(); opened != nil && opened.State == api.StateManaged {
		return slotlog.MarkOf(opened.Log)
	}
	return nil
}

// next returns the mark for a beat.
func (r *markReport) next(mark *slotlog.Mark) uint64 {
	r.isQuiet.Store(mark.Value() == r.last)
	r.last = mark.Value()
	return r.last
}

// continueMark lets the mark grow, after the control plane has compared it. The first write after a pause is reported at once.
func (m *Membership) continueMark(registered api.RegisterResponse) error {
	mark := m.mark()
	if mark == nil {
		return nil
	}
	if mark.Value() < registered.Mark {
		m.Logger.Warn("the data directory is older than what this node has written: it gets its slots back from other replicas, see stead doctor",
			"mark", mark.Value(), "reported", registered.Mark)
	}
	return mark.Continue(registered.Mark, func() {
		if m.marks.isQuiet.Swap(false) {
			m.Wake()
		}
	})
}

// isOlderStart reports whether the first registration of this process was refused because its data directory is from before a start
// that has registered, and the cluster accepts such a directory.
func (m *Membership) isOlderStart(registration api.Registration, refusal error) bool {
	return m.Current.Load() == nil && registeredBoot(refusal) >= registration.Boot
}

func registeredBoot(refusal error) uint64 {
	if problem, ok := errors.AsType[*api.Problem](refusal); ok && problem.Code == api.CodeStaleBoot {
		return problem.Boot
	}
	return 0
}

// skipStarts counts the starts that the data directory does not know of. The node then registers with the lowest mark: it may have
// written records in them that it has not reported.
func (m *Membership) skipStarts(registration *api.Registration, refusal error) error {
	boot := registeredBoot(refusal) + 1
	m.Logger.Warn("the data directory is from before a later start of this node, see stead doctor", "start", registration.Boot, "registered", boot-1)
	if err := m.Dir.SetBoot(boot); err != nil {
		return fmt.Errorf("cannot count the start in data directory %s: %w", m.Dir.Path, err)
	}
	m.Registration.Boot = boot
	registration.Boot, registration.Mark = boot, slotlog.MarkFirst
	return nil
}
