package liveness

import (
	"time"

	"github.com/stead-io/stead/api"
)

// storeFresh is how long a report about a store counts as current. Nodes send one every 2 s.
const storeFresh = 10 * time.Second

// Store is what a node said last about its data directory and its disks.
type Store struct {
	api.StoreReport
	Session api.SessionID // in which it said that
	At      time.Time
	// Since is when the node first said that a disk is nearly full, or that none is.
	Since time.Time
}

// RecordStore records a node's report about its store.
func (t *Tracker) RecordStore(id api.NodeID, session api.SessionID, now time.Time, report api.StoreReport) {
	known, since := t.record(id), now
	if last := known.store; last != nil && last.Session == session && (last.Full == "") == (report.Full == "") {
		since = last.Since
	}
	known.store = &Store{StoreReport: report, Session: session, At: now, Since: since}
}

// StoreOf returns the last report of a node's session, or nil. A node that is down keeps its report. The result must not be changed.
func (t *Tracker) StoreOf(id api.NodeID, session api.SessionID) *Store {
	if known, ok := t.nodes[id]; ok && known.store != nil && known.store.Session == session {
		return known.store
	}
	return nil
}

// IsFresh reports whether the node still sends reports.
func (s *Store) IsFresh(now time.Time) bool { return now.Sub(s.At) < storeFresh }
