package nodesvc

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// restrictions are the keys that are suspects or suspended, as the control plane has last said. Every node has all of them, because a
// slot can arrive at any time.
type restrictions struct {
	current atomic.Pointer[restrictionList] // nil: there has been none
}

type restrictionList struct {
	revision uint64
	byKey    map[string]api.Restriction // with Until by this node's clock
}

// revision returns what a heartbeat says about the list.
func (r *restrictions) revision() *uint64 {
	if list := r.current.Load(); list != nil {
		return &list.revision
	}
	return new(uint64)
}

// replace takes a list from the control plane, and reports whether there was one.
func (r *restrictions) replace(sent *api.Restrictions, logger *slog.Logger) bool {
	if sent == nil {
		return false
	}
	now, next := time.Now(), &restrictionList{revision: sent.Revision, byKey: make(map[string]api.Restriction)}
	for _, restriction := range sent.Keys {
		key, err := api.DecodeKey(restriction.Key)
		if err != nil {
			continue
		}
		left := restriction.Until.Sub(sent.Time)
		if known, _ := r.of(key); restriction.Status == api.KeySuspended && known.Status != api.KeySuspended {
			logger.Warn("a key is suspended", "key", restriction.Key, "for", left.Round(time.Second).String(), "failed", restriction.Node, "reason", restriction.Reason)
		}
		restriction.Until = now.Add(left)
		next.byKey[string(key)] = restriction
	}
	r.current.Store(next)
	return true
}

func (r *restrictions) of(key []byte) (api.Restriction, bool) {
	list := r.current.Load()
	if list == nil {
		return api.Restriction{}, false
	}
	restriction, found := list.byKey[string(key)]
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

func (r *restrictions) checkSuspended(key []byte) *api.Problem {
	restriction, _ := r.of(key)
	if restriction.Status != api.KeySuspended {
		return nil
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
