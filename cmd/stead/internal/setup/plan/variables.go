package plan

import (
	"fmt"
	"regexp"
	"strings"
)

// variableLine matches what systemd takes from an EnvironmentFile in one step: nothing, a comment, or a variable. Quotes and backslashes
// continue a value on the next line.
var variableLine = regexp.MustCompile(`(?s)\A[ \t\r]*(?:[#;][^\n]*|([A-Za-z_]\w*)[ \t]*=((?:"(?:[^"\\]|\\.)*"|'[^']*'|[ \t])*(?:[^\n\\]|\\.)*))?(?:\n|\\?\z)`)

// ParseVariables returns the values in an EnvironmentFile as they are written, by name. It also returns an error for the first line that
// systemd would ignore.
func ParseVariables(text string) (variables map[string]string, err error) {
	variables = map[string]string{}
	for rest := text; rest != ""; {
		match := variableLine.FindStringSubmatch(rest)
		if match == nil {
			if err == nil {
				err = fmt.Errorf("line %d is not NAME=VALUE, without export", 1+strings.Count(text[:len(text)-len(rest)], "\n"))
			}
			_, rest, _ = strings.Cut(rest, "\n")
			continue
		}
		if rest = rest[len(match[0]):]; match[1] != "" {
			variables[match[1]] = strings.TrimSpace(match[2])
		}
	}
	return variables, err
}
