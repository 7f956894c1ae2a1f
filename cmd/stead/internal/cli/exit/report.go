package exit

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/scope"
)

// advice says what to do about a problem, if the response does not.
var advice = map[api.Code]string{
	api.CodeServiceUnknown: "list the services: stead services",
	api.CodeNodeUnknown:    "list the nodes: stead nodes",
	api.CodeVersionGone:    "list the available versions: stead ring history --versions",
	api.CodeVersionUnknown: "list the versions: stead ring history --versions",
	api.CodeChangeGone:     "list the available changes: stead ring history",
	api.CodeChangeUnknown:  "list the changes: stead ring history",
	api.CodeLastCopy:       "to do it anyway and lose that state, add --force",
	api.CodeSettingGuarded: "to change it anyway, add --force",
	api.CodeMemberUnknown:  "list the members: stead members",
	api.CodeNoLeader:       "see which members are up: stead cluster --consistency stale",
	api.CodePrecondition:   "see what has changed: stead ring history",
	api.CodePlanStale:      "check the new plan, without --apply",
	api.CodeAmbiguous:      "see whether it was applied: stead ring history",
}

// AdaptAdvice may reword the advice that follows a message.
type AdaptAdvice func(command *cobra.Command, message, advice string) string

// Report prints an error with its advice, and returns the exit code.
func Report(stderr io.Writer, command *cobra.Command, err error, adapt AdaptAdvice) int {
	if err == nil || errors.As(err, new(Result)) {
		return CodeOf(err)
	}
	fmt.Fprintf(stderr, "%s: %s\n", command.Root().Name(), scope.Hint(command, err.Error()))
	if next := adapt(command, err.Error(), NextStep(err)); next != "" {
		fmt.Fprintf(stderr, "next:  %s\n", scope.Hint(command, next))
	}
	if errors.As(err, new(UsageError)) {
		fmt.Fprintf(stderr, "usage: %s --help\n", command.CommandPath())
	}
	return CodeOf(err)
}

// NextStep returns what to do about an error, or "".
func NextStep(err error) string {
	if advised, ok := errors.AsType[advisedError](err); ok {
		return advised.next
	}
	if problem, ok := errors.AsType[*api.Problem](err); ok && problem.Next != "" {
		return problem.Next
	}
	return advice[api.CodeOf(err)]
}

// DamagedNodeAdvice says how a node gets its state back. The damaged directory may have the only copy of some slots.
const DamagedNodeAdvice = "keep the damaged directory, and start the node with an empty --data-dir and --replace: the other replicas send it copies; " +
	"if slots wait for this node, first do what stead doctor says"
