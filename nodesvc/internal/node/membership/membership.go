// Package membership keeps a node in its cluster: it registers the node, sends its heartbeats, and takes it out of service. It keeps what
// the responses say, such as the cluster's level.
package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/site"
	"github.com/stead-io/stead/nodesvc/internal/archiving"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node/controlclient"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/loadmeter"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// LeaveCallTimeout limits each call with which a node takes leave of the control plane: the node must stop in time
// even if the control plane does not respond.
const LeaveCallTimeout = time.Second

// memberState is a state of a node's membership.
type memberState uint8

const (
	memberWaiting     memberState = iota // for the first ring, a healthy service and, with a Service, open slots
	memberSurveying                      // for data from before Stead
	memberRegistering                    // until the control plane accepts the node or refuses it for good
	memberBeating                        // registered, and sending heartbeats
	memberStopped                        // the node is leaving, has failed or was refused
)

// Config has the parts of a node that its Membership reports on.
type Config struct {
	Control      controlclient.Plane
	Registration api.Registration  // without the fields that depend on the ring
	Conditions   []<-chan struct{} // all are closed before the node registers
	DrainWait    time.Duration     // see nodesvc.Config
	Accepted     func()            // is called after each registration, before the session begins
	OldData      OldData

	Dir       *datadir.Dir
	Slots     *nodeslots.Slots
	Life      *lifecycle.Lifecycle
	Unhealthy func(time.Time) string // why the node must not count as alive; "" if it may
	Limits    *limits.Source
	Enforces  api.Enforcement
	Served    *atomic.Uint64 // requests
	Meter     *loadmeter.Meter
	ReadFiles func() *api.FileReport   // may be nil
	Programs  func() api.ProgramReport // may be nil
	Logger    *slog.Logger
}

// Membership keeps a node registered with the control plane: run goes through the states until the node leaves.
type Membership struct {
	Config
	archive *archiving.Agent
	lost    *lostPeers
	Counts  struct{ Registrations, Beats, BeatFailures atomic.Uint64 }
	failed  <-chan struct{} // closed when the node has failed

	Current atomic.Pointer[api.RegisterResponse] // the last registration that was accepted; nil before the first
	level   atomic.Int64                         // of the cluster, as far as it is known

	Erasures   chan struct{} // holds a token after a beat has learned of erasures
	hasDomains atomic.Bool   // see api.BeatResponse.Domains
	shortDisks atomic.Pointer[api.ShortDisks]
	saveWaits  atomic.Value // an api.SaveWaits
	Site       site.Site
	moves      movesReport
	alarms     keyalarms.Report
	files      filesReport
	marks      markReport
	Store      StoreReport
	older      controlWatch
	found      findings
	challenge  uint64        // of the last response to a beat; only run uses it
	wakeUps    chan struct{} // holds a token after wake
	leaving    chan struct{} // closed by stop
	// stopping is set when the node was told to stop, and the heartbeats say so. The node may hand over slots for a while
	// before leaving is closed.
	stopping atomic.Bool
	stopped  chan struct{}      // closed when run has returned
	abort    context.CancelFunc // cancels the context of run
}

// New returns a Membership. The caller calls Attach, Begin and Run.
func New(config Config) *Membership {
	return &Membership{
		Config:   config,
		lost:     newLostPeers(),
		files:    filesReport{read: config.ReadFiles},
		failed:   config.Life.Failure.Failed(),
		Erasures: make(chan struct{}, 1),
		wakeUps:  make(chan struct{}, 1),
		leaving:  make(chan struct{}),
		stopped:  make(chan struct{}),
	}
}

// Attach adds the parts that need the Membership themselves.
func (m *Membership) Attach(alarms *keyalarms.Alarms, archive *archiving.Agent) {
	m.alarms.Alarms, m.archive = alarms, archive
}

// Begin returns the context for Run. saved is the version of the ring on the node's disk, or zero.
func (m *Membership) Begin(ctx context.Context, saved api.Version) context.Context {
	m.older.saved = saved
	ctx, m.abort = context.WithCancel(ctx)
	return ctx
}

// Run returns when the node leaves or fails. The error is the control plane's final refusal to register the node.
func (m *Membership) Run(ctx context.Context) (err error) {
	defer m.moves.running.Wait()
	defer m.alarms.Wait()
	defer close(m.stopped)
	state := memberWaiting
	for state != memberStopped {
		switch state {
		case memberWaiting:
			state = m.awaitConditions(ctx)
		case memberSurveying:
			state, err = m.survey(ctx)
		case memberRegistering:
			state, err = m.register(ctx)
		case memberBeating:
			state = m.sendBeats(ctx)
		}
	}
	return err
}

// awaitConditions waits until the node may register. It needs a ring first, because a store must never register with a
// cluster other than its own.
func (m *Membership) awaitConditions(ctx context.Context) memberState {
	for _, condition := range m.Conditions {
		select {
		case <-condition:
		case <-m.leaving:
			return memberStopped
		case <-m.failed:
			return memberStopped
		case <-ctx.Done():
			return memberStopped
		}
	}
	return memberSurveying
}

// sendBeats sends heartbeats in the current session until the control plane no longer knows it. A heartbeat that
// fails is not repeated: the next one follows on time.
func (m *Membership) sendBeats(ctx context.Context) memberState {
	registered := m.Current.Load()
	interval := time.Duration(registered.BeatEvery)
	if interval <= 0 {
		interval = api.NodeBeatInterval
	}
	ticker := pace.NewTicker(min(interval, m.ttl()/2))
	defer ticker.Stop()
	failures := 0
	for {
		err := m.beat(ctx, registered.Session)
		switch {
		case isSessionLost(err):
			m.Logger.Warn("control plane does not know the session, registering again", "error", err)
			return m.registerAfter(ctx, RegisterDelay(0))
		case errors.Is(err, errOlderRing):
			m.Logger.Info("registering again", "reason", err)
			return m.registerAfter(ctx, RegisterDelay(0))
		case err != nil:
			m.logRepeated("heartbeat failed", failures, err)
			failures++
		case failures > 0:
			m.Logger.Info("heartbeats succeed again", "failures", failures)
			failures = 0
		}
		if !m.wait(ctx, ticker.C) {
			return memberStopped
		}
		if m.noteImports() {
			m.Logger.Info("no file from before Stead is left; other nodes can join")
			return memberRegistering
		}
	}
}

// beat sends one heartbeat. If the node is unhealthy the heartbeat says why, and beat returns that as an error.
func (m *Membership) beat(ctx context.Context, session api.SessionID) error {
	beat := api.Beat{Session: session, Stopping: m.stopping.Load(), Load: &api.Load{Requests: m.Served.Load(), Bytes: m.Store.Bytes.Load()}}
	beat.Links = m.links(time.Now())
	if opened := m.Slots.Opened.Load(); opened != nil {
		beat.Moves = m.moves.of(opened.Engine, time.Now())
		beat.Alarms = m.alarms.Next(time.Now())
	}
	if m.Programs != nil {
		beat.Load.Programs = new(m.Programs())
	}
	beat.Files = m.files.next(time.Now())
	beat.Archive = m.archive.Report()
	if view := m.Slots.View(); view != nil {
		beat.Slots = m.Meter.Next(view.Table.Bits.Slots(), time.Now())
		m.Site.Ask(&beat, view.Settings)
	}
	beat.Mark = m.marks.next(m.mark())
	beat.Store = m.WithLostRing(m.Store.next(time.Now()))
	beat.Restrictions, beat.Enforces = m.Limits.Restrictions.Revision(), m.Enforces
	if reason := m.Unhealthy(time.Now()); reason != "" {
		beat.Unhealthy = api.Truncate(reason)
	}
	ctx, cancel := context.WithTimeout(ctx, m.ttl())
	defer cancel()
	seen := m.seenVersion()
	beat.Time, beat.Challenge, beat.Level = time.Now(), new(m.challenge), api.LevelSupported
	response, err := m.Control.Beat(ctx, m.Registration.ID, beat)
	if err != nil {
		m.Counts.BeatFailures.Add(1)
		return err
	}
	m.takeChallenge(response.Challenge)
	m.Slots.Ring.NoteLeaderVersion(response.Version)
	m.level.Store(int64(response.Level))
	m.hasDomains.Store(response.Domains)
	m.shortDisks.Store(response.ShortDisks)
	m.saveWaits.Store(response.SaveWaits)
	m.Site.Learn(response)
	m.archive.Take(response.Archive)
	if response.Erasures && len(m.Erasures) < cap(m.Erasures) { // only beats send
		m.Erasures <- struct{}{}
	}
	if m.Limits.Replace(response.Restrictions, m.Slots.View()) {
		m.Wake() // the control plane waits until a heartbeat names the new revision
	}
	m.Counts.Beats.Add(1)
	if m.older.isNews(response.Version, seen) {
		return errOlderRing
	}
	if beat.Unhealthy != "" {
		return fmt.Errorf("the node is unhealthy: %s", beat.Unhealthy)
	}
	return nil
}

// takeChallenge keeps a number for the next heartbeat. That follows at once, unless the last one has repeated a number without success.
func (m *Membership) takeChallenge(number uint64) {
	if number != 0 && m.challenge == 0 {
		m.Wake()
	}
	m.challenge = number
}

const (
	// movesInterval is how often it is found out which slots move: that reads every slot, and the disk.
	movesInterval = time.Second
	// movesWait is how long a beat waits for that. After it, the beat says what was last known.
	movesWait = 100 * time.Millisecond
)

// movesReport is what beats say about slots that move.
type movesReport struct {
	latest  atomic.Pointer[api.Moves] // nil: not known yet
	running sync.WaitGroup

	began time.Time     // when the latest was asked for
	done  chan struct{} // closed when it is there; nil: it was never asked for
}

func (r *movesReport) of(slots nodeslots.Engine, now time.Time) *api.Moves {
	if now.Sub(r.began) >= movesInterval && !r.isRunning() {
		done := make(chan struct{})
		r.began, r.done = now, done
		r.running.Go(func() {
			defer close(done)
			moves := slots.Moves()
			r.latest.Store(&moves)
		})
	}
	select {
	case <-r.done:
	case <-time.After(movesWait):
	}
	return r.latest.Load()
}

func (r *movesReport) isRunning() bool {
	if r.done == nil {
		return false
	}
	select {
	case <-r.done:
		return false
	default:
		return true
	}
}

// isSessionLost reports whether the control plane refused a call because it does not know the node or its session: the
// node must register again.
func isSessionLost(err error) bool {
	code := api.CodeOf(err)
	return code == api.CodeNodeUnknown || code == api.CodeUnknownSession
}

// Wake ends the current wait between two heartbeats or attempts to register.
func (m *Membership) Wake() {
	select {
	case m.wakeUps <- struct{}{}:
	default: // a wake-up is pending already
	}
}

// wait waits for a tick or for wake. It returns false if the membership has to stop instead.
func (m *Membership) wait(ctx context.Context, tick <-chan time.Time) bool {
	select {
	case <-tick:
		return true
	case <-m.wakeUps:
		return true
	case <-m.leaving:
	case <-m.failed:
	case <-ctx.Done():
	}
	return false
}

// stop ends run, after a heartbeat in progress: none may arrive after deregister has announced that the node leaves.
func (m *Membership) stop(ctx context.Context) {
	close(m.leaving)
	ctx, cancel := context.WithTimeout(ctx, LeaveCallTimeout)
	defer cancel()
	select {
	case <-m.stopped:
	case <-ctx.Done():
		m.abort()
	}
}

// deregister removes the node from the ring if it has no slots left. Otherwise, or if that fails, it announces that
// the node is leaving: the control plane then marks it as down at once, not after its TTL.
func (m *Membership) deregister(ctx context.Context, empty bool) {
	if empty {
		bounded, cancel := context.WithTimeout(ctx, LeaveCallTimeout)
		_, err := m.Control.Remove(bounded, m.Registration.ID, false)
		cancel()
		if err == nil {
			m.Logger.Info("left the ring")
			return
		}
		m.Logger.Warn("cannot remove the node from the ring", "error", err)
	}
	bounded, cancel := context.WithTimeout(ctx, LeaveCallTimeout)
	defer cancel()
	leave := api.Beat{Session: m.Current.Load().Session, Leaving: true, Mark: m.mark().Value()}
	if _, err := m.Control.Beat(bounded, m.Registration.ID, leave); err != nil {
		m.Logger.Warn("cannot announce that the node is leaving", "error", err)
		return
	}
	m.Logger.Info("announced that the node is leaving")
}

// logRepeated logs the first of several failures in a row as a warning, the others at debug level.
func (m *Membership) logRepeated(message string, earlier int, err error) {
	level := slog.LevelDebug
	if earlier == 0 {
		level = slog.LevelWarn
	}
	m.Logger.Log(context.Background(), level, message, "error", err)
}

func (m *Membership) ttl() time.Duration { return time.Duration(m.Registration.TTL) }
