package nodesvc

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
)

// LimitStats counts the requests that a node has refused because of their keys, and those that wait for their turn:
//
//	type LimitStats struct {
//		Rate, Concurrency, Bytes, Suspended uint64 // refused by each limit
//		Busy                                uint64 // refused after waiting too long for their turn
//		Saturated                           bool   // keys take turns
//		Waiting                             int
//		Waited                              uint64
//	}
type LimitStats = limits.Stats

// newLimits creates the parts that know and enforce the limits of keys.
func (n *Node) newLimits() {
	var sizeOf func(api.Slot, []byte) (int64, error)
	if service, isKeyed := n.config.Service.(Keyed); isKeyed {
		sizeOf = func(slot api.Slot, key []byte) (int64, error) {
			state, err := service.Key(slot, key)
			return state.Bytes, err
		}
	}
	n.restrictions = limits.NewRestrictions()
	n.restrictions.HasAnnexes = n.config.Programs != nil
	n.limiter = limits.NewLimiter(n.restrictions, sizeOf)
	n.limits = &limits.Source{ID: n.config.ID, Control: n.control, Restrictions: n.restrictions, Logger: n.logger}
	if n.config.savesRings() {
		n.limits.Path = n.dir.file(limitsName)
	}
}

// enforcement returns what a heartbeat says about the limits.
func (n *Node) enforcement() api.Enforcement {
	switch _, isKeyed := n.config.Service.(Keyed); {
	case !isKeyed:
		return api.EnforcesRequests
	case n.config.kind().RunsPrograms():
		return api.EnforcesPrograms
	}
	return api.EnforcesAll
}

// LimitsOf returns the limits that hold for a key.
func (n *Node) LimitsOf(key []byte) api.Limits { return n.restrictions.RuleOf(key).Limits }

// HasOwnByteLimit reports whether an operator has set a key's own limit of bytes, also to none.
func (n *Node) HasOwnByteLimit(key []byte) bool { return n.restrictions.RuleOf(key).HasOwnBytes }

// OnKeyFull has a function called whenever the node refuses something for a key's limit of bytes. The function must not wait.
func (n *Node) OnKeyFull(note func(key []byte, problem *api.Problem)) { n.limiter.OnFull(note) }

// CheckFull returns the problem key_full if a key's state has reached its limit, and otherwise nil. The guard refuses the writes of such
// a key. A service that also stores something for reads, such as sessions, calls CheckFull before it does.
func (n *Node) CheckFull(slot api.Slot, key []byte) *api.Problem {
	return n.limiter.CheckSize(slot, key, nil)
}

// IsSuspect reports whether a key was in progress when a service failed a short time ago, and may be to blame.
func (n *Node) IsSuspect(key []byte) bool {
	restriction, _ := n.restrictions.Of(key)
	return restriction.Status == api.KeySuspect
}

// CheckSuspended returns the problem key_suspended if a key is suspended, and otherwise nil. The guard refuses the requests of such a
// key, and its alarms wait.
func (n *Node) CheckSuspended(key []byte) *api.Problem { return n.restrictions.CheckSuspended(key) }

// RestrictionsChanged returns a channel that is closed when CheckSuspended may have another result for some key.
func (n *Node) RestrictionsChanged() <-chan struct{} { return n.restrictions.Changed() }

// Programs returns the cluster's releases, which the caller must not change. RestrictionsChanged also announces a new list.
func (n *Node) Programs() api.ProgramList { return n.restrictions.Programs() }

// ReportRelease sends the control plane a sidecar's report. Errors are *api.Problem.
func (n *Node) ReportRelease(ctx context.Context, report api.ReleaseReport) error {
	if !n.IsRegistered() {
		return endpoint.NotRegistered()
	}
	err := n.control.ReportRelease(ctx, n.config.ID, report)
	if err != nil && api.CodeOf(err) == "" {
		return api.NewProblem(api.CodeNoLeader, "%v", err)
	}
	return err
}

// ReportSuspects tells the control plane which keys were in progress when the service failed. It returns when the other nodes know
// them: call it before Leave.
func (n *Node) ReportSuspects(ctx context.Context, report api.SuspectReport) error {
	if !n.IsRegistered() {
		return endpoint.NotRegistered()
	}
	_, err := n.control.ReportSuspects(ctx, n.config.ID, report)
	return err
}

// checkOwnWrite refuses what a service writes by itself while the cluster is being rebuilt: the archive's state would replace it. A
// sidecar writes its service's changes before that, and sets them aside.
func (n *Node) checkOwnWrite() *api.Problem {
	if n.config.AroundKeyChange != nil {
		return nil
	}
	return n.restrictions.CheckRebuilding()
}

// FetchPrograms returns when a node that has not registered yet has its View and its Programs. It fails only if ctx ends.
func (n *Node) FetchPrograms(ctx context.Context) error {
	select {
	case <-n.rings.arrived:
		return n.limits.Await(ctx, n.View())
	case <-ctx.Done():
		return ctx.Err()
	}
}
