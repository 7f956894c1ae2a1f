package guard

import (
	"errors"
	"net/http"

	"github.com/stead-io/stead/api"
)

// StatusError implements the type of package nodesvc, which has the contract.
type StatusError struct {
	Status int
	Err    error
}

func (e *StatusError) Error() string { return e.Err.Error() }

func (e *StatusError) Unwrap() error { return e.Err }

// writeStatusError responds if err is meant for the client. A problem of the cluster is not, also inside a StatusError: the client must
// learn that the outcome of its write is unknown.
func writeStatusError(w http.ResponseWriter, err error) (hasResponded bool) {
	own, isOwn := errors.AsType[*StatusError](err)
	if !isOwn || api.CodeOf(err) != "" || !isErrorOfService(own.Status) {
		return false
	}
	http.Error(w, own.Error(), own.Status)
	return true
}

// isErrorOfService excludes 421, with which a node says that it does not hold the slot.
func isErrorOfService(status int) bool {
	return 400 <= status && status <= 599 && status != http.StatusMisdirectedRequest
}
