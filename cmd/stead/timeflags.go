package main

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/moment"
)

// timeExamples ends the help of each flag that takes a time.
const timeExamples = "such as 2h, '11 minutes ago' or 2027-01-15T10:00:00Z"

// timeFlag is --since, --until or --at. All commands take the same spellings: see moment.Parse.
type timeFlag struct {
	name  string
	text  string
	isSet bool
	parse func(text string, now time.Time) (time.Time, error)
}

// addTimeFlag adds a flag for a time that has passed. Examples follow the help.
func addTimeFlag(flags *pflag.FlagSet, name, help string) *timeFlag {
	f := &timeFlag{name: name, parse: moment.Parse}
	flags.Var(f, name, help+", "+timeExamples)
	return f
}

// addHistoryTimeFlag is addTimeFlag for the history of the ring: see parseHistoryTime.
func addHistoryTimeFlag(flags *pflag.FlagSet, name, help string) *timeFlag {
	f := addTimeFlag(flags, name, help)
	f.parse = parseHistoryTime
	return f
}

func (f *timeFlag) String() string { return f.text }
func (*timeFlag) Type() string     { return "time" }

func (f *timeFlag) Set(text string) error {
	f.text, f.isSet = text, true
	return nil
}

// read returns the time, or zero if the flag is not set. A duration counts back from now, so --watch moves it along.
func (f *timeFlag) read(now time.Time) (time.Time, error) {
	if !f.isSet {
		return time.Time{}, nil
	}
	at, err := f.parse(f.text, now)
	if err != nil {
		return at, usage("--%s: %v", f.name, err)
	}
	if at.IsZero() && f.name != "since" { // it would mean the present
		return at, usage("--%s: cannot use the time %q: it is before any history", f.name, f.text)
	}
	return at, nil
}

// parseHistoryTime lets a time in the future pass, because the member says how far the history reaches.
func parseHistoryTime(text string, now time.Time) (time.Time, error) {
	at, err := moment.ParseAny(text, now)
	if err == nil && at.Unix() < 0 { // the zero time would mean no limit
		return at, fmt.Errorf("cannot use the time %q: it is before 1970", text)
	}
	return at, err
}
