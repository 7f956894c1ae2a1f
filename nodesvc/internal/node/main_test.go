package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/node/controlclient"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeControl is a control plane that checks nothing. Tests set its responses.
type fakeControl struct {
	mu            sync.Mutex
	onRegister    func(api.Registration) error
	onBeat        func(api.Beat) error
	beatVersion   api.Version // in the responses to beats
	challenge     uint64      // in responses to beats
	onDrain       func() error
	maintenance   *time.Time // end of the node's maintenance
	lends         bool       // other nodes stand in for the node
	calls         []string
	registrations []api.Registration
	beats         []api.Beat
	wantsReport   bool
	zone          string // that it has for every node
	onReport      func() error
	reports       []*ring.View
	view          *ring.View
	published     chan struct{}

	cursor      api.SlotCursor     // returned to registrations
	onFeed      func(api.SlotFeed) // of the node's watch; nil before it begins
	feeds       []api.SlotFeed     // sent to a watch when it begins
	onPropose   func(api.SlotProposals) (api.ProposalResults, error)
	slotReports []api.SlotReport
}

var errUnreachable = errors.New("no control-plane member responded")

func newFakeControl(view *ring.View) *fakeControl {
	return &fakeControl{view: view, published: make(chan struct{})}
}

// script changes the responses.
func (f *fakeControl) script(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// registered and beaten return the requests received so far.
func (f *fakeControl) registered() []api.Registration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.registrations)
}

func (f *fakeControl) beaten() []api.Beat {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.beats)
}

// history returns the names of the calls so far. Consecutive equal ones count once.
func (f *fakeControl) history() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(slices.Compact(slices.Clone(f.calls)), " ")
}

func (f *fakeControl) count(call string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	count := 0
	for _, made := range f.calls {
		if made == call {
			count++
		}
	}
	return count
}

func (f *fakeControl) publish(view *ring.View) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.view = view
	close(f.published)
	f.published = make(chan struct{})
}

func (f *fakeControl) Register(ctx context.Context, registration api.Registration) (api.RegisterResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, "register")
	f.registrations = append(f.registrations, registration)
	if f.onRegister != nil {
		if err := f.onRegister(registration); err != nil {
			return api.RegisterResponse{}, err
		}
	}
	session := api.SessionID(fmt.Sprintf("s%d", len(f.registrations)))
	response := api.RegisterResponse{Session: session, BeatEvery: api.Duration(api.NodeBeatInterval), Report: f.wantsReport, Cursor: f.cursor}
	response.Node.Zone, response.Node.OnDown = f.zone, registration.WithDefaults().OnDown
	if f.view != nil {
		response.Version = f.view.Table.Version
	}
	return response, ctx.Err()
}

func (f *fakeControl) Report(_ context.Context, _ api.NodeID, _ api.SessionID, view *ring.View) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, "report")
	f.reports = append(f.reports, view)
	if f.onReport != nil {
		return f.onReport()
	}
	return nil
}

func (f *fakeControl) ReportSlots(_ context.Context, _ api.NodeID, report api.SlotReport) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, "report")
	f.slotReports = append(f.slotReports, report)
	if f.onReport != nil {
		return f.onReport()
	}
	return nil
}

func (f *fakeControl) ProposeSlots(_ context.Context, proposals api.SlotProposals) (api.ProposalResults, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.onPropose(proposals)
}

func (f *fakeControl) WatchSlots(ctx context.Context, onFeed func(api.SlotFeed)) error {
	f.mu.Lock()
	for _, feed := range f.feeds {
		onFeed(feed)
	}
	f.onFeed = onFeed
	f.mu.Unlock()
	<-ctx.Done()
	return ctx.Err()
}

// sendFeed sends slot configurations to the node, as soon as it watches them.
func (f *fakeControl) sendFeed(feed api.SlotFeed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.feeds = append(f.feeds, feed)
	if f.onFeed != nil {
		f.onFeed(feed)
	}
}

func (f *fakeControl) Beat(ctx context.Context, _ api.NodeID, beat api.Beat) (api.BeatResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	call := "beat"
	switch {
	case beat.Leaving:
		call = "leaving"
	case beat.Unhealthy != "":
		call = "unhealthy"
	}
	f.calls = append(f.calls, call)
	f.beats = append(f.beats, beat)
	if f.onBeat != nil {
		return api.BeatResponse{}, f.onBeat(beat)
	}
	return api.BeatResponse{Version: f.beatVersion, Challenge: f.challenge}, ctx.Err()
}

func (f *fakeControl) Node(ctx context.Context, id api.NodeID) (api.Node, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return api.Node{ID: id, Maintenance: f.maintenance, Lends: f.lends}, ctx.Err()
}

func (f *fakeControl) Drain(context.Context, api.NodeID) (api.ChangeResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, "drain")
	if f.onDrain != nil {
		return api.ChangeResponse{}, f.onDrain()
	}
	return api.ChangeResponse{}, nil
}

func (f *fakeControl) Remove(context.Context, api.NodeID, bool) (api.ChangeResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, "remove")
	return api.ChangeResponse{}, nil
}

func (f *fakeControl) Watch(ctx context.Context, have *ring.View, onView func(*ring.View)) error {
	for {
		f.mu.Lock()
		view, published := f.view, f.published
		f.mu.Unlock()
		if view != nil && (have == nil || view.Table.Version.Compare(have.Table.Version) > 0) {
			have = view
			onView(view)
		}
		select {
		case <-published:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func testConfig(control controlclient.Basic) Config {
	config := NewConfig()
	config.ID = "n0"
	config.Advertise = "127.0.0.1:1"
	config.ControlPlane = control
	return config
}

func openNode(t *testing.T, config Config) *Node {
	t.Helper()
	node, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	return node
}

func closeNode(t *testing.T, node *Node) {
	t.Helper()
	if err := node.Close(t.Context()); err != nil {
		t.Errorf("close: %v", err)
	}
}
