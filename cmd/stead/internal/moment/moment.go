// Package moment reads a time as people type it. It refuses a text that could mean two moments, and says why.
package moment

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	// lengthMax limits a text, in bytes.
	lengthMax = 200
	// examples ends the error about a text that has none of the forms.
	examples = `write 2026-12-26T14:03:00Z, "2026-12-26 14:03 Europe/Berlin" or "11 minutes ago"`
)

// Parse returns the moment that a text names, in UTC. It is not after now. The forms are
//
//	2026-12-26T14:03:00.25+01:00      RFC 3339; also with a space, in lower case, with a comma, and with +0100 or +01
//	2026-12-26 14:03 Europe/Berlin    a local time with its zone, or with UTC or Z
//	Sat, 26 Dec 2026 13:03:00 GMT     a Date header; also as access logs, date and systemctl print it
//	@1798290180                       seconds since 1970
//	11 minutes ago, 1h30m ago, now    a day has 24 hours
//	2h, 7d, 90 minutes                that long ago
func Parse(text string, now time.Time) (time.Time, error) {
	at, err := ParseAny(text, now)
	if err == nil && at.After(now) {
		return time.Time{}, fmt.Errorf(`cannot use the time %q: it is in the future, by %v: this machine's clock says %s; check the zone, or write "now"`,
			text, max(at.Sub(now).Round(time.Millisecond), time.Millisecond), now.UTC().Format(time.RFC3339))
	}
	return at, err
}

// ParseAny is Parse, but the moment may be after now.
func ParseAny(text string, now time.Time) (time.Time, error) {
	if len(text) > lengthMax {
		return time.Time{}, fmt.Errorf("a time has at most %d bytes; %s", lengthMax, examples)
	}
	at, err := parse(strings.Join(strings.Fields(text), " "), now)
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot use the time %q: %w", text, err)
	}
	return at.UTC(), nil
}

// Resolution returns how long a clock shows the time that a text names: a second, or less if the text has a fraction. Tables cut off
// further digits. For a text without a time of day, it is a nanosecond.
func Resolution(text string) time.Duration {
	parts := absoluteParts(strings.Join(strings.Fields(text), " "))
	if parts == nil {
		return time.Nanosecond
	}
	return time.Duration(math.Pow10(max(9-len(parts[5]), 0)))
}

// Exact returns a text for a time whose Resolution is a nanosecond.
func Exact(at time.Time) string { return at.UTC().Format("2006-01-02T15:04:05.000000000Z") }

var (
	dateAlone = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)(?: ?[A-Za-z][A-Za-z/_+-]*)?$`)
	timeAlone = regexp.MustCompile(`^\d\d?:\d\d`)
	otherDate = regexp.MustCompile(`^\d\d?[/.-]\d\d?[/.-]\d\d`)
)

func parse(text string, now time.Time) (time.Time, error) {
	lower := strings.ToLower(text)
	if span, isAgo := strings.CutSuffix(lower, " ago"); isAgo {
		ago, err := parseSpan(span)
		return now.Add(-ago), err
	}
	if parts := absoluteParts(text); parts != nil {
		return parseAbsolute(parts)
	}
	if ago, isDuration := ParseDuration(lower); isDuration {
		return now.Add(-ago), nil
	}
	var err error
	switch _, spanErr := parseSpan(strings.TrimPrefix(lower, "-")); {
	case lower == "now":
		return now, nil
	case dateAlone.MatchString(text):
		err = fmt.Errorf("a date alone is a whole day; add the time and the zone, as in %sT14:03:00Z", text[:len(time.DateOnly)])
	case timeAlone.MatchString(text):
		err = fmt.Errorf("it has no date; write the date first and the zone last, as in %sT14:03:00Z", now.UTC().Format(time.DateOnly))
	case otherDate.MatchString(text):
		err = errors.New("countries differ in the order of day and month; write year, month and day, as in 2026-02-01T14:03:00Z")
	case lower == "today" || strings.HasPrefix(lower, "yesterday"):
		err = errors.New(`the day depends on the zone; ` + examples)
	case strings.HasPrefix(lower, "in "):
		err = errors.New(`it is in the future; ` + examples)
	case spanErr == nil:
		err = fmt.Errorf("it is a negative duration; write %q", strings.TrimPrefix(lower, "-")+" ago")
	default:
		err = errors.New("it has no known form; " + examples)
	}
	return time.Time{}, err
}

// ParseDuration reads a duration without "ago". It also takes Go's own spellings, such as .5h, which stead keys kept has released.
func ParseDuration(text string) (span time.Duration, isDuration bool) {
	span, err := parseSpan(text)
	if err == nil {
		return span, true
	}
	span, err = time.ParseDuration(text)
	return span, err == nil && span > 0
}

var (
	term  = regexp.MustCompile(`^(\d+(?:\.\d+)? ?|an? )([a-zµ]+)(?:,? and |,? )?`)
	units = map[time.Duration]string{
		time.Microsecond: " us µs microsecond microseconds ", time.Millisecond: " ms millisecond milliseconds ",
		time.Second: " s sec secs second seconds ", time.Minute: " m min mins minute minutes ", time.Hour: " h hr hrs hour hours ",
		24 * time.Hour: " d day days ", 7 * 24 * time.Hour: " w week weeks ",
	}
)

// parseSpan reads what precedes "ago", in lower case.
func parseSpan(text string) (span time.Duration, err error) {
	for isFirst := true; isFirst || text != ""; isFirst = false {
		parts := term.FindStringSubmatch(text)
		if parts == nil {
			return 0, errors.New(`it needs numbers with units before "ago"; write "11 minutes ago" or "1h30m ago"`)
		}
		unit, err := unitOf(parts[2])
		if err != nil {
			return 0, err
		}
		count := 1.0
		if parts[1][0] != 'a' {
			count, _ = strconv.ParseFloat(strings.TrimSpace(parts[1]), 64) // the pattern has checked it
		}
		if count*float64(unit)+float64(span) > math.MaxInt64/2 {
			return 0, errors.New("it is more than a hundred years ago; " + examples)
		}
		span, text = span+time.Duration(math.Round(count*float64(unit))), text[len(parts[0]):]
	}
	return span, nil
}

func unitOf(name string) (time.Duration, error) {
	for unit, names := range units {
		if strings.Contains(names, " "+name+" ") {
			return unit, nil
		}
	}
	if strings.Contains(" mo month months y yr year years ", " "+name+" ") {
		return 0, errors.New(`months and years differ in length; write "30 days ago"`)
	}
	return 0, fmt.Errorf(`%q is none of seconds, minutes, hours, days and weeks; write "11 minutes ago"`, name)
}
