package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
)

// TestListsIgnoreSpaces sets each list of each command.
func TestListsIgnoreSpaces(t *testing.T) {
	root, _ := rootCommand()
	lists := 0
	for commands := []*cobra.Command{root}; len(commands) > 0; commands = append(commands[1:], commands[0].Commands()...) {
		command := commands[0]
		command.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			if !strings.HasSuffix(flag.Value.Type(), "Slice") {
				return
			}
			lists++
			_ = flag.Value.(pflag.SliceValue).Replace(nil) // two commands may share the flag
			err := flag.Value.Set(" 1, 2 ,3")
			if got := cli.ValuesOf(flag); err != nil || !slices.Equal(got, []string{"1", "2", "3"}) {
				t.Errorf("%s --%s: %q, %v", command.CommandPath(), flag.Name, got, err)
			}
		})
	}
	if lists == 0 {
		t.Error("no command has a list")
	}
}
