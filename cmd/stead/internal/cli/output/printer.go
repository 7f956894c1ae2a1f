// Package output owns what a command's output looks like: tables, JSON, lists of keys, progress bars, --watch, and the words for sizes,
// times and keys. Results go to stdout, and messages to stderr.
package output

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli/scope"
	"github.com/stead-io/stead/internal/exposure"
	"github.com/stead-io/stead/internal/terminal"
)

// Printer prints for a running command: results on stdout, in the form that --output asks for, and messages on stderr.
type Printer struct {
	command  *cobra.Command
	JSON     bool
	OnlyKeys bool   // see AsKeys
	Sort     string // the column by which tables are sorted; see Table.Sort
}

// NewPrinter returns a printer for a value of --output.
func NewPrinter(command *cobra.Command, format string) *Printer {
	return &Printer{command: command, JSON: format == AsJSON, OnlyKeys: format == AsKeys}
}

// Print prints a value as JSON, or as a table that draw fills.
func (p *Printer) Print(value any, draw func(*Table)) error {
	if p.JSON {
		return WriteJSON(p.Stdout(), value)
	}
	var t Table
	draw(&t)
	if p.OnlyKeys {
		return p.PrintKeys(t.keys)
	}
	if err := t.Sort(p.Sort); err != nil {
		return err
	}
	return t.Write(p.Stdout())
}

// Say prints a message to stderr.
func (p *Printer) Say(format string, args ...any) {
	fmt.Fprintln(p.Stderr(), p.Hint(fmt.Sprintf(format, args...)))
}

// Hint returns a text in which the suggested commands are for the command's service. Say and Tell do that by themselves.
func (p *Printer) Hint(text string) string { return scope.Hint(p.command, text) }

// Tell says in words what a command has done. The words go to stderr, because scripts read stdout; -o json leaves them out.
func (p *Printer) Tell(format string, args ...any) {
	if !p.JSON {
		p.Say(format, args...)
	}
}

// Progress returns a new line of progress on stderr.
func (p *Printer) Progress() *ProgressLine { return NewProgressLine(p.Stderr()) }

// Stdout returns the writer for results.
func (p *Printer) Stdout() io.Writer { return p.command.OutOrStdout() }

// CheckPrivate returns an error if the results go to a file that the programs of tenants can read.
func (p *Printer) CheckPrivate() error { return exposure.CheckOutput(terminal.Raw(p.Stdout())) }

// Stderr returns the writer for messages.
func (p *Printer) Stderr() io.Writer { return p.command.ErrOrStderr() }
