package cli

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/moment"
)

// timeExamples ends the help of each flag that takes a time.
const timeExamples = "such as 2h, '11 minutes ago' or 2027-01-15T10:00:00Z"

// TimeFlag is --since, --until or --at. All commands take the same spellings: see moment.Parse.
type TimeFlag struct {
	name  string
	Text  string
	IsSet bool
	parse func(text string, now time.Time) (time.Time, error)
}

// AddTimeFlag adds a flag for a time that has passed. Examples follow the help.
func AddTimeFlag(flags *pflag.FlagSet, name, help string) *TimeFlag {
	f := &TimeFlag{name: name, parse: moment.Parse}
	flags.Var(f, name, help+", "+timeExamples)
	return f
}

// AddHistoryTimeFlag is AddTimeFlag for the history of the ring: see ParseHistoryTime.
func AddHistoryTimeFlag(flags *pflag.FlagSet, name, help string) *TimeFlag {
	f := AddTimeFlag(flags, name, help)
	f.parse = ParseHistoryTime
	return f
}

// String implements pflag.Value.
func (f *TimeFlag) String() string { return f.Text }

// Type implements pflag.Value.
func (*TimeFlag) Type() string { return "time" }

// Set implements pflag.Value.
func (f *TimeFlag) Set(text string) error {
	f.Text, f.IsSet = text, true
	return nil
}

// Read returns the time, or zero if the flag is not set. A duration counts back from now, so --watch moves it along.
// The time of --until is the last one that has the given digits, so that it includes the row of a table that shows them.
func (f *TimeFlag) Read(now time.Time) (time.Time, error) {
	if !f.IsSet {
		return time.Time{}, nil
	}
	at, err := f.parse(f.Text, now)
	if err != nil {
		return at, exit.Usage("--%s: %v", f.name, err)
	}
	if at.IsZero() && f.name != "since" { // it would mean the present
		return at, exit.Usage("--%s: cannot use the time %q: it is before any history", f.name, f.Text)
	}
	if f.name == "until" {
		at = at.Add(moment.Resolution(f.Text) - time.Nanosecond)
	}
	return at, nil
}

// ParseHistoryTime lets a time in the future pass, because the member says how far the history reaches.
func ParseHistoryTime(text string, now time.Time) (time.Time, error) {
	at, err := moment.ParseAny(text, now)
	if err == nil && at.Unix() < 0 { // the zero time would mean no limit
		return at, fmt.Errorf("cannot use the time %q: it is before 1970", text)
	}
	return at, err
}
