package nodesvc

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	registerTimeout  = 5 * time.Second // of one attempt
	reportTimeout    = 10 * time.Second
	registerDelayMin = 100 * time.Millisecond
	registerDelayMax = 2 * time.Second
	// takeoverGrace plus twice the TTL is how long a predecessor that has died may still look alive.
	takeoverGrace = 5 * time.Second
)

// finalRefusals are problems that every further attempt with the same registration would get again.
var finalRefusals = []api.Code{
	api.CodeInvalid, api.CodeNodeIDInUse, api.CodeNodeRemoved, api.CodeAddressRefused, api.CodeStaleBoot,
	api.CodeServiceMismatch, api.CodeUnsupported, api.CodeWrongCluster, api.CodeForbidden,
}

// passingRefusals are problems that may end soon: when the control plane marks a predecessor as down, or the next ring arrives.
var passingRefusals = []api.Code{api.CodeNodeAlive, api.CodeAddressInUse, api.CodeRingGeometry}

// register registers the node and sends the report that the control plane may ask for.
func (m *membership) register(ctx context.Context) (memberState, error) {
	registration := m.newRegistration()
	began, seen := time.Now(), m.seenVersion()
	for attempt := 0; ; attempt++ {
		registered, err := m.registerOnce(ctx, registration)
		switch {
		case err == nil:
			m.compareRegistered(registered.Version, seen)
			m.compareZone(registered.Node.Zone)
			m.accepted()
			return m.beginSession(ctx, registered), nil
		case m.isOlderStart(registration, err):
			if err := m.skipStarts(&registration, err); err != nil {
				return memberStopped, err
			}
			continue
		case m.isFinal(err, time.Since(began)):
			return memberStopped, fmt.Errorf("cannot join as node %s: %w", registration.ID, err)
		}
		m.logRepeated("cannot register yet, retrying", attempt, err)
		if next := m.registerAfter(ctx, registerDelay(attempt)); next != memberRegistering {
			return next, nil
		}
	}
}

// compareZone warns if the node was given another zone than the cluster has for it: only the first registration sets the zone.
func (m *membership) compareZone(kept string) {
	if given := m.registration.Zone; given != "" && given != kept {
		m.logger.Warn("the cluster keeps the zone that it has for this node", "kept", kept, "given", given,
			"to_change", fmt.Sprintf("stead ring plan --add %s:zone=%s --apply", m.registration.ID, given))
	}
}

// newRegistration completes the registration by what is known of the cluster.
func (m *membership) newRegistration() api.Registration {
	registration := m.registration
	registration.Reports, registration.Mark = true, m.mark().Value()
	if opened := m.slots.replicated(); opened != nil {
		registration.State = opened.state
	}
	view := m.slots.view()
	registration.Cluster, registration.SlotBits = view.Table.Cluster, view.Settings.SlotBits
	return registration
}

func (m *membership) registerOnce(ctx context.Context, registration api.Registration) (api.RegisterResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	registered, err := m.control.Register(ctx, registration)
	if err == nil && registered.Level > 0 && registered.Level < api.LevelOldest {
		err = api.NewProblem(api.CodeUnsupported, "the cluster is at level %d, and this build needs level %d", registered.Level, api.LevelOldest).
			WithNext("upgrade all members before the nodes")
	}
	if err == nil {
		m.stats.registrations.Add(1)
		m.archive.Take(registered.Archive)
		m.current.Store(&registered)
		m.level.Store(int64(registered.Level))
		m.limits.Replace(registered.Restrictions, m.slots.view())
	}
	return registered, err
}

// isFinal reports whether it is pointless to register again after having tried for some time. A node that replaces one
// that died has to wait until the control plane marks that one as down. A node that was registered knows that its
// cluster exists: if it reaches another one, the addresses of the control plane are wrong, not the node. If the
// cluster has another number of slots, it was rebuilt, and the next ring says so.
func (m *membership) isFinal(err error, tried time.Duration) bool {
	code := api.CodeOf(err)
	if (code == api.CodeWrongCluster || code == api.CodeRingGeometry) && m.current.Load() != nil {
		return false
	}
	if slices.Contains(passingRefusals, code) || code == api.CodeNodeIDInUse && m.registration.Replace {
		return tried > 2*m.ttl()+takeoverGrace
	}
	return slices.Contains(finalRefusals, code)
}

// registerDelay grows exponentially with the attempts up to a maximum, and is random above a minimum.
func registerDelay(attempt int) time.Duration {
	ceiling := min(registerDelayMin<<min(attempt, 10), registerDelayMax)
	return registerDelayMin/2 + rand.N(ceiling)
}

// registerAfter waits, and then has the node register again.
func (m *membership) registerAfter(ctx context.Context, delay time.Duration) memberState {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	if !m.wait(ctx, timer.C) {
		return memberStopped
	}
	return memberRegistering
}

// beginSession sends the node's report and informs the engine. If the report fails the node registers again.
func (m *membership) beginSession(ctx context.Context, registered api.RegisterResponse) memberState {
	if err := m.report(ctx, registered); err != nil {
		m.logger.Warn("report failed, registering again", "error", err)
		return m.registerAfter(ctx, registerDelay(0))
	}
	if err := m.continueMark(registered); err != nil {
		return memberStopped // the log has failed, and with it the node
	}
	if opened := m.slots.replicated(); opened != nil {
		opened.engine.Registered(registered.Cursor)
	}
	m.logger.Info("registered", "address", m.registration.Address, "session", registered.Session, "version", registered.Version, "note", registered.Note)
	return memberBeating
}

// report sends what the node acted on before the current generation, if the control plane asks for it. It does so
// after its state was restored from a snapshot: only the nodes know which slots it gave them after that snapshot.
func (m *membership) report(ctx context.Context, registered api.RegisterResponse) error {
	generation := registered.Version.Generation
	opened := m.slots.replicated()
	var former []api.SlotConfig
	if opened != nil {
		former = opened.engine.EndGeneration(generation)
	}
	if registered.Report {
		ctx, cancel := context.WithTimeout(ctx, reportTimeout)
		defer cancel()
		var err error
		if opened != nil {
			err = m.control.ReportSlots(ctx, m.registration.ID, api.SlotReport{Session: registered.Session, Slots: former})
		} else {
			err = m.control.Report(ctx, m.registration.ID, registered.Session, m.slots.ring.current.Load().ringBefore(generation))
		}
		if err != nil {
			return err
		}
		m.logger.Info("reported the slots held before the restore", "generation", generation, "slots", len(former))
	}
	m.slots.ring.markReported(generation)
	return nil
}

var errNoSession = errors.New("cannot propose: the node is not registered")

// Propose implements replication.Control: it proposes slot configurations in the session of the last registration. If the control plane
// no longer knows the session, the node registers again.
func (m *membership) Propose(ctx context.Context, proposals []api.SlotProposal) (api.ProposalResults, error) {
	registered := m.current.Load()
	if registered == nil {
		return api.ProposalResults{}, errNoSession
	}
	asked := api.SlotProposals{
		Node: m.registration.ID, Session: registered.Session, Generation: registered.Cursor.Generation,
		SlotBits: m.slots.view().Settings.SlotBits, Proposals: proposals,
	}
	if opened := m.slots.replicated(); opened != nil && opened.peers != nil {
		asked.PeersHeard = new(opened.peers.HeardLately(time.Now()))
	}
	verdicts, err := m.control.ProposeSlots(ctx, asked)
	if isSessionLost(err) {
		m.wake()
	}
	return verdicts, err
}
