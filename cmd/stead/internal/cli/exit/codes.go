// Package exit owns how a command ends: its exit code, its error message, and the advice after "next:".
package exit

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// Exit codes.
const (
	CodeDone   = 0 // the command has done what was asked
	CodeFailed = 1 // it has not
	CodeUsage  = 2 // the command line is invalid
	// CodeChanges is the exit code of a plan that changes something. Its errors have the exit code CodeUsage.
	CodeChanges = 1
	// CodeNotEverywhere is the exit code of a change that nodes have not confirmed, because they are down or were removed, or of an
	// erasure whose key an archive may still have.
	CodeNotEverywhere = 3
	// CodeRepair is the exit code of a node that repairs damaged files at its next start. main starts it again, if it can. sysexits(3)
	// calls it EX_TEMPFAIL.
	CodeRepair = 75
	// CodeFinal is the exit code of a server that would fail in the same way if it was started again. The units in docs/systemd
	// do not restart it. sysexits(3) calls it EX_CONFIG, and systemctl shows that name.
	CodeFinal = 78
)

// UsageError means that the command line is invalid.
type UsageError struct{ error }

// Usage returns a UsageError with a message.
func Usage(format string, args ...any) error { return AsUsage(fmt.Errorf(format, args...)) }

// AsUsage returns a UsageError.
func AsUsage(err error) error { return UsageError{err} }

func (e UsageError) Unwrap() error { return e.error }

// Result is an exit code that reports a result, not a failure. Nothing is printed for it.
type Result int

func (r Result) Error() string { return fmt.Sprintf("exit code %d", int(r)) }

// detailedError is a failure of a command that uses exit code 1 for a result. Its exit code is 2.
type detailedError struct{ error }

// AsDetailed gives a failure the exit code 2.
func AsDetailed(err error) error { return detailedError{err} }

func (e detailedError) Unwrap() error { return e.error }

// finalError is the failure of a server that must not be restarted: an operator has to decide what becomes of it.
type finalError struct{ error }

// AsFinal gives a failure the exit code CodeFinal.
func AsFinal(err error) error { return finalError{err} }

func (e finalError) Unwrap() error { return e.error }

// repairError is the failure of a node that has to be started again.
type repairError struct{ error }

// AsRepair gives a failure the exit code CodeRepair.
func AsRepair(err error) error { return repairError{err} }

// advisedError is an error with advice on what to do about it.
type advisedError struct {
	error
	next string
}

// WithAdvice adds to an error what to do about it. Report prints that after "next:".
func WithAdvice(err error, next string) error { return advisedError{err, next} }

func (e advisedError) Unwrap() error { return e.error }

// CodeOf returns the exit code for the error of a command.
func CodeOf(err error) int {
	result, isResult := errors.AsType[Result](err)
	switch {
	case err == nil:
		return CodeDone
	case isResult:
		return int(result)
	case errors.As(err, new(UsageError)), errors.As(err, new(detailedError)):
		return CodeUsage
	case errors.As(err, new(repairError)):
		return CodeRepair
	case errors.As(err, new(finalError)):
		return CodeFinal
	default:
		return CodeFailed
	}
}

// Detailed makes all failures of a command exit with 2, because 1 means that there are changes.
func Detailed(run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(command *cobra.Command, args []string) error {
		err := run(command, args)
		if err == nil || errors.As(err, new(Result)) {
			return err
		}
		return AsDetailed(err)
	}
}
