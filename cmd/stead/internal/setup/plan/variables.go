package plan

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/stead-io/stead/internal/assignments"
)

// ParseVariables returns the variables of an EnvironmentFile as they are written, by name. It also returns an error for the first line that
// systemd would ignore.
func ParseVariables(text string) (variables map[string]string, first error) {
	variables = map[string]string{}
	for a, err := range assignments.Systemd.Parse(text) {
		if err != nil {
			first = cmp.Or(first, fmt.Errorf("line %d is not NAME=VALUE, without export", a.Line))
			continue
		}
		variables[a.Name] = strings.TrimSpace(a.Written)
	}
	return variables, first
}
