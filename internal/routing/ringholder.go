// Package routing holds the ring that a proxy or a client.Transport routes by, with its key rules, behind one atomic pointer. It follows the
// control plane and keeps a copy of the ring on disk.
//
// It owns the decision whether a new ring is applied. It does not read keys (see shardkey) or choose nodes for
// requests (see dataplane/internal/forward). Its invariants: once a ring has nodes, only rings of the same cluster are applied,
// and no older ones; key rules, settings and slots change together, so that a Ring never mixes two versions.
package routing

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/sessions"
)

// Ring is a ring, prepared for routing requests by it. It is immutable.
type Ring struct {
	View *ring.View
	// Rules are the cluster's own key rules. The cookie of no-key=sticky has none here: see shardkey.StickyKey.
	Rules []api.KeyRule
	// Sessions is nil unless the service has that setting. Rules are then its former ones.
	Sessions *sessions.Table
	// Masks find what logs must hide: keys, and the ids of sessions.
	Masks []api.KeyRule
	// Up are the nodes that are up: requests without a key can go to any of them.
	Up []ring.Node
	// Since is when this proxy applied the ring.
	Since time.Time
	// Superseded is closed when a newer ring has been applied.
	Superseded <-chan struct{}

	superseded chan struct{} // the same channel
}

// Version returns the version of the ring.
func (r *Ring) Version() api.Version { return r.View.Table.Version }

// Unassigned returns the problem of a request for a slot that has no node. The ring does not say why, but the doctor knows.
func (r *Ring) Unassigned(slot ring.Slot) *api.Problem {
	if len(r.Up) == 0 {
		return api.NewProblem(api.CodeSlotUnassigned, "no node is up in ring %s", r.Version()).
			WithNext("stead doctor says why, and how to register a node")
	}
	return api.NewProblem(api.CodeSlotUnassigned, "slot %d has no node in ring %s", slot, r.Version()).
		WithNext("the first nodes get their slots within seconds; if this lasts, stead doctor says why")
}

// RingHolder holds the current Ring. Reading it takes no lock.
type RingHolder struct {
	expected []string // key rules that the cluster must have; empty: any

	current atomic.Pointer[Ring]
	ready   chan struct{} // closed with the first ring
	changed chan struct{} // has a value while a change waits to be saved

	isOutdated atomic.Bool

	mu      sync.Mutex    // serializes changes
	nack    string        // why the newest ring was refused; empty if it was not
	cluster api.ClusterID // the only one whose rings are applied; empty until a ring has nodes
	offered api.ClusterID // of the newest ring
}

func newRingHolder(expected []string) *RingHolder {
	return &RingHolder{expected: expected, changed: make(chan struct{}, 1), ready: make(chan struct{})}
}

// Ring returns the current ring, or nil if there is none yet.
func (h *RingHolder) Ring() *Ring { return h.current.Load() }

// Ready is closed when there is a ring.
func (h *RingHolder) Ready() <-chan struct{} { return h.ready }

// Nack returns why the newest ring of the control plane was refused, or an empty string if it was not.
func (h *RingHolder) Nack() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.nack
}

// IsOutdated reports whether the newest ring was refused because of its key rules. With the current ring, a request could get another key
// than at the other proxies.
func (h *RingHolder) IsOutdated() bool { return h.isOutdated.Load() }

// Cluster returns the cluster whose rings the holder follows, even if it has refused their key rules. It is empty before the first ring.
func (h *RingHolder) Cluster() api.ClusterID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return cmp.Or(h.cluster, h.offered)
}

// update applies a ring if it is newer. If the ring is refused, update returns an error and the current ring stays.
func (h *RingHolder) update(view *ring.View, now time.Time) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	err := h.apply(view, now)
	if err == nil || isOfRules(err) {
		h.isOutdated.Store(err != nil)
	}
	h.nack = ""
	if err != nil {
		h.nack = err.Error()
	}
	return err
}

func (h *RingHolder) apply(view *ring.View, now time.Time) error {
	if h.cluster != "" && h.cluster != view.Table.Cluster {
		return fmt.Errorf("%w: this proxy belongs to %s, but the ring is from %s", ErrOtherCluster, h.cluster, view.Table.Cluster)
	}
	h.offered = view.Table.Cluster
	if !view.Table.IsEmpty() {
		h.cluster = view.Table.Cluster
	}
	old := h.current.Load()
	if old != nil && !isNews(view, old.View) {
		return nil
	}
	next, err := h.newRing(view)
	if err != nil {
		return err
	}
	next.Since = now
	h.current.Store(next)
	h.markUnsaved()
	if old != nil {
		close(old.superseded)
	} else {
		close(h.ready)
	}
	return nil
}

func (h *RingHolder) markUnsaved() {
	select {
	case h.changed <- struct{}{}:
	default:
	}
}

// isNews reports whether a ring replaces the current one, which may have the same version and lack a setting: an earlier version of
// this program, which did not know the setting, has stored it on disk.
func isNews(view, current *ring.View) bool {
	newer := view.Table.Version.Compare(current.Table.Version)
	return view.Table.Cluster != current.Table.Cluster || newer > 0 || newer == 0 && !view.Settings.Equal(current.Settings)
}

// newRing checks the key rules of a ring and prepares it for requests.
func (h *RingHolder) newRing(view *ring.View) (*Ring, error) {
	keys := view.Settings.Keys
	if len(h.expected) > 0 && !slices.Equal(api.StoredKeyRules(h.expected, keys), keys) {
		return nil, fmt.Errorf("%w: the cluster has %q, this proxy was started with %q", ErrOtherRules, keys, h.expected)
	}
	rules, ofRules := view.Settings.KeyRules()
	tags, ofSessions := sessions.NewTable(view)
	if problem := cmp.Or(ofRules, ofSessions); problem != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnknownRules, problem)
	}
	superseded := make(chan struct{})
	next := &Ring{View: view, Rules: rules[:len(keys)], Sessions: tags, Masks: tags.Masks(rules[:len(keys)]), Superseded: superseded, superseded: superseded}
	for _, node := range view.Table.Nodes {
		if node.ID != "" && node.Status == ring.StatusUp {
			next.Up = append(next.Up, node)
		}
	}
	return next, nil
}
