package membership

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
	RegisterTimeout  = 5 * time.Second // of one attempt
	reportTimeout    = 10 * time.Second
	registerDelayMin = 100 * time.Millisecond
	RegisterDelayMax = 2 * time.Second
	// TakeoverGrace plus twice the TTL is how long a predecessor that has died may still look alive.
	TakeoverGrace = 5 * time.Second
)

// FinalRefusals are problems that every further attempt with the same registration would get again.
var FinalRefusals = []api.Code{
	api.CodeInvalid, api.CodeNodeIDInUse, api.CodeNodeRemoved, api.CodeAddressRefused, api.CodeStaleBoot,
	api.CodeServiceMismatch, api.CodeServiceUnknown, api.CodeUnsupported, api.CodeWrongCluster, api.CodeForbidden, api.CodeExistingData,
}

// PassingRefusals are problems that may end soon: when the control plane marks a predecessor as down, or the next ring arrives.
var PassingRefusals = []api.Code{api.CodeNodeAlive, api.CodeAddressInUse, api.CodeRingGeometry}

// register registers the node and sends the report that the control plane may ask for.
func (m *Membership) register(ctx context.Context) (memberState, error) {
	registration := m.newRegistration()
	began, seen := time.Now(), m.seenVersion()
	for attempt := 0; ; attempt++ {
		registered, err := m.registerOnce(ctx, registration)
		switch {
		case err == nil:
			m.compareRegistered(registered.Version, seen)
			m.compareZone(registered.Node.Zone)
			m.found.held = nil
			m.Accepted()
			return m.beginSession(ctx, registered), nil
		case m.isOlderStart(registration, err):
			if err := m.skipStarts(&registration, err); err != nil {
				return memberStopped, err
			}
			continue
		case m.isFinal(err, time.Since(began)):
			return memberStopped, fmt.Errorf("cannot join as node %s: %w", registration.ID, m.found.explain(err))
		}
		m.logRepeated("cannot register yet, retrying", attempt, err)
		if next := m.registerAfter(ctx, RegisterDelay(attempt)); next != memberRegistering {
			return next, nil
		}
	}
}

// compareZone warns if the node was given another zone than the cluster has for it: only the first registration sets the zone.
func (m *Membership) compareZone(kept string) {
	if given := m.Registration.Zone; given != "" && given != kept {
		m.Logger.Warn("the cluster keeps the zone that it has for this node", "kept", kept, "given", given,
			"to_change", fmt.Sprintf("stead ring plan --add %s:zone=%s --apply", m.Registration.ID, given))
	}
}

// newRegistration completes the registration by what is known of the cluster.
func (m *Membership) newRegistration() api.Registration {
	registration := m.Registration
	registration.Reports, registration.Mark = true, m.mark().Value()
	registration.Holds, registration.Unimported = m.found.held, m.found.file != ""
	if opened := m.Slots.Replicated(); opened != nil {
		registration.State = opened.State
	}
	view := m.Slots.View()
	registration.Cluster, registration.SlotBits = view.Table.Cluster, view.Settings.SlotBits
	return registration
}

func (m *Membership) registerOnce(ctx context.Context, registration api.Registration) (api.RegisterResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, RegisterTimeout)
	defer cancel()
	registered, err := m.Control.Register(ctx, registration)
	if err == nil && registered.Level > 0 && registered.Level < api.LevelLowest {
		err = api.NewProblem(api.CodeUnsupported, "the cluster is at level %d, and this build needs level %d", registered.Level, api.LevelLowest).
			WithNext("upgrade all members before the nodes")
	}
	if err == nil {
		m.Counts.Registrations.Add(1)
		m.archive.Take(registered.Archive)
		m.Current.Store(&registered)
		m.level.Store(int64(registered.Level))
		m.Limits.Replace(registered.Restrictions, m.Slots.View())
	}
	return registered, err
}

// isFinal reports whether it is pointless to register again after having tried for some time. A node that replaces one
// that died has to wait until the control plane marks that one as down. A node that was registered knows that its
// cluster exists: if it reaches another one, or one without its service, the addresses of the control plane are wrong, not the node. If the
// cluster has another number of slots, it was rebuilt, and the next ring says so.
func (m *Membership) isFinal(err error, tried time.Duration) bool {
	code := api.CodeOf(err)
	isOtherCluster := code == api.CodeWrongCluster || code == api.CodeServiceUnknown || code == api.CodeRingGeometry
	if isOtherCluster && m.Current.Load() != nil {
		return false
	}
	if slices.Contains(PassingRefusals, code) || code == api.CodeNodeIDInUse && m.Registration.Replace {
		return tried > 2*m.ttl()+TakeoverGrace
	}
	return slices.Contains(FinalRefusals, code)
}

// RegisterDelay grows exponentially with the attempts up to a maximum, and is random above a minimum.
func RegisterDelay(attempt int) time.Duration {
	ceiling := min(registerDelayMin<<min(attempt, 10), RegisterDelayMax)
	return registerDelayMin/2 + rand.N(ceiling)
}

// registerAfter waits, and then has the node register again.
func (m *Membership) registerAfter(ctx context.Context, delay time.Duration) memberState {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	if !m.wait(ctx, timer.C) {
		return memberStopped
	}
	return memberRegistering
}

// beginSession sends the node's report and informs the engine. If the report fails the node registers again.
func (m *Membership) beginSession(ctx context.Context, registered api.RegisterResponse) memberState {
	if err := m.report(ctx, registered); err != nil {
		m.Logger.Warn("report failed, registering again", "error", err)
		return m.registerAfter(ctx, RegisterDelay(0))
	}
	if err := m.continueMark(registered); err != nil {
		return memberStopped // the log has failed, and with it the node
	}
	if opened := m.Slots.Replicated(); opened != nil {
		opened.Engine.Registered(registered.Cursor)
	}
	m.Logger.Info("registered", "address", m.Registration.Address, "session", registered.Session, "version", registered.Version, "note", registered.Note)
	return memberBeating
}

// report sends what the node acted on before the current generation, if the control plane asks for it. It does so
// after its state was restored from a snapshot: only the nodes know which slots it gave them after that snapshot.
func (m *Membership) report(ctx context.Context, registered api.RegisterResponse) error {
	generation := registered.Version.Generation
	opened := m.Slots.Replicated()
	var former []api.SlotConfig
	if opened != nil {
		former = opened.Engine.EndGeneration(generation)
	}
	if registered.Report {
		ctx, cancel := context.WithTimeout(ctx, reportTimeout)
		defer cancel()
		var err error
		if opened != nil {
			err = m.Control.ReportSlots(ctx, m.Registration.ID, api.SlotReport{Session: registered.Session, Slots: former})
		} else {
			err = m.Control.Report(ctx, m.Registration.ID, registered.Session, m.Slots.Ring.Current.Load().RingBefore(generation))
		}
		if err != nil {
			return err
		}
		m.Logger.Info("reported the slots held before the restore", "generation", generation, "slots", len(former))
	}
	m.Slots.Ring.MarkReported(generation, registered.Report)
	return nil
}

var errNoSession = errors.New("cannot propose: the node is not registered")

// Propose implements replication.Control: it proposes slot configurations in the session of the last registration. If the control plane
// no longer knows the session, the node registers again.
func (m *Membership) Propose(ctx context.Context, proposals []api.SlotProposal) (api.ProposalResults, error) {
	registered := m.Current.Load()
	if registered == nil {
		return api.ProposalResults{}, errNoSession
	}
	asked := api.SlotProposals{
		Node: m.Registration.ID, Session: registered.Session, Generation: registered.Cursor.Generation,
		SlotBits: m.Slots.View().Settings.SlotBits, Proposals: proposals,
	}
	if opened := m.Slots.Replicated(); opened != nil && opened.Peers != nil {
		asked.PeersHeard = new(opened.Peers.HeardLately(time.Now()))
	}
	verdicts, err := m.Control.ProposeSlots(ctx, asked)
	if isSessionLost(err) {
		m.Wake()
	}
	return verdicts, err
}
