package httpapi

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// slowLeader is a leader whose commits take time. It counts them.
type slowLeader struct {
	*fakeControl
	commitTime time.Duration
	entries    atomic.Int64
	isDeposed  atomic.Bool
	unapplied  fsm.Command // committed, but applied only by the next Linearize
}

func (l *slowLeader) Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	time.Sleep(l.commitTime)
	l.entries.Add(1)
	return l.fakeControl.Propose(context.WithoutCancel(ctx), origin, command)
}

func (l *slowLeader) Linearize(ctx context.Context) error {
	if l.unapplied != nil {
		_, err := l.fakeControl.Propose(ctx, fsm.By("system"), l.unapplied)
		return err
	}
	if l.isDeposed.Load() {
		return api.NewProblem(api.CodeNoLeader, "another member leads")
	}
	return nil
}

// withSlowLeader runs a test in synthetic time.
func withSlowLeader(t *testing.T, commitTime time.Duration, test func(*testing.T, *slowLeader, *registrar)) {
	synctest.Test(t, func(t *testing.T) {
		leader := &slowLeader{fakeControl: newFakeControl(t, api.LevelSupported), commitTime: commitTime}
		test(t, leader, newRegistrar(leader, leader))
	})
}

func registrationOf(number int, nonce string) api.Registration {
	return api.Registration{ID: api.NodeID(fmt.Sprint("n", number)), Address: fmt.Sprint("127.0.0.1:", 1000+number), Nonce: nonce}.WithDefaults()
}

// registerImpatiently gives up after a second, and tries again soon after, until it has a session. Like a server, it lets the
// requests that it has given up run on, in requests. told gets each session that the registrar returns, also for those.
func registerImpatiently(g *registrar, origin fsm.Origin, asked api.Registration, requests *sync.WaitGroup, told func(api.SessionID)) {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		errs := make(chan error, 1)
		requests.Go(func() {
			defer cancel()
			result, err := g.register(ctx, origin, asked)
			if err == nil {
				told(result.Node.Session)
			}
			errs <- err
		})
		<-ctx.Done()
		if ctx.Err() == context.Canceled && <-errs == nil {
			return
		}
		time.Sleep(250 * time.Millisecond)
	}
}

// TestMassStart: impatient nodes that start together cost one entry each, whether or not their requests name their process.
func TestMassStart(t *testing.T) {
	const nodes = 1000
	f := func(name string, commitTime time.Duration, nonce string, hasKey bool) {
		t.Run(name, func(t *testing.T) {
			withSlowLeader(t, commitTime, func(t *testing.T, leader *slowLeader, g *registrar) {
				var running sync.WaitGroup
				for i := range nodes {
					var origin fsm.Origin
					if hasKey {
						origin.Key = fmt.Sprint("key", i)
					}
					running.Go(func() { registerImpatiently(g, origin, registrationOf(i, nonce), &running, func(api.SessionID) {}) })
				}
				running.Wait()
				const alone = nodes / 100 // the first and the last requests may run alone, and get their sessions although they have left
				if entries := leader.entries.Load(); entries > nodes+alone || len(leader.State().Nodes.List()) != nodes {
					t.Errorf("%d entries for %d nodes", entries, len(leader.State().Nodes.List()))
				}
			})
		})
	}
	f("nonce", 310*time.Millisecond, "a process", false)
	f("idempotency key", 310*time.Millisecond, "", true)
	f("neither", 310*time.Millisecond, "", false)
	f("a commit takes longer than a client waits", 1510*time.Millisecond, "", false)
}

// TestProcessesNeverShareASession: several processes send the same registration without a nonce, or each with its own.
func TestProcessesNeverShareASession(t *testing.T) {
	f := func(nonceOf func(process int) string) {
		withSlowLeader(t, 710*time.Millisecond, func(t *testing.T, _ *slowLeader, g *registrar) {
			var (
				running sync.WaitGroup
				owners  sync.Map // by session
			)
			for process := range 8 {
				told := func(session api.SessionID) {
					if owner, _ := owners.LoadOrStore(session, process); owner != process {
						t.Errorf("processes %d and %d have session %s", owner, process, session)
					}
				}
				running.Go(func() { registerImpatiently(g, fsm.Origin{}, registrationOf(1, nonceOf(process)), &running, told) })
			}
			running.Wait()
		})
	}
	f(func(int) string { return "" })
	f(func(process int) string { return fmt.Sprint(process) })
}

// TestRepetitions: only a repetition that would change nothing stays out of the log, and only on a member that still leads.
func TestRepetitions(t *testing.T) {
	withSlowLeader(t, 0, func(t *testing.T, leader *slowLeader, g *registrar) {
		first, _ := g.register(t.Context(), fsm.Origin{}, registrationOf(1, "a"))
		f := func(origin fsm.Origin, asked api.Registration, wantEntries int64, want api.Code) (session api.SessionID) {
			t.Helper()
			before := leader.entries.Load()
			result, err := g.register(t.Context(), origin, asked)
			if entries := leader.entries.Load() - before; entries != wantEntries || api.CodeOf(err) != want {
				t.Fatalf("%d entries, %v", entries, err)
			}
			if err == nil {
				session = result.Node.Session
			}
			return session
		}
		if session := f(fsm.Origin{}, registrationOf(1, "a"), 0, ""); session != first.Node.Session {
			t.Errorf("the process had session %s, and has %s", first.Node.Session, session)
		}
		otherService := registrationOf(1, "a")
		otherService.Service = "another"
		f(fsm.Origin{}, otherService, 1, api.CodeServiceMismatch)
		f(fsm.Origin{BaseChange: 99}, registrationOf(1, "a"), 1, api.CodePrecondition)

		leader.log.Apply(ringstate.Status{Transitions: []ringstate.Transition{{Node: "n1", Session: first.Node.Session, Status: api.NodeDown}}})
		if session := f(fsm.Origin{}, registrationOf(1, "a"), 1, ""); session == first.Node.Session {
			t.Error("a node that was down has its old session")
		}
		leader.isDeposed.Store(true)
		f(fsm.Origin{}, registrationOf(1, "a"), 0, api.CodeNoLeader)
	})
}

// TestHalfClosedClient: a server cannot tell a client that has closed its sending side, as nc does, from one that has left.
func TestHalfClosedClient(t *testing.T) {
	withSlowLeader(t, time.Millisecond, func(t *testing.T, _ *slowLeader, g *registrar) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if result, err := g.register(ctx, fsm.Origin{}, registrationOf(1, "")); err != nil || !result.Created {
			t.Errorf("%+v, %v", result, err)
		}
	})
}

// A node may have seen the newest ring on a follower. An older one in the response would tell it that the members have lost changes.
func TestARepetitionHasTheNewestVersion(t *testing.T) {
	withSlowLeader(t, 0, func(t *testing.T, leader *slowLeader, g *registrar) {
		asked := api.Registration{ID: "n1", Address: "127.0.0.1:2001", Nonce: "first"}
		first, _ := g.register(t.Context(), fsm.By("node n1"), asked)
		leader.unapplied = ringstate.Register{Registration: api.Registration{ID: "n2", Address: "127.0.0.1:2002"}}
		again, err := g.register(t.Context(), fsm.By("node n1"), asked)
		if err != nil || again.Version.Number != first.Version.Number+1 || leader.entries.Load() != 1 {
			t.Errorf("after version %s, the repetition has %s, with %d entries: %v", first.Version, again.Version, leader.entries.Load(), err)
		}
	})
}
