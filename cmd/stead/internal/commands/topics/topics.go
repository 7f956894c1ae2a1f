// Package topics has the pages of stead help that describe no command: formats, lists and rare cases that the manual leaves out.
//
// Each file NAME.txt is the page "stead help NAME". Its first line is its title, which "stead help topics" lists.
package topics

import (
	"embed"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"
)

//go:embed *.txt
var pages embed.FS

// Commands returns each page, and the list of them. They are hidden, because they run nothing.
func Commands() []*cobra.Command {
	var commands []*cobra.Command
	list := "These pages have details that the manual leaves out. Read one with \"stead help TOPIC\".\n\n"
	files, _ := fs.Glob(pages, "*.txt") // the pattern is valid
	for _, file := range files {
		text, _ := pages.ReadFile(file) // the file is in the binary
		name := strings.TrimSuffix(file, ".txt")
		title, _, _ := strings.Cut(string(text), "\n")
		list += fmt.Sprintf("  %-18s %s\n", name, title)
		commands = append(commands, &cobra.Command{Use: name, Short: title, Long: string(text), Hidden: true})
	}
	return append(commands, &cobra.Command{Use: "topics", Short: "List the topics of the help", Long: list, Hidden: true})
}

// Is reports whether a command is one of Commands.
func Is(command *cobra.Command) bool { return !command.Runnable() && !command.HasSubCommands() }
