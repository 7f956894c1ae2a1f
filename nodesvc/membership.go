package nodesvc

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
	"github.com/stead-io/stead/nodesvc/internal/controlclient"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/loadmeter"
)

// leaveCallTimeout limits each call with which a node takes leave of the control plane: the node must stop in time
// even if the control plane does not respond.
const leaveCallTimeout = time.Second

// memberState is a state of a node's membership.
type memberState uint8

const (
	memberWaiting     memberState = iota // for the first ring, a healthy service and, with a Service, open slots
	memberRegistering                    // until the control plane accepts the node or refuses it for good
	memberBeating                        // registered, and sending heartbeats
	memberStopped                        // the node is leaving, has failed or was refused
)

// membership keeps a node registered with the control plane: run goes through the states until the node leaves.
type membership struct {
	control      controlclient.Plane
	registration api.Registration // without the fields that depend on the ring
	dir          *dataDir
	slots        *nodeSlots
	unhealthy    func(time.Time) string // why the node must not count as alive; "" if it may
	accepted     func()                 // is called after each registration, before the session begins
	lost         *lostPeers
	limits       *limits.Source
	archive      *archiving.Agent
	enforces     api.Enforcement
	stats        *counters
	meter        *loadmeter.Meter
	logger       *slog.Logger

	conditions []<-chan struct{} // all are closed before the node registers
	failed     <-chan struct{}   // closed when the node has failed

	current atomic.Pointer[api.RegisterResponse] // the last registration that was accepted; nil before the first
	level   atomic.Int64                         // of the cluster, as far as it is known

	erasures   chan struct{} // holds a token after a beat has learned of erasures
	hasDomains atomic.Bool   // see api.BeatResponse.Domains
	shortDisks atomic.Pointer[api.ShortDisks]
	saveWaits  atomic.Value // an api.SaveWaits
	site       site.Site
	moves      movesReport
	alarms     keyalarms.Report
	files      filesReport
	programs   func() api.ProgramReport // may be nil
	marks      markReport
	store      storeReport
	older      controlWatch
	challenge  uint64        // of the last response to a beat; only run uses it
	wakeUps    chan struct{} // holds a token after wake
	leaving    chan struct{} // closed by stop
	// stopping is set when the node was told to stop, and the heartbeats say so. The node may hand over slots for a while
	// before leaving is closed.
	stopping atomic.Bool
	stopped  chan struct{}      // closed when run has returned
	abort    context.CancelFunc // cancels the context of run
}

// run returns when the node leaves or fails. The error is the control plane's final refusal to register the node.
func (m *membership) run(ctx context.Context) (err error) {
	defer m.moves.running.Wait()
	defer m.alarms.Wait()
	defer close(m.stopped)
	state := memberWaiting
	for state != memberStopped {
		switch state {
		case memberWaiting:
			state = m.awaitConditions(ctx)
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
func (m *membership) awaitConditions(ctx context.Context) memberState {
	for _, condition := range m.conditions {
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
	return memberRegistering
}

// sendBeats sends heartbeats in the current session until the control plane no longer knows it. A heartbeat that
// fails is not repeated: the next one follows on time.
func (m *membership) sendBeats(ctx context.Context) memberState {
	registered := m.current.Load()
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
			m.logger.Warn("control plane does not know the session, registering again", "error", err)
			return m.registerAfter(ctx, registerDelay(0))
		case errors.Is(err, errOlderRing):
			m.logger.Info("registering again", "reason", err)
			return m.registerAfter(ctx, registerDelay(0))
		case err != nil:
			m.logRepeated("heartbeat failed", failures, err)
			failures++
		case failures > 0:
			m.logger.Info("heartbeats succeed again", "failures", failures)
			failures = 0
		}
		if !m.wait(ctx, ticker.C) {
			return memberStopped
		}
	}
}

// beat sends one heartbeat. If the node is unhealthy the heartbeat says why, and beat returns that as an error.
func (m *membership) beat(ctx context.Context, session api.SessionID) error {
	beat := api.Beat{Session: session, Stopping: m.stopping.Load(), Load: &api.Load{Requests: m.stats.served.Load(), Bytes: m.store.bytes.Load()}}
	beat.Links = m.links(time.Now())
	if opened := m.slots.opened.Load(); opened != nil {
		beat.Moves = m.moves.of(opened.engine, time.Now())
		beat.Alarms = m.alarms.Next(time.Now())
	}
	if m.programs != nil {
		beat.Load.Programs = new(m.programs())
	}
	beat.Files = m.files.next(time.Now())
	beat.Archive = m.archive.Report()
	if view := m.slots.view(); view != nil {
		beat.Slots = m.meter.Next(view.Table.Bits.Slots(), time.Now())
		m.site.Ask(&beat, view.Settings)
	}
	beat.Mark = m.marks.next(m.mark())
	beat.Store = m.withLostRing(m.store.next(time.Now()))
	beat.Restrictions, beat.Enforces = m.limits.Restrictions.Revision(), m.enforces
	if reason := m.unhealthy(time.Now()); reason != "" {
		beat.Unhealthy = api.Truncate(reason)
	}
	ctx, cancel := context.WithTimeout(ctx, m.ttl())
	defer cancel()
	seen := m.seenVersion()
	beat.Time, beat.Challenge, beat.Level = time.Now(), new(m.challenge), api.LevelSupported
	response, err := m.control.Beat(ctx, m.registration.ID, beat)
	if err != nil {
		m.stats.beatFailures.Add(1)
		return err
	}
	m.takeChallenge(response.Challenge)
	m.level.Store(int64(response.Level))
	m.hasDomains.Store(response.Domains)
	m.shortDisks.Store(response.ShortDisks)
	m.saveWaits.Store(response.SaveWaits)
	m.site.Learn(response)
	m.archive.Take(response.Archive)
	if response.Erasures && len(m.erasures) < cap(m.erasures) { // only beats send
		m.erasures <- struct{}{}
	}
	if m.limits.Replace(response.Restrictions, m.slots.view()) {
		m.wake() // the control plane waits until a heartbeat names the new revision
	}
	m.stats.beats.Add(1)
	if m.older.isNews(response.Version, seen) {
		return errOlderRing
	}
	if beat.Unhealthy != "" {
		return fmt.Errorf("the node is unhealthy: %s", beat.Unhealthy)
	}
	return nil
}

// takeChallenge keeps a number for the next heartbeat. That follows at once, unless the last one has repeated a number without success.
func (m *membership) takeChallenge(number uint64) {
	if number != 0 && m.challenge == 0 {
		m.wake()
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

func (r *movesReport) of(slots engine, now time.Time) *api.Moves {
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

// wake ends the current wait between two heartbeats or attempts to register.
func (m *membership) wake() {
	select {
	case m.wakeUps <- struct{}{}:
	default: // a wake-up is pending already
	}
}

// wait waits for a tick or for wake. It returns false if the membership has to stop instead.
func (m *membership) wait(ctx context.Context, tick <-chan time.Time) bool {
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
func (m *membership) stop(ctx context.Context) {
	close(m.leaving)
	ctx, cancel := context.WithTimeout(ctx, leaveCallTimeout)
	defer cancel()
	select {
	case <-m.stopped:
	case <-ctx.Done():
		m.abort()
	}
}

// deregister removes the node from the ring if it has no slots left. Otherwise, or if that fails, it announces that
// the node is leaving: the control plane then marks it as down at once, not after its TTL.
func (m *membership) deregister(ctx context.Context, empty bool) {
	if empty {
		bounded, cancel := context.WithTimeout(ctx, leaveCallTimeout)
		_, err := m.control.Remove(bounded, m.registration.ID, false)
		cancel()
		if err == nil {
			m.logger.Info("left the ring")
			return
		}
		m.logger.Warn("cannot remove the node from the ring", "error", err)
	}
	bounded, cancel := context.WithTimeout(ctx, leaveCallTimeout)
	defer cancel()
	leave := api.Beat{Session: m.current.Load().Session, Leaving: true, Mark: m.mark().Value()}
	if _, err := m.control.Beat(bounded, m.registration.ID, leave); err != nil {
		m.logger.Warn("cannot announce that the node is leaving", "error", err)
		return
	}
	m.logger.Info("announced that the node is leaving")
}

// logRepeated logs the first of several failures in a row as a warning, the others at debug level.
func (m *membership) logRepeated(message string, earlier int, err error) {
	level := slog.LevelDebug
	if earlier == 0 {
		level = slog.LevelWarn
	}
	m.logger.Log(context.Background(), level, message, "error", err)
}

func (m *membership) ttl() time.Duration { return time.Duration(m.registration.TTL) }
