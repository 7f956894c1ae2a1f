package perkey

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

var errCrashed = errors.New("the key's program has ended")

var errStuck = errors.New("the key's program has not ended after SIGKILL")

// tooLarge says why a key's last writes are undone. Unlike its problem, it does not pass by itself.
type tooLarge struct {
	problem *api.Problem
	cause   api.SizeCause
	reason  string // for operators
}

func (t tooLarge) Error() string { return t.problem.Detail }

func (t tooLarge) isAtMargin() bool {
	return t.cause == api.SizeCauseDisk && t.problem.Code == api.CodeKeyFull
}

// aboveLimit says why a program was killed.
type aboveLimit struct{ flag, used, limit string }

func (a aboveLimit) Error() string {
	return fmt.Sprintf("it was killed at %s, above its limit --%s %s", a.used, a.flag, a.limit)
}

// crashError returns errCrashed, with what a client may know of the cause. The program may still be ending.
func crashError(p *program.Program) error {
	if excess := excessIn(p.Cause()); excess != nil {
		return fmt.Errorf("%w: %w", errCrashed, excess)
	}
	return errCrashed
}

// excessIn returns the part of an error that says of what a program has taken too much, or nil.
func excessIn(err error) error {
	if limit, isAbove := errors.AsType[aboveLimit](err); isAbove {
		return limit
	} else if room, isTooLarge := errors.AsType[tooLarge](err); isTooLarge {
		return room
	}
	return nil
}

// problemOf returns what a client is told of an error after which a key's writes are undone.
func problemOf(err error) *api.Problem {
	problem, isProblem := errors.AsType[*api.Problem](err)
	_, isRefusal := errors.AsType[*localdirs.Refusal](err)
	excess, isTooLarge := errors.AsType[tooLarge](err)
	switch {
	case isTooLarge:
		return excess.problem
	case keydir.IsFull(err):
		return keydir.ErrFull
	case isRefusal:
		return api.NewProblem(api.CodeStateUnusable, "%v", err)
	case isProblem && (!problem.Retryable() || problem.Code == api.CodeStorageFull || problem.Code == api.CodeNotConfirmed):
		return problem
	case isProblem:
		return api.NewProblem(api.CodeWriteUndone, "%s", cmp.Or(problem.Detail, problem.Title))
	default:
		return api.NewProblem(api.CodeWriteUndone, "%v", err)
	}
}

func errUnknown() error {
	return api.NewProblem(api.CodeKeyUnknown, "").WithNext("an operator creates it with: stead keys create KEY")
}

// errStarting has the proxy send a request again, and says how long a start may take.
func (c *Config) errStarting() error {
	within := c.StartTimeout + 2*c.StopTimeout
	if c.Node.Restrictions.Programs().Revision > 0 {
		within += c.StartTimeout // for the former release, after one that hangs
	}
	return guard.Starting{Within: within}
}

// errUncommitted says that a release has started, and the replicas cannot take its first writes now.
var errUncommitted = api.NewProblem(api.CodeNotConfirmed, "the start of the key's release could not be replicated")

// errNoCommand is for a key without a program on a node that only runs releases.
var errNoCommand = api.NewProblem(api.CodeStateUnusable, "the key has no program, and its node has no command").
	WithNext("stead keys set KEY --program NAME")

// errNoSandbox is for a key whose files may name process.SandboxData. Here, that would be one directory for all keys.
var errNoSandbox = api.NewProblem(api.CodeStateUnusable, "the key has run in a sandbox, and this node has none").
	WithNext("start all sidecars with --sandbox; to do without one, export the key and import it")
