package output

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"
)

// listInterval is the time between two updates of --watch.
const listInterval = 2 * time.Second

// Watch shows the output of a function again and again: in place on a terminal, otherwise one output below the other. On a
// terminal, an error that is there from the beginning ends it, and a later one is shown above the last output.
func (p *Printer) Watch(show func() error) error {
	ctx, screen := p.command.Context(), NewLiveScreen(p.Stdout())
	if !screen.IsTerminal() {
		first := true
		return Repeat(ctx, listInterval, 0, func() error {
			if !first && !p.JSON {
				fmt.Fprintln(p.Stdout())
			}
			first = false
			return show()
		})
	}
	latest, err := p.capture(show)
	if err != nil {
		return err
	}
	screen.Open()
	defer screen.Close()
	return Repeat(ctx, listInterval, 0, func() error {
		text, err := p.capture(show)
		if err == nil {
			latest = text
		} else {
			text = err.Error() + "\n" + latest
		}
		screen.Draw(func(int) []string { return strings.Split(strings.TrimSuffix(text, "\n"), "\n") })
		return nil
	})
}

// capture returns what a function prints.
func (p *Printer) capture(show func() error) (string, error) {
	out, messages := p.Stdout(), p.Stderr()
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

// Repeat calls a function at once and then at intervals: count times or, if that is 0, until it fails or the context ends.
func Repeat(ctx context.Context, interval time.Duration, count int, do func() error) error {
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
