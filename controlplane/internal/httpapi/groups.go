package httpapi

import (
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// checkGroups refuses encoded keys that only belong to groups. A request about such a key would reach all keys of its group, or nothing.
// It ignores empty and malformed keys, which have their own checks.
func checkGroups(state *fsm.State, encoded ...string) *api.Problem {
	for _, text := range encoded {
		key, err := api.DecodeKey(text)
		if err != nil {
			continue
		}
		if problem := state.Settings.Groups.Check(key); problem != nil {
			return problem
		}
	}
	return nil
}

// checkGroupPrefix refuses an encoded prefix with which the name of no group begins.
func checkGroupPrefix(groups api.Groups, prefix string) *api.Problem {
	for i := range int(groups) {
		if strings.HasPrefix(groups.Name(i), prefix) { // encoding changes no such name
			return nil
		}
	}
	return api.NewProblem(api.CodeBadKey, "the service has groups such as %s, and no name of one begins with %s", groups.Name(0), api.Truncate(prefix)).InField("prefix")
}
