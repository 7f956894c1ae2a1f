package setup

import (
	"errors"
	"strings"
)

const (
	loginAdvice   = "load your key with ssh-add, or name it in ~/.ssh/config; for a login of your own, set " + UserVariable + "=NAME"
	hostKeyAdvice = "log in once with ssh, and check the host key; if you have reinstalled the machine, first remove its old key with ssh-keygen -R HOST"
	configAdvice  = "correct ~/.ssh/config"
)

// refusals are the messages of ssh that are no sign of a lost machine. Its exit code is the same for all failures.
var refusals = []struct{ message, advice string }{
	{"Host key verification failed", hostKeyAdvice},
	{"Permission denied (", loginAdvice},
	{"Too many authentication failures", loginAdvice},
	{"Unable to negotiate with", configAdvice},
	{"bad configuration options", configAdvice},
	{"Bad owner or permissions on", configAdvice},
}

// refusedError is a failure of ssh that the user has to correct on this computer.
type refusedError struct {
	error
	advice string
}

// refusalIn returns a refusedError if the output of a failed ssh has a refusal, and otherwise nil.
func refusalIn(said string) error {
	for _, refusal := range refusals {
		if strings.Contains(said, refusal.message) {
			return refusedError{errors.New(said), refusal.advice}
		}
	}
	return nil
}

func isRefused(err error) bool { return errors.As(err, new(refusedError)) }

// Advice says what to do about a login that was refused. For other errors, it returns "".
func Advice(err error) string {
	refused, _ := errors.AsType[refusedError](err)
	return refused.advice
}
