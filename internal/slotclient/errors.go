package slotclient

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
)

// ErrAgain means that a later attempt may succeed.
var ErrAgain = errors.New("temporary failure")

// Reason returns the text of an error without that of ErrAgain, for someone who gets it after the last attempt and knows the node.
func Reason(err error) string {
	if unasked, ok := errors.AsType[notAsked](err); ok {
		return unasked.reason
	}
	return strings.TrimPrefix(err.Error(), ErrAgain.Error()+": ")
}

// ProblemOf returns the error in a node's response. It wraps ErrAgain if the request can be sent again: it may have been applied, so
// it is one that can be applied twice. If the response is no *api.Problem, the node does not know the request, and the error says so
// with what is unsupported.
func ProblemOf(response *http.Response, node api.NodeID, unsupported string) error {
	problem := &api.Problem{}
	if err := json.NewDecoder(http.MaxBytesReader(nil, response.Body, 64<<10)).Decode(problem); err != nil || problem.Code == "" {
		return statusError{fmt.Errorf("node %s responded with %s: %s", node, response.Status, unsupported), response.StatusCode}
	}
	again := problem.Retryable() && problem.Code != api.CodeConflict
	if again || problem.Code == api.CodeOutcomeUnknown {
		return fmt.Errorf("%w: node %s: %w", ErrAgain, node, problem)
	}
	return fmt.Errorf("node %s: %w", node, problem)
}

// keyProblemOf is ProblemOf for a path below api.NodeKeysPath. Nodes that have these paths never respond with api.CodeNotFound.
func keyProblemOf(response *http.Response, node api.NodeID) error {
	const why = "it runs an earlier version, or its service does not offer this"
	err := ProblemOf(response, node, why)
	if code := api.CodeOf(err); code == "" || code == api.CodeNotFound {
		return api.NewProblem(api.CodeUnsupported, "node %s does not know the request: %s", node, why)
	}
	return err
}

// statusError is the error of a response that is no *api.Problem.
type statusError struct {
	error
	status int
}

// StatusOf returns the HTTP status of the response that has led to an error, or 0 if there was none.
func StatusOf(err error) int {
	if problem, isProblem := errors.AsType[*api.Problem](err); isProblem {
		return problem.Status
	}
	other, _ := errors.AsType[statusError](err)
	return other.status
}

// LacksPath reports whether a node has responded that it does not have the path of a request. An unknown key has the same status, but
// another code. It is not for paths that respond with api.CodeNotFound themselves.
func LacksPath(err error) bool {
	if code := api.CodeOf(err); code != "" {
		return code == api.CodeNotFound
	}
	return StatusOf(err) == http.StatusNotFound
}

// IsUnsent reports whether the error of a request says that there was no connection, so that the node has not got it.
func IsUnsent(err error) bool {
	failure, isNetwork := errors.AsType[*net.OpError](err)
	return isNetwork && failure.Op == "dial"
}

// CopyError describes the error of copying a response to a file. It wraps ErrAgain unless the file is at fault, as on a full disk.
func CopyError(what string, err error) error {
	if _, isLocal := errors.AsType[*fs.PathError](err); isLocal {
		return err
	}
	return fmt.Errorf("%w: %s is incomplete: %w", ErrAgain, what, err)
}
