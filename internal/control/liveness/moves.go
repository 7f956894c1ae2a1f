package liveness

import (
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// paceStep is the time between two stored values of the byte count. The rate is computed over paceWindow.
	paceStep   = time.Second
	paceWindow = 10 * time.Second
	// pacePoints is how many values are stored. When they are full, every second one of the older half is dropped.
	pacePoints = 512
	// movesFresh is how long a node's report about its moves is used.
	movesFresh = 5 * time.Second
)

// moves is the progress of moving slots, as the nodes report it with their heartbeats.
type moves struct {
	nodes  map[api.NodeID]*nodeMoves
	bytes  uint64      // copied since this leader was elected
	points []pacePoint // ascending
}

type nodeMoves struct {
	at     time.Time
	report api.Moves
}

// pacePoint is the number of bytes that had been copied at a time.
type pacePoint struct {
	at    time.Time
	bytes uint64
}

// Pace is the progress of moving slots, summed over all nodes.
type Pace struct {
	Bytes     uint64 // copied since the given time, or since this leader was elected
	BytesLeft uint64
	Rate      uint64 // bytes per second over the last paceWindow, or since the given time if that is later
	Blocked   []api.MoveBlocked
}

// RecordMoves records a node's report about its moves.
func (t *Tracker) RecordMoves(id api.NodeID, now time.Time, report api.Moves) {
	m := &t.moves
	if m.nodes == nil {
		m.nodes = make(map[api.NodeID]*nodeMoves)
	}
	m.mark(now)
	last, known := m.nodes[id]
	switch {
	case !known: // the node copied these bytes before this leader was elected
	case report.BytesDone >= last.report.BytesDone:
		m.bytes += report.BytesDone - last.report.BytesDone
	default: // the node has restarted and counts from 0
		m.bytes += report.BytesDone
	}
	m.nodes[id] = &nodeMoves{at: now, report: report}
}

// mark stores the byte count, once per paceStep.
func (m *moves) mark(now time.Time) {
	if last := len(m.points) - 1; last >= 0 && now.Sub(m.points[last].at) < paceStep {
		return
	}
	if len(m.points) == pacePoints {
		recent := pacePoints / 2
		for i := range recent / 2 {
			m.points[i] = m.points[2*i]
		}
		m.points = append(m.points[:recent/2], m.points[recent:]...)
	}
	m.points = append(m.points, pacePoint{now, m.bytes})
}

// at returns the last point that is not after a time, or the first point if there is none.
func (m *moves) at(when time.Time) pacePoint {
	found := m.points[0]
	for _, point := range m.points {
		if point.at.After(when) {
			break
		}
		found = point
	}
	return found
}

// MovesOf returns a node's last report about its moves, or nil if there is none from the last movesFresh.
func (t *Tracker) MovesOf(id api.NodeID, now time.Time) *api.Moves {
	if known := t.moves.nodes[id]; known != nil && now.Sub(known.at) < movesFresh {
		report := known.report
		return &report
	}
	return nil
}

// Pace returns the progress of all moves. Bytes counts from since on.
func (t *Tracker) Pace(since, now time.Time) Pace {
	m := &t.moves
	if len(m.points) == 0 {
		return Pace{}
	}
	pace := Pace{Bytes: m.bytes - m.at(since).bytes}
	recent := m.at(now.Add(-paceWindow))
	if began := m.at(since); began.at.After(recent.at) && now.Sub(began.at) >= paceStep {
		recent = began
	}
	if elapsed := now.Sub(recent.at); elapsed >= paceStep {
		pace.Rate = uint64(float64(m.bytes-recent.bytes) / elapsed.Seconds())
	}
	for id := range m.nodes {
		if report := t.MovesOf(id, now); report != nil {
			pace.BytesLeft += report.BytesLeft
			pace.Blocked = append(pace.Blocked, report.Blocked...)
		}
	}
	return pace
}
