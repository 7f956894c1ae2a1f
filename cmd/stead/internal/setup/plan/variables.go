package plan

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// variableLine matches what systemd takes from an EnvironmentFile in one step: nothing, a comment, or a variable. Quotes and backslashes
// continue a value on the next line.
var variableLine = regexp.MustCompile(`(?s)\A[ \t\r]*(?:[#;][^\n]*|([A-Za-z_]\w*)[ \t]*=((?:"(?:[^"\\]|\\.)*"|'[^']*'|[ \t])*(?:[^\n\\]|\\.)*))?(?:\n|\\?\z)`)

// The parts of a value as systemd reads it: texts in quotes, and then the rest of the line.
var (
	quotedPart   = regexp.MustCompile(`(?s)\A[ \t]*(?:"((?:[^"\\]|\\.)*)"|'([^']*)')`)
	quotedEscape = regexp.MustCompile("\\\\(?:\n|([\"\\\\$`]))")
	plainEscape  = regexp.MustCompile(`\\(?:\n|(.))`)
)

// Assignment is a variable in an EnvironmentFile.
type Assignment struct {
	Line    int
	Name    string
	Written string // all that follows the equals sign
}

// Value returns what systemd makes of the written text.
func (a Assignment) Value() (value string) {
	rest := a.Written
	for {
		match := quotedPart.FindStringSubmatch(rest)
		if match == nil {
			return value + plainEscape.ReplaceAllString(strings.TrimSpace(rest), "$1")
		}
		value += quotedEscape.ReplaceAllString(match[1], "$1") + match[2]
		rest = rest[len(match[0]):]
	}
}

// ParseAssignments returns the variables of an EnvironmentFile. It also returns an error for the first line that systemd would ignore.
func ParseAssignments(text string) (assignments []Assignment, err error) {
	for line := 1; text != ""; {
		match := variableLine.FindStringSubmatch(text)
		if match == nil {
			err = cmp.Or(err, fmt.Errorf("line %d is not NAME=VALUE, without export", line))
			_, text, _ = strings.Cut(text, "\n")
			line++
			continue
		}
		if match[1] != "" {
			assignments = append(assignments, Assignment{Line: line, Name: match[1], Written: match[2]})
		}
		text = text[len(match[0]):]
		line += strings.Count(match[0], "\n")
	}
	return assignments, err
}

// ParseVariables is ParseAssignments, with the values as they are written, by name.
func ParseVariables(text string) (map[string]string, error) {
	variables := map[string]string{}
	assignments, err := ParseAssignments(text)
	for _, a := range assignments {
		variables[a.Name] = strings.TrimSpace(a.Written)
	}
	return variables, err
}
