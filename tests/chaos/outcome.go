package chaos

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"

	"github.com/stead-io/stead/api"
)

// outcome is what is known about an operation.
type outcome uint8

const (
	outcomeAnswered outcome = iota // the response says what happened
	outcomeRefused                 // it had no effect
	outcomeUnknown                 // it may have had an effect
	outcomeInvalid                 // a correct cluster does not respond like this
)

// unknowns are the errors of requests that may have been applied.
var unknowns = map[api.Code]bool{
	api.CodeOutcomeUnknown: true, api.CodeOwnerFailed: true, api.CodeOwnerTimeout: true, api.CodeAmbiguous: true,
	api.CodeStorageFailed: true, api.CodeInternal: true,
}

// Names of results.
const (
	resultSuccess  = "success"
	resultNotFound = "not found"
)

// IsAnswer reports whether the name of a result is that of a request that has not failed.
func IsAnswer(name string) bool {
	return name == resultSuccess || name == resultNotFound || name == string(api.CodePrecondition)
}

// classify returns the meaning of a response, and a name for it in the counts.
func classify(status int, body []byte) (outcome, string) {
	switch status {
	case http.StatusOK, http.StatusCreated, http.StatusNoContent:
		return outcomeAnswered, resultSuccess
	}
	var problem api.Problem
	if json.Unmarshal(body, &problem) != nil || problem.Code == "" {
		switch status {
		case http.StatusNotFound:
			return outcomeAnswered, resultNotFound
		case http.StatusPreconditionFailed:
			return outcomeAnswered, string(api.CodePrecondition)
		case http.StatusInsufficientStorage:
			return outcomeUnknown, "the service's disk is full"
		}
		return outcomeInvalid, http.StatusText(status) + ": " + string(body)
	}
	name := string(problem.Code)
	switch {
	case status == http.StatusNotFound && problem.Code != api.CodeNoRoute:
		return outcomeAnswered, resultNotFound
	case problem.Code == api.CodePrecondition:
		return outcomeAnswered, name
	case unknowns[problem.Code]:
		return outcomeUnknown, name
	case problem.Retryable():
		return outcomeRefused, name
	default:
		return outcomeInvalid, name + ": " + problem.Detail
	}
}

// classifyError returns the meaning of a failed request. It was not sent if there was no connection.
func classifyError(err error) (outcome, string) {
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		return outcomeRefused, "no connection"
	}
	return outcomeUnknown, "no response"
}
