package sqlite

import (
	"errors"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// refusalTime is how long the requests for a key are refused after the service has twice made it a database that can never be
// replicated. Each would leave another file to be set aside.
const refusalTime = time.Minute

// refusal is why the requests for a key do not reach the service.
type refusal struct {
	problem    *api.Problem
	isRepeated bool // otherwise requests still do
	until      time.Time
}

var (
	errUnseen   = errors.New("it was changed while no sidecar was running, or just before one ended")
	errVanished = api.NewProblem(api.CodeWriteUndone, "a database has vanished, and the service has not deleted it")
)

func errUndone() *api.Problem {
	return api.NewProblem(api.CodeWriteUndone, "the state of the key was put back to what all replicas have")
}

// errPending returns the error for a request whose writes are neither replicated nor undone yet.
func (k *keyFiles) errPending(cause error) *api.Problem {
	code := api.CodeOutcomeUnknown
	if errors.Is(cause, dbformat.ErrUnsupported) || api.CodeOf(cause) == api.CodeStateUnusable {
		code = api.CodeStateUnusable
	}
	return api.NewProblem(code, "what was written to the databases of key %q is not replicated yet: %v", api.Truncate(string(k.key)), cause)
}

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || api.CodeOf(err) == api.CodeStorageFull
}

// placeProblem returns the problem for a request whose key's files cannot be put in place.
func placeProblem(err error) *api.Problem {
	switch {
	case nodesvc.IsDamaged(err): // the node's own store, not a file of the service
		return api.NewProblem(api.CodeStorageFailed, "%v", err)
	case isDiskFull(err):
		return api.NewProblem(api.CodeStorageFull, "%v", err)
	case errors.Is(err, dbdisk.ErrBusy): // the service may be paused, or its disk slow
		return api.NewProblem(api.CodeServiceUnhealthy, "%v; the service must end every transaction before it responds", err)
	case errors.Is(err, dbformat.ErrChanged) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE):
		return api.NewProblem(api.CodeServiceUnhealthy, "%v", err)
	default:
		return api.NewProblem(api.CodeStateUnusable, "%v", err)
	}
}

// undoneProblem returns the problem for requests whose writes are undone because of an error.
func undoneProblem(err error) *api.Problem {
	var problem *api.Problem
	switch {
	case errors.Is(err, keystate.ErrStale):
		return errUndone()
	case errors.As(err, &problem) && !problem.Retryable(): // the outcome is not known
		return problem
	case nodesvc.IsDamaged(err):
		return placeProblem(err)
	case isDiskFull(err):
		return api.NewProblem(api.CodeStorageFull, "%v; what the request has written was undone", err)
	case problem != nil:
		return api.NewProblem(api.CodeWriteUndone, "%s", problem.Detail)
	case placeProblem(err).Retryable():
		return api.NewProblem(api.CodeWriteUndone, "%v", err)
	default:
		return api.NewProblem(api.CodeStateUnusable, "%v; the file is set aside", err)
	}
}
