package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// listInterval is the time between two updates of --watch.
const listInterval = 2 * time.Second

// list makes a command show things, and adds the flag --watch. If there are columns, it also adds --sort.
func (o *clientFlags) list(command *cobra.Command, columns []string, show func(*clientCommand, []string) error) {
	var sort string
	var watch bool
	command.Flags().BoolVarP(&watch, "watch", "w", false, "update the output every 2 s until Ctrl-C")
	if len(columns) > 0 {
		command.Flags().StringVar(&sort, "sort", "", "`column` by which the table is sorted; -COLUMN: in descending order")
		completeWords(command, "sort", strings.Fields(strings.ToLower(strings.Join(columns, " ")))...)
	}
	command.RunE = o.run(func(s *clientCommand, args []string) error {
		s.out.sort = sort
		switch {
		case sort != "" && (s.out.json || s.out.onlyKeys):
			return usage("--sort is for tables, not for -o %s", o.output)
		case watch:
			return s.out.watch(func() error {
				if err := show(s, args); !errors.As(err, new(resultCode)) {
					return err
				}
				return nil
			})
		default:
			return show(s, args)
		}
	})
}

// watch shows the output of a function again and again: in place on a terminal, otherwise one output below the other. On a
// terminal, an error that is there from the beginning ends it, and a later one is shown above the last output.
func (p *printer) watch(show func() error) error {
	ctx, screen := p.command.Context(), newLiveScreen(p.stdout())
	if !screen.isTerminal() {
		first := true
		return repeat(ctx, listInterval, 0, func() error {
			if !first && !p.json {
				fmt.Fprintln(p.stdout())
			}
			first = false
			return show()
		})
	}
	latest, err := p.capture(show)
	if err != nil {
		return err
	}
	screen.open()
	defer screen.close()
	return repeat(ctx, listInterval, 0, func() error {
		text, err := p.capture(show)
		if err == nil {
			latest = text
		} else {
			text = err.Error() + "\n" + latest
		}
		screen.draw(func(int) []string { return strings.Split(strings.TrimSuffix(text, "\n"), "\n") })
		return nil
	})
}

// capture returns what a function prints.
func (p *printer) capture(show func() error) (string, error) {
	out, messages := p.stdout(), p.stderr()
	defer func() {
		p.command.SetOut(out)
		p.command.SetErr(messages)
	}()
	var text bytes.Buffer
	p.command.SetOut(&text)
	p.command.SetErr(&text)
	err := show()
	return text.String(), err
}

// repeat calls a function at once and then at intervals: count times or, if that is 0, until it fails or the context ends.
func repeat(ctx context.Context, interval time.Duration, count int, do func() error) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for done := 1; ; done++ {
		if err := do(); err != nil || done == count {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}
