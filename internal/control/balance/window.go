package balance

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// windowReports is how many reports of each node count.
	windowReports = 9
	// WindowLength is the time that they cover.
	WindowLength = windowReports * api.LoadInterval
	// silenceMax is how long the reports of a node count after its last one.
	silenceMax = 3 * api.LoadInterval
	// slowFactor is how many times the usual time a request may take, and still count as one.
	slowFactor = 3
	// usualSlotsMin is how many slots of a node must have requests to tell its usual time.
	usualSlotsMin = 8
)

// Loads is what the nodes have reported lately. It is never changed.
type Loads struct {
	Slots []SlotLoad
	Nodes map[api.NodeID]Reporter
	Disks map[api.NodeID]Disk // also of nodes that have not reported their load yet
	// Measured is the longest time that the reports of a node cover.
	Measured time.Duration
	Rate     float64 // requests per second
}

// SlotLoad is the load and the size of a slot; see api.SlotLoad.
type SlotLoad struct {
	Rate, Busy, Load float64
	Bytes            uint64
}

// Reporter is a node that reports.
type Reporter struct {
	IsComplete         bool // its reports fill the window
	Memory, FreeMemory uint64
}

// Disk has the bytes that a node's slots take, and how many more it can store.
type Disk struct {
	IsKnown    bool
	Used, Room uint64
}

// Window has the latest reports of each node. The zero value is empty. It is not safe for concurrent use.
type Window struct {
	nodes map[api.NodeID]*reports
}

type reports struct {
	at     time.Time // of the last
	latest []api.LoadReport
}

// Record adds a node's report, unless it covers a silence: a node that was starting or suspended would look idle.
func (w *Window) Record(id api.NodeID, report api.LoadReport, now time.Time) {
	if report.Period <= 0 || time.Duration(report.Period) > silenceMax {
		return
	}
	if w.nodes == nil {
		w.nodes = make(map[api.NodeID]*reports)
	}
	known := w.nodes[id]
	if known == nil || now.Sub(known.at) > silenceMax {
		known = &reports{}
		w.nodes[id] = known
	}
	known.at, known.latest = now, append(known.latest[max(0, len(known.latest)+1-windowReports):], report)
}

// Sum returns the loads of a ring with so many slots. It leaves the disks to the caller.
func (w *Window) Sum(slots int, now time.Time) *Loads {
	loads := &Loads{Slots: make([]SlotLoad, slots), Nodes: make(map[api.NodeID]Reporter), Disks: make(map[api.NodeID]Disk)}
	var periods []period
	for id, known := range w.nodes {
		if now.Sub(known.at) > silenceMax {
			delete(w.nodes, id)
			continue
		}
		own := readPeriods(known.latest, slots)
		last := known.latest[len(known.latest)-1]
		loads.Nodes[id] = Reporter{IsComplete: len(own) == windowReports, Memory: last.Memory, FreeMemory: last.FreeMemory}
		loads.add(own)
		periods = append(periods, own...)
	}
	loads.weigh(periods)
	return loads
}

// period is a report that was read.
type period struct {
	length time.Duration
	uses   []api.SlotUse
}

// readPeriods leaves out reports that are invalid, or are for a larger ring.
func readPeriods(latest []api.LoadReport, slots int) (periods []period) {
	for _, report := range latest {
		if uses, err := report.Uses(slots); err == nil {
			periods = append(periods, period{time.Duration(report.Period), uses})
		}
	}
	return periods
}

// add adds the requests and the sizes of one node.
func (l *Loads) add(periods []period) {
	var length time.Duration
	for _, p := range periods {
		length += p.length
	}
	l.Measured = max(l.Measured, length)
	for i, p := range periods {
		for _, use := range p.uses {
			slot, rate := &l.Slots[use.Slot], float64(use.Requests)/length.Seconds()
			slot.Rate, slot.Busy, l.Rate = slot.Rate+rate, slot.Busy+use.Busy.Seconds()/length.Seconds(), l.Rate+rate
			if i == len(periods)-1 {
				slot.Bytes = max(slot.Bytes, use.Bytes)
			}
		}
	}
}

// weigh sets the loads. A slot whose requests are slow has more load than requests. Slow means: beside the other slots of its node at the
// same time, since on a busy node all requests wait; and in most periods, since one pause makes any request slow.
func (l *Loads) weigh(periods []period) {
	var times []float64
	for _, slot := range l.Slots {
		if slot.Busy > 0 && slot.Rate > 0 {
			times = append(times, slot.Busy/slot.Rate)
		}
	}
	everywhere, extras := median(times), make(map[api.Slot][]float64)
	for _, p := range periods {
		usual := p.usualTime(everywhere)
		for _, use := range p.uses {
			if extra := use.Busy.Seconds()/(slowFactor*usual) - float64(use.Requests); usual > 0 && extra > 0 {
				extras[use.Slot] = append(extras[use.Slot], extra/p.length.Seconds())
			}
		}
	}
	for i := range l.Slots {
		l.Slots[i].Load = l.Slots[i].Rate
	}
	for slot, extra := range extras {
		if len(extra) > windowReports/2 {
			slices.Sort(extra)
			l.Slots[slot].Load += extra[len(extra)-1-windowReports/2]
		}
	}
}

// usualTime returns the seconds per request of the median slot, or otherwise if too few slots have had requests.
func (p period) usualTime(otherwise float64) float64 {
	var times []float64
	for _, use := range p.uses {
		if use.Busy > 0 && use.Requests > 0 {
			times = append(times, use.Busy.Seconds()/float64(use.Requests))
		}
	}
	if len(times) < usualSlotsMin {
		return otherwise
	}
	return median(times)
}

// median sorts its argument. It returns 0 if that is empty.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[(len(values)-1)/2]
}
