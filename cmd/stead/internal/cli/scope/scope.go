// Package scope knows which service a running command is about, and names it in the commands that messages suggest. A command without
// --service means the first service, so a suggestion without it could change the wrong one.
package scope

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Flag is the name of the flag that chooses a service.
const Flag = "service"

// Service is the service of a running command.
type Service interface {
	// Name returns the name of the service, or "" if its cluster has no other one. It may ask the members.
	Name() string
	// Chosen returns the name that suggested commands need, or "" if they need none.
	Chosen() string
}

type serviceKey struct{}

// Remember gives a command its service.
func Remember(command *cobra.Command, service Service) {
	command.SetContext(context.WithValue(cmp.Or(command.Context(), context.Background()), serviceKey{}, service))
}

func serviceOf(command *cobra.Command) (service Service, has bool) {
	if command == nil || command.Context() == nil {
		return nil, false
	}
	service, has = command.Context().Value(serviceKey{}).(Service)
	return service, has
}

// HasSeveral reports whether the cluster of a command has several services.
func HasSeveral(command *cobra.Command) bool {
	service, has := serviceOf(command)
	return has && service.Name() != ""
}

// Question returns a question to the user, which begins with the command's service if the cluster has several.
func Question(command *cobra.Command, question string) string {
	if service, has := serviceOf(command); has {
		if name := service.Name(); name != "" {
			return "Service " + name + ": " + question
		}
	}
	return question
}

// Hint returns a message of a command, in which the suggested commands are for the same service.
func Hint(command *cobra.Command, message string) string {
	if service, has := serviceOf(command); has {
		return HintFor(command, service.Chosen(), message)
	}
	return message
}

// suggestion matches "stead" and the words after it, of which the first ones may name a command.
var suggestion = regexp.MustCompile(`(?:^|[^\w./-])stead(?: [a-z][a-z-]*)+`)

// HintFor is Hint for the service with a name. With an empty name it returns the message as it is.
func HintFor(command *cobra.Command, name, message string) string {
	if name == "" {
		return message
	}
	var result strings.Builder
	for {
		match := suggestion.FindStringIndex(message)
		if match == nil {
			return result.String() + message
		}
		words := match[0] + strings.Index(message[match[0]:], "stead") + len("stead")
		suggested, length := findCommand(command.Root(), message[words:match[1]])
		result.WriteString(message[:words+length])
		message = message[words+length:]
		if choosesService(suggested) && !strings.HasPrefix(message, " --"+Flag+" ") {
			result.WriteString(" --" + Flag + " " + name)
		}
	}
}

// findCommand returns the command that the first of some words name, and the bytes of those words. A space precedes each word.
func findCommand(command *cobra.Command, words string) (found *cobra.Command, length int) {
	for word := range strings.FieldsSeq(words) {
		i := slices.IndexFunc(command.Commands(), func(sub *cobra.Command) bool { return sub.Name() == word })
		if i < 0 {
			break
		}
		command, length = command.Commands()[i], length+len(" ")+len(word)
	}
	return command, length
}

// choosesService reports whether a command is one that users run against a service. The flag of a server is a part of its configuration.
func choosesService(command *cobra.Command) bool {
	flag := command.Flag(Flag)
	return flag != nil && !flag.Hidden && command.Flag("actor") != nil
}
