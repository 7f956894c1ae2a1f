package main

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
)

// inOtherFiles has the commands that are not where their names say.
var inOtherFiles = map[string]string{"cluster transfer": "members.go"}

// TestCommandsAreInTheirFiles: "stead keys put-back" is declared in keysputback.go, or else in keys.go.
func TestCommandsAreInTheirFiles(t *testing.T) {
	sources := commandSources(t)
	for _, command := range visibleCommands() {
		if command.Name() == "list" {
			continue // addListCommands makes them all
		}
		path := cli.PathOf(command)
		noun, _, _ := strings.Cut(path, " ")
		files := []string{strings.NewReplacer(" ", "", "-", "").Replace(path) + ".go", noun + ".go"}
		if other := inOtherFiles[path]; other != "" {
			files = []string{other}
		}
		declaration := regexp.MustCompile(`(Use: +|(Command|Change)\((o, )?)"` + command.Name() + `[ "]`)
		isDeclared := false
		for _, file := range files {
			isDeclared = isDeclared || declaration.Match(sources[file])
		}
		if !isDeclared {
			t.Errorf("stead %s is declared in none of %q", path, files)
		}
	}
}

// commandSources returns the files of the commands' packages by their names. Files of the same name are joined.
func commandSources(t *testing.T) map[string][]byte {
	t.Helper()
	sources, commands := map[string][]byte{}, os.DirFS("internal/commands")
	err := fs.WalkDir(commands, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		source, err := fs.ReadFile(commands, path)
		sources[entry.Name()] = append(sources[entry.Name()], source...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sources
}
