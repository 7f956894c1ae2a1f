package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/pace"
)

// OldData finds what a service has from before Stead. The node names it in its registration, and the control plane refuses the node if
// other nodes would serve those keys as empty. Each field may be nil.
//
// The node stores nothing about this. Until the cluster has accepted it, each start is a first one.
type OldData struct {
	// HeldSlots returns those of some slots of which the service has state. It is called when the service is healthy.
	HeldSlots func(context.Context, []api.Slot) ([]api.Slot, error)
	// File returns a file or directory of a key that no sidecar has put there, or "". It leaves out the kinds of files that a node of the
	// former kind has replicated.
	File func(former api.Kind) (path string)
}

// findings are what the node has found of OldData. Only Run changes them.
type findings struct {
	held []api.Slot // until the cluster has accepted them
	file string
}

// explain adds the findings to the refusal of a registration.
func (f findings) explain(refusal error) error {
	problem, isProblem := errors.AsType[*api.Problem](refusal)
	if isProblem && problem.Code == api.CodeInvalid && (problem.Field == "holds" || problem.Field == "unimported") {
		refusal = api.NewProblem(api.CodeUnsupported, "the members cannot take over such data").WithNext("upgrade all members before the nodes")
	}
	switch {
	case len(f.held) > 0:
		return fmt.Errorf("its service has state of %d slots from before Stead, which is unchanged: %w", len(f.held), refusal)
	case f.file != "":
		return fmt.Errorf("its service has files from before Stead, such as %s, which are unchanged: %w", f.file, refusal)
	}
	return refusal
}

// survey looks for old data before the first registration of this process.
func (m *Membership) survey(ctx context.Context) (memberState, error) {
	ctx, cancel := m.untilStopped(ctx)
	defer cancel()
	held, err := m.findHeldSlots(ctx)
	m.found = findings{held: held, file: m.oldFile("")}
	if err == nil && (len(held) > 0 || m.found.file != "") {
		err = m.ignoreOwnData(ctx)
	}
	switch {
	case ctx.Err() != nil:
		return memberStopped, nil
	case err != nil:
		return memberStopped, fmt.Errorf("cannot join as node %s: %w", m.Registration.ID, err)
	case m.found.file != "":
		m.Logger.Warn("the service has files from before Stead; no other node can join until the cluster has them", "example", m.found.file,
			"next", "bring the databases into the cluster with stead import --sqlite PATTERN, or move them away")
	}
	return memberRegistering, nil
}

// untilStopped returns a context that also ends when the node leaves or fails.
func (m *Membership) untilStopped(parent context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(parent)
	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel()
		select {
		case <-m.leaving:
		case <-m.failed:
		case <-ctx.Done():
		}
	})
	return ctx, func() { cancel(); watching.Wait() }
}

func (m *Membership) oldFile(former api.Kind) string {
	if m.OldData.File == nil {
		return ""
	}
	return m.OldData.File(former)
}

// findHeldSlots asks the service for all slots that the node does not have yet, if this is its first start. A store in memory is new at
// each start, so only the ring can tell then.
func (m *Membership) findHeldSlots(ctx context.Context) ([]api.Slot, error) {
	table := m.Slots.View().Table
	isOwn := func(node ring.Node) bool { return node.ID == m.Registration.ID }
	hasJoined := m.Dir.Identity.Kind != "" || m.Registration.Volatile && slices.ContainsFunc(table.Nodes, isOwn)
	if m.OldData.HeldSlots == nil || hasJoined || m.Slots.Replicated() == nil {
		return nil, nil
	}
	var others []api.Slot
	for number := range table.Bits.Slots() {
		if primary, _ := table.Node(table.Primary(api.Slot(number))); !isOwn(primary) {
			others = append(others, api.Slot(number))
		}
	}
	if slices.Contains(table.Owners, ring.NoNode) {
		defer m.announceSurvey(ctx)()
	}
	held, err := m.OldData.HeldSlots(ctx, others)
	if err == nil {
		return held, nil
	}
	if refusal := m.sendNotice(ctx); api.CodeOf(refusal) == api.CodeServiceMismatch { // that is the likelier cause
		return nil, refusal
	}
	return nil, err
}

// sendNotice tells the leader that the node is about to register. It returns the leader's refusal.
func (m *Membership) sendNotice(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, RegisterTimeout)
	defer cancel()
	notice := m.newRegistration()
	notice.Surveying = true
	_, err := m.Control.Register(ctx, notice)
	return err
}

// announceSurvey has the leader delay the first ring until stop is called: a full service responds more slowly than the empty ones that
// were started with it. If the leader does not get the message, the node may come too late, and is then refused.
func (m *Membership) announceSurvey(parent context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(parent)
	var announcing sync.WaitGroup
	announcing.Go(func() {
		for pace.Sleep(ctx, api.NodeBeatInterval) == nil {
			_ = m.sendNotice(ctx)
		}
	})
	return func() { cancel(); announcing.Wait() }
}

// ignoreOwnData drops the findings that this node has left itself, in an earlier start or with a former store.
func (m *Membership) ignoreOwnData(ctx context.Context) error {
	known, err := m.askForSelf(ctx)
	switch {
	case api.CodeOf(err) == api.CodeNodeUnknown:
		m.found.file = m.oldFile(m.Dir.Identity.Kind)
	case err != nil:
		return err
	case !known.Unimported:
		m.found.file = m.oldFile(cmp.Or(known.Kind(), m.Registration.Kind()))
	}
	if known.StoreID == m.Registration.StoreID {
		m.found.held = nil
	}
	return nil
}

// askForSelf returns what the cluster knows of a node with this id.
func (m *Membership) askForSelf(ctx context.Context) (api.Node, error) {
	for attempt := 0; ; attempt++ {
		bounded, cancel := context.WithTimeout(ctx, RegisterTimeout)
		known, err := m.Control.Node(bounded, m.Registration.ID)
		cancel()
		if code := api.CodeOf(err); err == nil || code == api.CodeNodeUnknown || slices.Contains(FinalRefusals, code) {
			return known, err
		}
		m.logRepeated("cannot register yet, retrying", attempt, err)
		if err := pace.Sleep(ctx, RegisterDelay(attempt)); err != nil {
			return known, err
		}
	}
}

// noteImports reports whether the last old file has just been imported or removed. The node then has to register again.
func (m *Membership) noteImports() (areDone bool) {
	if m.found.file == "" {
		return false
	}
	m.found.file = m.oldFile("")
	return m.found.file == ""
}

// HasJoined reports whether the node has registered, and has no files from before Stead that the cluster waits for.
func (m *Membership) HasJoined() bool {
	registered := m.Current.Load()
	return registered != nil && !registered.Node.Unimported
}
