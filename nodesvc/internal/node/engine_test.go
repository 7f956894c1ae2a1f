package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
)

// fakeEngine is an engine that checks nothing. Tests set its role in the slots and the results of calls.
type fakeEngine struct {
	mu          sync.Mutex
	config      replication.Config
	status      replication.SlotStatus // of all slots
	feeds       []api.SlotFeed
	registered  []api.SlotCursor
	adopted     []api.SlotConfig
	generations []uint64 // generations that were begun
	connected   []peer.Hello
	calls       []string
	onUpdate    func() error // called after propose; nil means success
	onRead      func(local bool) error
	onHandOver  func(context.Context) error
	onBackup    func(io.Writer) error
	restored    string
	isAlone     bool
	failed      chan struct{}
	failovers   atomic.Int64
	movesTake   time.Duration // how long Moves takes
}

func newFakeEngine(state replication.ServingState) *fakeEngine {
	return &fakeEngine{status: replication.SlotStatus{State: state, Epoch: 5, Owner: "n1"}}
}

// setStatus changes the engine's role in all slots.
func (f *fakeEngine) setStatus(state replication.ServingState, epoch api.Epoch, owner api.NodeID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.status.Changed)
	f.status = replication.SlotStatus{State: state, Epoch: epoch, Owner: owner, Changed: make(chan struct{})}
}

func (f *fakeEngine) called(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, name)
}

func (f *fakeEngine) ApplyConfigs(feed api.SlotFeed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.feeds = append(f.feeds, feed)
}

func (f *fakeEngine) Registered(cursor api.SlotCursor) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.registered = append(f.registered, cursor)
}

func (f *fakeEngine) EndGeneration(generation uint64) []api.SlotConfig {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.generations = append(f.generations, generation)
	return f.adopted
}

func (f *fakeEngine) SlotStatus(api.Slot) replication.SlotStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status
}

func (f *fakeEngine) WouldWriteAlone(api.Slot) bool { return f.isAlone }

func (f *fakeEngine) Update(_ context.Context, _ api.Slot, _ []byte, propose func() ([]byte, error)) (any, error) {
	record, err := propose()
	if err == nil && f.onUpdate != nil {
		err = f.onUpdate()
	}
	return string(record), err
}

func (f *fakeEngine) UpdateParts(_ context.Context, _ api.Slot, _ []byte, records iter.Seq2[[]byte, error]) error {
	for _, err := range records {
		if err == nil && f.onUpdate != nil {
			err = f.onUpdate()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *fakeEngine) Read(_ context.Context, _ api.Slot, read func() error, local bool) error {
	if f.onRead != nil {
		return f.onRead(local)
	}
	return read()
}

func (f *fakeEngine) Hold(ctx context.Context, slot api.Slot, during func(context.Context)) error {
	f.called(fmt.Sprintf("hold %d", slot))
	during(f.held(ctx))
	return nil
}

func (f *fakeEngine) HoldIdle(ctx context.Context, slot api.Slot, during func(context.Context)) error {
	f.called(fmt.Sprintf("hold %d idle", slot))
	during(f.held(ctx))
	return nil
}

// held returns the context of a hold, which lasts until the next failover.
func (f *fakeEngine) held(ctx context.Context) context.Context {
	return context.WithValue(ctx, f, f.failovers.Load())
}

func (f *fakeEngine) Holds(context.Context, api.Slot) bool { return false }

func (f *fakeEngine) IsHoldLost(ctx context.Context, _ api.Slot) bool {
	return ctx.Value(f) != f.failovers.Load()
}

func (f *fakeEngine) HandOverAll(ctx context.Context) error {
	f.called("hand over")
	if f.onHandOver != nil {
		return f.onHandOver(ctx)
	}
	return nil
}

func (f *fakeEngine) Moves() api.Moves {
	time.Sleep(f.movesTake)
	return api.Moves{Running: 3}
}

func (f *fakeEngine) Stats() replication.Stats { return replication.Stats{Primaries: 7, LagRecords: 2} }

func (f *fakeEngine) Slots() []ownership.Holding {
	return []ownership.Holding{{Slot: 1, Role: "backup"}}
}

func (f *fakeEngine) Digest(api.Slot) (ownership.Seq, [32]byte, error) {
	return 9, [32]byte{1, 2}, nil
}

func (f *fakeEngine) CheckRestore(api.Slot, io.Reader) error { return nil }

func (f *fakeEngine) Backup(_ context.Context, _ api.Slot, begin func(api.Epoch, ownership.Seq) (io.Writer, error)) error {
	if f.SlotStatus(0).State != replication.Serving {
		return api.NewProblem(api.CodeNotOwner, "")
	}
	w, err := begin(5, 9)
	if err != nil {
		return err
	}
	return f.onBackup(w)
}

func (f *fakeEngine) Restore(_ context.Context, _ api.Slot, state io.Reader, over bool) error {
	if !over {
		return api.NewProblem(api.CodeConflict, "the slot is not empty")
	}
	whole, err := io.ReadAll(state)
	f.restored = string(whole)
	return err
}

func (f *fakeEngine) BeginRead(_ context.Context, slot api.Slot) func(context.Context) error {
	return func(ctx context.Context) error { return f.Read(ctx, slot, func() error { return nil }, false) }
}

func (f *fakeEngine) BeginHold(ctx context.Context, _ api.Slot) (context.Context, func(), error) {
	return f.held(ctx), func() {}, nil
}

func (f *fakeEngine) DelayHandover(context.Context, api.Slot) (*replication.HandoverDelay, error) {
	return nil, api.NewProblem(api.CodeNotOwner, "the fake engine delays no handover")
}

func (f *fakeEngine) HoldForAlarm(context.Context, api.Slot, func(context.Context)) bool {
	return false
}

func (f *fakeEngine) MaySendAlarms(api.Slot) bool { return false }

func (f *fakeEngine) UpdateAlarms(context.Context, api.Slot, []byte) (any, error) { return nil, nil }

func (f *fakeEngine) Failed() <-chan struct{} { return f.failed }

func (f *fakeEngine) Err() error { return errors.New("the disk has failed") }

func (f *fakeEngine) Close() error { f.called("close"); return nil }

func (f *fakeEngine) Connected(from peer.Hello) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.connected = append(f.connected, from)
}

func (f *fakeEngine) Disconnected(peer.Hello) {}

func (f *fakeEngine) Receive(peer.Hello, uint8, []byte) {}

// open creates the engine's channels, which must belong to the synctest bubble of the caller.
func (f *fakeEngine) open(config replication.Config) (nodeslots.Engine, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.config, f.failed, f.status.Changed = config, make(chan struct{}), make(chan struct{})
	return f, nil
}

// stateless is a Service without state.
type stateless struct{}

func (stateless) Apply(api.Slot, []byte) (any, error) { return nil, nil }

func (stateless) Snapshot(api.Slot, io.Writer) error { return nil }

func (stateless) Restore(api.Slot, io.Reader) error { return nil }

func (stateless) Drop(api.Slot) error { return nil }

func managedSettings() api.Settings {
	settings := testring.Settings()
	settings.State = api.StateManaged
	return settings
}

// engineConfig returns the configuration of a node with an engine, in a cluster with managed state.
func engineConfig(t testing.TB, f *fakeEngine) (Config, *fakeControl) {
	control := newFakeControl(testring.ViewOf(t, managedSettings(), testring.Cluster, 7, 5, "n1"))
	config := testConfig(control)
	config.Service, config.openEngine = stateless{}, f.open
	return config, control
}

// TestEngineFollowsTheCluster checks what the node registers with, what it passes to the engine, and that heartbeats
// report the progress of moves.
func TestEngineFollowsTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.NotServedHere)
		config, control := engineConfig(t, f)
		control.cursor = api.SlotCursor{Generation: 1, Index: 44}
		node := openNode(t, config)
		defer closeNode(t, node)
		time.Sleep(time.Second)
		control.sendFeed(api.SlotFeed{Cluster: testring.Cluster, Cursor: api.SlotCursor{Generation: 1, Index: 50}, Full: true})
		control.sendFeed(api.SlotFeed{Cluster: testring.OtherCluster, Cursor: api.SlotCursor{Generation: 1, Index: 51}})
		if len(f.feeds) != 1 || f.feeds[0].Cursor.Index != 50 {
			t.Errorf("the engine received %+v", f.feeds)
		}
		if sent := control.registered(); len(sent) != 1 || sent[0].State != api.StateManaged {
			t.Errorf("registered %+v", sent)
		}
		if !slices.Equal(f.registered, []api.SlotCursor{control.cursor}) {
			t.Errorf("the engine was notified of registrations at %v", f.registered)
		}
		if beats := control.beaten(); beats[0].Moves == nil || beats[0].Moves.Running != 3 {
			t.Errorf("first beat %+v", beats[0])
		}
		if stats := node.Stats(); stats.Slots != 7 || stats.Replication.LagRecords != 2 {
			t.Errorf("stats %+v", stats)
		}
		if self := f.config.Self; self.Node != "n0" || self.Store != node.registration.StoreID || f.config.Bits != api.SlotBitsMin {
			t.Errorf("engine opened with %+v", f.config)
		}
	})
}

// TestBeatsDoNotWaitForMoves: a node whose disk is busy is not taken for dead because it is slow to find out what is left to copy.
func TestBeatsDoNotWaitForMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.NotServedHere)
		f.movesTake = 5 * time.Second
		config, control := engineConfig(t, f)
		node := openNode(t, config)
		defer closeNode(t, node)
		time.Sleep(4 * time.Second)
		if beats := control.beaten(); len(beats) < 4 || beats[len(beats)-1].Moves != nil {
			t.Errorf("%d beats in 4 s: %+v", len(beats), beats)
		}
		time.Sleep(2 * time.Second)
		if beats := control.beaten(); beats[len(beats)-1].Moves == nil {
			t.Error("beats do not say what moves")
		}
	})
}

// TestEngineProposes checks that proposals carry the session of the last registration, and that the node registers
// again when the control plane does not know it.
func TestEngineProposes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.Serving)
		config, control := engineConfig(t, f)
		control.cursor.Generation = 6
		var sent api.SlotProposals
		known := false
		control.onPropose = func(proposals api.SlotProposals) (api.ProposalResults, error) {
			if sent = proposals; !known {
				return api.ProposalResults{}, api.NewProblem(api.CodeUnknownSession, "")
			}
			return api.ProposalResults{Verdicts: make([]api.ProposalResult, len(proposals.Proposals))}, nil
		}
		control.onBeat = func(beat api.Beat) error {
			if beat.Session == "s1" && !known {
				return api.NewProblem(api.CodeUnknownSession, "")
			}
			return nil
		}
		known = true
		node := openNode(t, config)
		defer closeNode(t, node)
		synctest.Wait()
		proposals := []api.SlotProposal{{Slot: 3, Base: 5, Kind: "abort"}}
		propose := f.config.Control.Propose
		if _, err := propose(t.Context(), proposals); err != nil {
			t.Fatal(err)
		}
		want := api.SlotProposals{Node: "n0", Session: "s1", Generation: 6, SlotBits: api.SlotBitsMin}
		if sent.Node != want.Node || sent.Session != want.Session || sent.Generation != want.Generation || sent.SlotBits != want.SlotBits {
			t.Errorf("sent %+v", sent)
		}
		control.script(func() { known = false })
		if _, err := propose(t.Context(), proposals); api.CodeOf(err) != api.CodeUnknownSession {
			t.Errorf("in a lost session: %v", err)
		}
		time.Sleep(200 * time.Millisecond) // less than the interval between heartbeats
		control.script(func() { known = true })
		if _, err := propose(t.Context(), proposals); err != nil || sent.Session != "s2" {
			t.Errorf("in session %s: %v", sent.Session, err)
		}
	})
}

// TestEngineWithStateNone checks that with state none the configurations come from the ring.
func TestEngineWithStateNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.Serving)
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		config := testConfig(control)
		config.Service, config.openEngine = stateless{}, f.open
		node := openNode(t, config)
		defer closeNode(t, node)
		synctest.Wait()
		control.publish(testring.View(t, 8, 6, "n1"))
		synctest.Wait()
		if f.config.Control != nil || f.config.Network != nil || control.registered()[0].State != "" {
			t.Errorf("opened with %+v, registered as %q", f.config, control.registered()[0].State)
		}
		slots := 1 << api.SlotBitsMin
		if len(f.feeds) != 2 || !f.feeds[0].Full || f.feeds[1].Full || len(f.feeds[0].Slots) != slots || len(f.feeds[1].Slots) != slots {
			t.Fatalf("the engine received %d feeds", len(f.feeds))
		}
		if own := f.feeds[0].Slots[3]; own.Epoch != 5 || own.PrimaryReplica() != f.config.Self {
			t.Errorf("own slot %+v", own)
		}
		if other := f.feeds[1].Slots[3]; other.Epoch != 6 || other.Primary != "n1" || other.ISR[0].Node != "n1" {
			t.Errorf("the slot of another node: %+v", other)
		}
	})
}

// TestEngineFailureEndsTheNode checks that the node fails with its engine, and still closes it.
func TestEngineFailureEndsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.Serving)
		config, _ := engineConfig(t, f)
		node := openNode(t, config)
		synctest.Wait()
		close(f.failed)
		<-node.Done()
		if err := node.Err(); err == nil || !strings.Contains(err.Error(), "the disk has failed") {
			t.Errorf("%v", err)
		}
		closeNode(t, node)
		if !slices.Equal(f.calls, []string{"close"}) {
			t.Errorf("calls %v", f.calls)
		}
	})
}

// TestEngineThatCannotOpenEndsTheNode checks that the node fails before it registers.
func TestEngineThatCannotOpenEndsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, control := engineConfig(t, newFakeEngine(replication.Serving))
		config.openEngine = func(replication.Config) (nodeslots.Engine, error) { return nil, errUnreachable }
		node := openNode(t, config)
		defer closeNode(t, node)
		<-node.Done()
		if !errors.Is(node.Err(), errUnreachable) || control.history() != "" {
			t.Errorf("%v after %s", node.Err(), control.history())
		}
	})
}

// TestEngineOpensWithoutControlPlane checks that a node whose data directory knows the cluster opens its slots at
// once.
func TestEngineOpensWithoutControlPlane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.Serving)
		config, _ := engineConfig(t, f)
		config.DataDir = t.TempDir()
		node := openNode(t, config)
		synctest.Wait()
		closeNode(t, node)

		again := newFakeEngine(replication.Serving)
		config.ControlPlane, config.openEngine = newFakeControl(nil), again.open
		node = openNode(t, config)
		synctest.Wait()
		if again.config.Self != f.config.Self || len(again.registered) != 0 {
			t.Errorf("opened as %+v, was %+v", again.config.Self, f.config.Self)
		}
		closeNode(t, node)
	})
}

func (f *fakeEngine) RestoreAfter(ctx context.Context, slot api.Slot, state io.Reader, over bool, _ func(io.Reader) error) error {
	return f.Restore(ctx, slot, state, over)
}
