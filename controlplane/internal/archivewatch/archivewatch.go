// Package archivewatch keeps what the nodes report about the archive, chooses the archiver, and says how the archive is doing.
//
// It does no I/O, and the time is an argument. Its data exists only in the leader's memory: a new leader has it again after one beat of
// each node. What must last is in package fsm.
//
// Its invariants: every node gets an order while the state has an archive; the lag is known only if every primary reports it.
package archivewatch

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

const (
	// reportFresh is how long a report counts. Nodes send four a second.
	reportFresh = 10 * time.Second
	// handoverWait is how long a new leader waits for a beat of the last archiver.
	handoverWait = 2 * time.Second
	// failingMax is how long an archiver may fail before another node gets its turn.
	failingMax = 30 * time.Second
)

// Watch follows one archive during one term of the leader. It begins again when either changes. Its zero value is ready, and its methods
// are safe for concurrent use.
type Watch struct {
	mu sync.Mutex
	period
}

// period is what a Watch knows.
type period struct {
	term    uint64 // of the leader
	archive string
	began   time.Time
	nodes   map[api.NodeID]*node
	rate    rate

	uploads  uint64    // changes with each upload; it begins with the time, so that it differs between leaders
	catalog  uint64    // the number of the last one
	unmerged time.Time // when the first upload after that catalog was reported; zero: none

	progress uploadProgress

	archiver  api.NodeID
	failing   time.Time // since when the archiver has had problems; zero: it has none
	inherited string    // the problem of the archiver before, until the next commit
}

// node is what a node has said in its last beat.
type node struct {
	session   api.SessionID
	at        time.Time
	report    *api.ArchiveReport // nil: it has no key
	stopping  bool
	dismissed time.Time // when it last ceased to be the archiver because it failed
}

// follow needs w.mu. The state has an archive.
func (w *Watch) follow(state *fsm.State, term uint64, now time.Time) {
	a := state.Archives.Current
	if w.nodes == nil || w.term != term || w.archive != a.ID {
		w.period = period{
			term: term, archive: a.ID, began: now, nodes: make(map[api.NodeID]*node), uploads: uint64(now.UnixMicro()), archiver: a.Archiver,
		}
	}
	if a.Catalog.Number > w.catalog {
		w.catalog, w.unmerged, w.inherited = a.Catalog.Number, time.Time{}, ""
	}
}

// Order returns the order for a node that is not the archiver, or nil if the cluster has no archive.
func Order(state *fsm.State) *api.ArchiveOrder {
	a := state.Archives.Current
	if a == nil {
		return nil
	}
	return &api.ArchiveOrder{ArchiveSettings: a.ArchiveSettings, Catalog: a.Catalog}
}

// Exchange records a node's beat, and returns its order. term is that of the leader.
func (w *Watch) Exchange(state *fsm.State, term uint64, id api.NodeID, beat api.Beat, now time.Time) *api.ArchiveOrder {
	order, registered := Order(state), state.Nodes.Get(id)
	if order == nil || registered == nil {
		return order
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.follow(state, term, now)
	w.record(state, registered, beat, now)
	order.Uploaded = w.uploaded(state, now)
	if w.choose(state, now); w.archiver == id {
		// A node may end between an upload and its beat. Then its status changes, and so does SlotsIndex.
		order.Archiver = &api.ArchiverOrder{
			Uploads: w.uploads + state.Slots.Index(), Revision: state.Archives.Current.Revision, Erasures: state.Tenants().ArchiveErasures(),
			Rotates: order.OldKeyID != "" && w.allHaveKey(state, now),
		}
	}
	return order
}

func (p *period) record(state *fsm.State, registered *ringstate.Node, beat api.Beat, now time.Time) {
	id := registered.Registration.ID
	known := p.nodes[id]
	if known == nil {
		maps.DeleteFunc(p.nodes, func(id api.NodeID, _ *node) bool { return state.Nodes.Get(id) == nil })
		known = new(node)
		p.nodes[id] = known
	}
	if was, is := known.report, beat.Archive; is != nil {
		isSameProcess := was != nil && was.Requests.Since.Equal(is.Requests.Since)
		if summary := state.Archives.Current.Summary; isSameProcess && summary != nil && !summary.Since.IsZero() { // the first upload is no rate
			p.rate.add(was.Requests, is.Requests, now)
		}
		if !isSameProcess || was.Uploads != is.Uploads {
			p.uploads++
		}
		if isSameProcess && is.Uploads > was.Uploads && p.unmerged.IsZero() {
			p.unmerged = now
		}
	}
	known.session, known.at, known.report, known.stopping = registered.Session, now, beat.Archive, beat.Stopping || beat.Leaving
}

// heard returns what a node that is not down has said lately, or nil.
func (p *period) heard(state *fsm.State, id api.NodeID, now time.Time) *node {
	known, registered := p.nodes[id], state.Nodes.Get(id)
	if known == nil || registered == nil || registered.Status == api.NodeDown || registered.Session != known.session {
		return nil
	}
	if now.Sub(known.at) > reportFresh {
		return nil
	}
	return known
}

// able returns the report of a node that could be the archiver, or nil.
func (p *period) able(state *fsm.State, id api.NodeID, now time.Time) *api.ArchiveReport {
	known := p.heard(state, id, now)
	if known == nil || known.stopping || known.report == nil || known.report.KeyID != state.Archives.Current.KeyID {
		return nil
	}
	return known.report
}

// allHaveKey reports whether all nodes that are not down write with the archive's key.
func (p *period) allHaveKey(state *fsm.State, now time.Time) bool {
	return !slices.ContainsFunc(state.Nodes.List(), func(n *ringstate.Node) bool {
		known := p.heard(state, n.Registration.ID, now)
		return n.Status != api.NodeDown && (known == nil || known.report != nil && known.report.KeyID != state.Archives.Current.KeyID)
	})
}

// choose keeps the archiver unless it cannot do its work, or has failed for some time and another node may do better.
func (p *period) choose(state *fsm.State, now time.Time) {
	report := p.able(state, p.archiver, now)
	switch registered := state.Nodes.Get(p.archiver); {
	case p.nodes[p.archiver] == nil && registered != nil && registered.Status != api.NodeDown && now.Sub(p.began) < handoverWait:
	case report == nil:
		p.archiver, p.failing = p.successor(state, now), time.Time{}
	case report.Problem == "" && report.ArchiverProblem == "":
		p.failing = time.Time{}
	case p.failing.IsZero():
		p.failing = now
	case now.Sub(p.failing) > failingMax:
		if next := p.successor(state, now); next != "" {
			p.nodes[p.archiver].dismissed = now
			p.archiver, p.inherited = next, cmp.Or(report.ArchiverProblem, p.inherited)
		}
		p.failing = now
	}
}

// successor returns the node without a problem whose last failure as the archiver is the oldest, or "".
func (p *period) successor(state *fsm.State, now time.Time) (best api.NodeID) {
	for id, known := range p.nodes {
		report := p.able(state, id, now)
		if id == p.archiver || report == nil || report.Problem != "" || state.Nodes.Get(id).Status != api.NodeUp {
			continue
		}
		if best == "" || cmp.Or(known.dismissed.Compare(p.nodes[best].dismissed), cmp.Compare(id, best)) < 0 {
			best = id
		}
	}
	return best
}

// IsArchiver reports whether a node has the order to be the archiver.
func (w *Watch) IsArchiver(state *fsm.State, term uint64, id api.NodeID, now time.Time) bool {
	if state.Archives.Current == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.follow(state, term, now)
	return w.archiver == id
}

// NewDrills returns the commands for the drills that nodes have reported, and the state lacks.
func (w *Watch) NewDrills(state *fsm.State) (commands []archives.RecordDrill) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, known := range w.nodes {
		if HasNewDrill(state, id, known.report) {
			commands = append(commands, archives.RecordDrill{Archive: known.report.Archive, Node: id, Drill: *known.report.Drill})
		}
	}
	return commands
}

// HasNewDrill reports whether a node's report, which may be nil, has a drill that the state lacks.
func HasNewDrill(state *fsm.State, id api.NodeID, report *api.ArchiveReport) bool {
	a := state.Archives.Current
	if a == nil || report == nil || report.Drill == nil || report.Archive != a.ID || state.Nodes.Get(id) == nil {
		return false
	}
	return !report.Drill.Time.Equal(a.Drills[id].Time)
}
