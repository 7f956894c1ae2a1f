package nodesvc

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/keytable"
)

// restrictions are the keys that are suspects or suspended, and the limits, as the control plane has last said. Every node has all of
// them, because a slot can arrive at any time.
type restrictions struct {
	current atomic.Pointer[restrictionList] // never nil
	streams keyStreams
}

type restrictionList struct {
	revision uint64
	byKey    map[string]api.Restriction // with Until by this node's clock
	rules    map[string]*keytable.Rule  // of the keys with limits of their own
	defaults keytable.Rule
	rebuild  *api.ArchiveRebuild // nil: the cluster is not being rebuilt
	replaced chan struct{}       // closed when there is a newer list
}

func newRestrictionList(revision uint64, limits *api.LimitList) *restrictionList {
	list := &restrictionList{revision: revision, byKey: make(map[string]api.Restriction), replaced: make(chan struct{})}
	if limits != nil {
		list.rules, list.defaults = make(map[string]*keytable.Rule), keytable.NewRule(api.Limits{}, limits.Default)
		for _, limited := range limits.Keys {
			if key, err := api.DecodeKey(limited.Key); err == nil {
				list.rules[string(key)] = new(keytable.NewRule(limited.Own, limits.Default))
			}
		}
	}
	return list
}

// revision returns what a heartbeat says about the list.
func (r *restrictions) revision() *uint64 { return &r.current.Load().revision }

// replace takes a list from the control plane, and reports whether there was one.
func (r *restrictions) replace(sent *api.Restrictions, logger *slog.Logger) bool {
	if sent == nil {
		return false
	}
	now, next := time.Now(), newRestrictionList(sent.Revision, sent.Limits)
	next.rebuild = sent.Rebuild
	for _, restriction := range sent.Keys {
		key, err := api.DecodeKey(restriction.Key)
		if err != nil {
			continue
		}
		left := restriction.Until.Sub(sent.Time)
		if known, _ := r.of(key); restriction.Status == api.KeySuspended && known.Status != api.KeySuspended && !restriction.ByOperator {
			logger.Warn("a key is suspended", "key", restriction.Key, "for", left.Round(time.Second).String(), "failed", restriction.Node, "reason", restriction.Reason)
		}
		restriction.Until = now.Add(left)
		next.byKey[string(key)] = restriction
	}
	close(r.current.Swap(next).replaced)
	r.streams.interruptIf(r.isSuspendedByOperator)
	return true
}

// ruleOf returns the limits of a key.
func (r *restrictions) ruleOf(key []byte) *keytable.Rule {
	list := r.current.Load()
	if rule := list.rules[string(key)]; rule != nil {
		return rule
	}
	return &list.defaults
}

func (r *restrictions) isSuspendedByOperator(key []byte) bool {
	restriction, _ := r.of(key)
	return restriction.ByOperator
}

func (r *restrictions) of(key []byte) (api.Restriction, bool) {
	restriction, found := r.current.Load().byKey[string(key)]
	if !found || !time.Now().Before(restriction.Until) {
		return api.Restriction{}, false
	}
	return restriction, true
}

// IsSuspect reports whether a key was in progress when a service failed a short time ago, and may be to blame.
func (n *Node) IsSuspect(key []byte) bool {
	restriction, _ := n.restrictions.of(key)
	return restriction.Status == api.KeySuspect
}

// CheckSuspended returns the problem key_suspended if a key is suspended, and otherwise nil. The guard refuses the requests of such a
// key, and its alarms wait.
func (n *Node) CheckSuspended(key []byte) *api.Problem { return n.restrictions.checkSuspended(key) }

// RestrictionsChanged returns a channel that is closed when CheckSuspended may have another result for some key.
func (n *Node) RestrictionsChanged() <-chan struct{} {
	return n.restrictions.current.Load().replaced
}

func (r *restrictions) checkSuspended(key []byte) *api.Problem {
	restriction, _ := r.of(key)
	if restriction.Status != api.KeySuspended {
		return r.checkRebuilding()
	}
	if restriction.ByOperator {
		problem := api.NewProblem(api.CodeKeySuspended, "an operator has suspended this key")
		problem.RetryAfter = operatorRetryAfter
		return problem
	}
	left := time.Until(restriction.Until)
	problem := api.NewProblem(api.CodeKeySuspended, "the service has failed during a request for this key, which is suspended for %s more seconds", api.RetryAfterSeconds(left))
	problem.RetryAfter = max(left, time.Second)
	return problem.WithNext("an operator can end the suspension: stead keys resume KEY")
}

// suspectReporter is a ControlPlane that accepts suspects.
type suspectReporter interface {
	ReportSuspects(context.Context, api.NodeID, api.SuspectReport) (api.ChangeResponse, error)
}

// ReportSuspects tells the control plane which keys were in progress when the service failed. It returns when the other nodes know
// them: call it before Leave.
func (n *Node) ReportSuspects(ctx context.Context, report api.SuspectReport) error {
	reporter, accepts := n.control.(suspectReporter)
	if !accepts {
		return errors.New("the control plane accepts no suspects")
	}
	if n.membership.level.Load() < api.SuspectsLevel {
		return api.NewProblem(api.CodeUnsupported, "suspending keys needs cluster level %d", api.SuspectsLevel)
	}
	_, err := reporter.ReportSuspects(ctx, n.config.ID, report)
	return err
}
