package moment

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// endExamples ends the error about an end that has none of the forms.
const endExamples = `write a date such as 2030-06-30, a time such as 2030-06-30T12:00:00Z, or a duration such as 90d`

// ParseEnd returns the moment after now at which something ends, in UTC. The text is a time with its zone as Parse reads it, a duration
// from now, or a date, which stands for the end of that day in UTC.
func ParseEnd(text string, now time.Time) (time.Time, error) {
	if len(text) > lengthMax {
		return time.Time{}, fmt.Errorf("a time has at most %d bytes; %s", lengthMax, endExamples)
	}
	at, err := parseEnd(strings.Join(strings.Fields(text), " "), now)
	if err == nil && !at.After(now) {
		err = fmt.Errorf("it has passed: this machine's clock says %s", now.UTC().Format(time.RFC3339))
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot use the time %q: %w", text, err)
	}
	return at.UTC(), nil
}

func parseEnd(text string, now time.Time) (time.Time, error) {
	if day, err := time.Parse(time.DateOnly, text); err == nil {
		return day.AddDate(0, 0, 1), nil
	}
	if parts := absoluteParts(text); parts != nil {
		return parseAbsolute(parts)
	}
	if span, err := parseSpan(strings.ToLower(text)); err == nil {
		return now.Add(span), nil
	}
	return time.Time{}, errors.New("it has no known form; " + endExamples)
}
