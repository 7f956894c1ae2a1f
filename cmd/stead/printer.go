package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// printer prints for a running command: results on stdout, in the form that --output asks for, and messages on stderr.
type printer struct {
	command  *cobra.Command
	json     bool
	onlyKeys bool   // see outputKeys
	sort     string // the column by which tables are sorted; see table.sort
}

// newPrinter returns a printer for a value of --output.
func newPrinter(command *cobra.Command, format string) *printer {
	return &printer{command: command, json: format == outputJSON, onlyKeys: format == outputKeys}
}

// print prints a value as JSON, or as a table that draw fills.
func (p *printer) print(value any, draw func(*table)) error {
	if p.json {
		return writeJSON(p.stdout(), value)
	}
	var t table
	if draw(&t); p.onlyKeys {
		return p.printKeys(t.keys)
	}
	if err := t.sort(p.sort); err != nil {
		return err
	}
	return t.write(p.stdout())
}

// say prints a message to stderr.
func (p *printer) say(format string, args ...any) {
	fmt.Fprintf(p.stderr(), format+"\n", args...)
}

// tell says in words what a command has done. The words go to stderr, because scripts read stdout; -o json leaves them out.
func (p *printer) tell(format string, args ...any) {
	if !p.json {
		p.say(format, args...)
	}
}

// progress returns a new line of progress on stderr.
func (p *printer) progress() *progressLine { return newProgressLine(p.stderr()) }

// stdout returns the writer for results.
func (p *printer) stdout() io.Writer { return p.command.OutOrStdout() }

// stderr returns the writer for messages.
func (p *printer) stderr() io.Writer { return p.command.ErrOrStderr() }
