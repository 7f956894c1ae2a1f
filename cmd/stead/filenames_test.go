package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// inOtherFiles has the commands that are not where their names say.
var inOtherFiles = map[string]string{"cluster transfer": "members.go"}

// TestCommandsAreInTheirFiles: "stead keys put-back" is declared in keysputback.go, or else in keys.go.
func TestCommandsAreInTheirFiles(t *testing.T) {
	for _, command := range visibleCommands() {
		if command.Name() == "list" {
			continue // addListCommands makes them all
		}
		path := pathOf(command)
		noun, _, _ := strings.Cut(path, " ")
		files := []string{strings.NewReplacer(" ", "", "-", "").Replace(path) + ".go", noun + ".go"}
		if other := inOtherFiles[path]; other != "" {
			files = []string{other}
		}
		declaration := regexp.MustCompile(`(Use: +|(Command|Change)\((o, )?)"` + command.Name() + `[ "]`)
		isDeclared := false
		for _, file := range files {
			source, _ := os.ReadFile(file) // a subcommand need not have a file
			isDeclared = isDeclared || declaration.Match(source)
		}
		if !isDeclared {
			t.Errorf("stead %s is declared in none of %q", path, files)
		}
	}
}
