package limits

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/keys/keytable"
)

// Restrictions are the keys that are suspects or suspended, and the limits, as the control plane has last said. Every node has all of
// them, because a slot can arrive at any time.
type Restrictions struct {
	current atomic.Pointer[restrictionList] // never nil
	streams streams
	// HasAnnexes says that keys have usage and logs. It is set before the first use.
	HasAnnexes bool
}

type restrictionList struct {
	revision uint64
	byKey    map[string]api.Restriction // with Until by this node's clock
	rules    map[string]*keytable.Rule  // of the keys with limits of their own
	defaults keytable.Rule
	programs api.ProgramList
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

// NewRestrictions returns an empty list.
func NewRestrictions() *Restrictions {
	r := new(Restrictions)
	r.current.Store(newRestrictionList(0, nil))
	return r
}

// Changed returns a channel that is closed when there is a newer list.
func (r *Restrictions) Changed() <-chan struct{} { return r.current.Load().replaced }

// Rebuild returns the rebuild for which all keys are suspended, or nil.
func (r *Restrictions) Rebuild() *api.ArchiveRebuild { return r.current.Load().rebuild }

// Programs returns the releases. The caller must not change them.
func (r *Restrictions) Programs() api.ProgramList { return r.current.Load().programs }

// IsReserved reports whether a key holds files of a release, or is an annex. Lists, jobs and copies leave such keys out.
func (r *Restrictions) IsReserved(key []byte) bool {
	return releasecall.IsPieceKey(key) && r.Programs().Revision > 0 || r.HasAnnexes && annexkey.Is(key)
}

// CheckGroup refuses a key that can have no state in a service with groups.
func CheckGroup(groups api.Groups, key []byte) *api.Problem {
	if groups == 0 || releasecall.IsPieceKey(key) || annexkey.Is(key) {
		return nil
	}
	return groups.Check(key)
}

// Revision returns what a heartbeat says about the list.
func (r *Restrictions) Revision() *uint64 { return &r.current.Load().revision }

// Replace takes a list from the control plane, and reports whether there was one.
func (r *Restrictions) Replace(sent *api.Restrictions, logger *slog.Logger) bool {
	if sent == nil {
		return false
	}
	now, next := time.Now(), newRestrictionList(sent.Revision, sent.Limits)
	next.rebuild = sent.Rebuild
	if sent.Programs != nil {
		next.programs = *sent.Programs
	}
	for _, restriction := range sent.Keys {
		key, err := api.DecodeKey(restriction.Key)
		if err != nil {
			continue
		}
		left := restriction.Until.Sub(sent.Time)
		if known, _ := r.Of(key); restriction.Status == api.KeySuspended && known.Status != api.KeySuspended && !restriction.ByOperator {
			logger.Warn("a key is suspended", "key", restriction.Key, "for", left.Round(time.Second).String(), "failed", restriction.Node, "reason", restriction.Reason)
		}
		restriction.Until = now.Add(left)
		next.byKey[string(key)] = restriction
	}
	close(r.current.Swap(next).replaced)
	r.streams.interruptIf(r.isSuspendedByOperator)
	return true
}

// RuleOf returns the limits of a key.
func (r *Restrictions) RuleOf(key []byte) *keytable.Rule {
	list := r.current.Load()
	if rule := list.rules[string(key)]; rule != nil {
		return rule
	}
	return &list.defaults
}

// Names reports whether an operator has suspended a key, or given it limits of its own.
func (r *Restrictions) Names(key []byte) bool {
	return r.current.Load().rules[string(key)] != nil || r.isSuspendedByOperator(key)
}

func (r *Restrictions) isSuspendedByOperator(key []byte) bool {
	restriction, _ := r.Of(key)
	return restriction.ByOperator
}

// Of returns the restriction of a key, if it has one now.
func (r *Restrictions) Of(key []byte) (api.Restriction, bool) {
	restriction, found := r.current.Load().byKey[string(key)]
	if !found || !time.Now().Before(restriction.Until) {
		return api.Restriction{}, false
	}
	return restriction, true
}

// CheckSuspended returns the problem key_suspended if a key is suspended, and otherwise nil.
func (r *Restrictions) CheckSuspended(key []byte) *api.Problem {
	restriction, _ := r.Of(key)
	if restriction.Status != api.KeySuspended {
		return r.CheckRebuilding()
	}
	if restriction.ByOperator {
		problem := api.NewProblem(api.CodeKeySuspended, "an operator has suspended this key")
		problem.RetryAfter, problem.Message, problem.IsLasting = operatorRetryAfter, restriction.Message, true
		return problem
	}
	left := time.Until(restriction.Until)
	problem := api.NewProblem(api.CodeKeySuspended, "the service has failed during a request for this key, which is suspended for %s more seconds", api.RetryAfterSeconds(left))
	problem.RetryAfter = max(left, time.Second)
	return problem.WithNext("an operator can end the suspension: stead keys resume KEY")
}

// CheckRebuilding returns the problem for a client while the cluster is being rebuilt, and otherwise nil.
func (r *Restrictions) CheckRebuilding() *api.Problem {
	if r.Rebuild() == nil {
		return nil
	}
	return api.NewProblem(api.CodeKeySuspended, "the cluster is being rebuilt from its archive, and serves no key until that has ended").
		WithNext("if `stead archive rebuild` is not running, run it again")
}

// IsSuspect reports whether a key was in progress when a service failed a short time ago, and may be to blame.
func (r *Restrictions) IsSuspect(key []byte) bool {
	restriction, _ := r.Of(key)
	return restriction.Status == api.KeySuspect
}
