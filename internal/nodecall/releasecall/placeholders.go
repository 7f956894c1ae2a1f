package releasecall

import (
	"fmt"
	"slices"
	"strings"
)

// Placeholders are the texts in commands and variables that a node replaces. With doubled braces, each stands for itself.
var Placeholders = []string{"{port}", "{socket}", "{data}", "{key}", "{release}", "{secret}"}

// HasPlaceholder reports whether a node replaces a placeholder in a text.
func HasPlaceholder(text, placeholder string) bool {
	return strings.Count(text, placeholder) > strings.Count(text, "{"+placeholder+"}")
}

// KeepShellVariables doubles the braces of ${data} and the like, so that a node leaves them to the shell.
func KeepShellVariables(words []string) []string {
	kept := slices.Clone(words)
	for i := range kept {
		for _, placeholder := range Placeholders {
			kept[i] = strings.ReplaceAll(kept[i], "$"+placeholder, "${"+placeholder+"}")
		}
	}
	return kept
}

// KeepText doubles the braces of all placeholders, so that a node replaces none.
func KeepText(words []string) []string {
	kept := slices.Clone(words)
	for i := range kept {
		for _, placeholder := range Placeholders {
			kept[i] = strings.ReplaceAll(kept[i], placeholder, "{"+placeholder+"}")
		}
	}
	return kept
}

// ownVariables are those that a node sets for a program. A value with one of the placeholders still tells the program the same.
var ownVariables = []struct {
	name, tells  string
	placeholders []string
}{
	{"PORT", "on which port to listen", []string{"{port}", "{socket}"}},
	{"DATA", "which directory is replicated", []string{"{data}"}},
	{"HOME", "which directory is replicated", []string{"{data}"}},
	{"STEAD_KEY", "which key it serves", []string{"{key}"}},
	{"STEAD_SIDECAR", "where its sidecar listens", nil},
}

// Override is a variable that replaces one which tells a program its port, directory or key.
type Override struct {
	Name    string
	Warning string // has neither the value nor a remedy
}

// IsSteads reports whether only Stead can know the variable's value. An image has its own port and directories.
func (o Override) IsSteads() bool { return strings.HasPrefix(o.Name, "STEAD_") }

// Overrides returns the overrides among variables of the form NAME=VALUE. The last value of a name counts.
func Overrides(variables []string) (overrides []Override) {
	values := make(map[string]string)
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		values[name] = value
	}
	for _, own := range ownVariables {
		value, isSet := values[own.name]
		isDerived := slices.ContainsFunc(own.placeholders, func(placeholder string) bool { return HasPlaceholder(value, placeholder) })
		if isSet && !isDerived {
			warning := fmt.Sprintf("the variable %s overrides Stead's own, which tells the program %s", own.name, own.tells)
			overrides = append(overrides, Override{Name: own.name, Warning: warning})
		}
	}
	return overrides
}
