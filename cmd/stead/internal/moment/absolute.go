package moment

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // every machine knows every zone
)

var (
	// absolute matches date, hour, minute, second, fraction, AM or PM, and zone.
	absolute = regexp.MustCompile(weekday + `(\d{4}[-/]\d\d[-/]\d\d)[Tt ](\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(?:((?i)[ap]m)(?: |$))?([^\d:.,].*)?$`)
	// unixTime matches seconds since 1970 and their fraction, as the command date takes them.
	unixTime = regexp.MustCompile(`^@(\d{1,11})([.,]\d+)?$`)
	// offset matches sign, hours and minutes. Go prints the abbreviation of the zone after them.
	offset = regexp.MustCompile(`^(?i:UTC|GMT)?([+-])(?:(\d\d):?(\d\d)|(\d\d?))(?: [A-Z]{3,5})?$`)
)

// weekday is ignored: the date says it.
const weekday = `^(?i:(?:mon|tues?|wed(?:nes)?|thu(?:rs)?|fri|sat(?:ur)?|sun)(?:day)?,? )?`

// namedMonths match the forms of HTTP and access logs, and those of the command date in English locales.
var namedMonths = []*regexp.Regexp{
	regexp.MustCompile(weekday + `(?P<day>\d\d?)[ /](?P<month>[A-Za-z]{3,9})[ /](?P<year>\d{4})[ :](?P<clock>\d.*)$`),
	regexp.MustCompile(weekday + `(?P<month>[A-Za-z]{3,9}) (?P<day>\d\d?) (?P<clock>\d\d?:.*) (?P<year>\d{4})$`),
	regexp.MustCompile(weekday + `(?P<day>\d\d?) (?P<month>[A-Za-z]{3,9}) (?P<clock>\d\d?:.*) (?P<year>\d{4})$`),
}

// absoluteParts returns the parts of a date with a time of day, or nil for any other text.
func absoluteParts(text string) []string { return absolute.FindStringSubmatch(withNumericDate(text)) }

// withNumericDate rewrites a time with the name of a month, or in seconds since 1970, for absolute. Other texts stay as they are.
func withNumericDate(text string) string {
	if parts := unixTime.FindStringSubmatch(text); parts != nil {
		seconds, _ := strconv.ParseInt(parts[1], 10, 64) // the pattern has checked it
		return time.Unix(seconds, 0).UTC().Format(time.DateTime) + parts[2] + "Z"
	}
	for _, form := range namedMonths {
		parts := form.FindStringSubmatch(text)
		if parts == nil {
			continue
		}
		part := func(name string) string { return parts[form.SubexpIndex(name)] }
		for _, layout := range []string{"Jan", "January"} {
			if month, err := time.Parse(layout, part("month")); err == nil {
				return fmt.Sprintf("%s-%02d-%02s %s", part("year"), month.Month(), part("day"), part("clock"))
			}
		}
	}
	return text
}

const (
	localLayout      = "2006-01-02T15:04:05.999999999"
	twelveHourLayout = "2006-01-02T03:04:05.999999999PM"
)

// parseAbsolute reads the parts that absolute has matched.
func parseAbsolute(parts []string) (time.Time, error) {
	clock := fmt.Sprintf("%sT%02s:%s:%s.%s", strings.ReplaceAll(parts[1], "/", "-"), parts[2], parts[3], cmp.Or(parts[4], "00"), cmp.Or(parts[5], "0"))
	layout := localLayout
	if parts[6] != "" {
		layout, clock = twelveHourLayout, clock+strings.ToUpper(parts[6])
	}
	wall, err := time.Parse(layout, clock)
	if err != nil {
		return wall, errors.New("there is no such date or time of day; write year, month and day, as in 2026-12-26T14:03:00Z")
	}
	zone, local := parts[7], wall.Format(localLayout)
	remedy := fmt.Sprintf(`write %sZ for UTC, %s+01:00, or "%s Europe/Berlin"`, local, local, local)
	switch shift := offset.FindStringSubmatch(zone); {
	case zone == "":
		return wall, errors.New("it has no zone; " + remedy)
	case slices.Contains([]string{"z", "utc", "gmt"}, strings.ToLower(zone)):
		return wall, nil
	case shift != nil:
		hours, _ := strconv.Atoi(shift[2] + shift[4])
		minutes, _ := strconv.Atoi(shift[3])
		if hours > 23 || minutes > 59 {
			return wall, fmt.Errorf("there is no offset %s; %s", zone, remedy)
		}
		ahead := time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute
		if shift[1] == "-" {
			ahead = -ahead
		}
		return wall.Add(-ahead), nil
	case !strings.Contains(zone, "/"):
		return wall, fmt.Errorf("%q is ambiguous: an abbreviation may stand for several zones, or lack daylight saving; %s", zone, remedy)
	}
	location, err := time.LoadLocation(zone)
	if err != nil {
		return wall, fmt.Errorf("there is no zone %q (the case of letters counts); %s", zone, remedy)
	}
	return inZone(wall, location)
}

// inZone returns the one moment at which the clocks of a zone have shown what wall is in UTC.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	var found []time.Time
	var spellings []string
	for _, near := range []time.Duration{-24 * time.Hour, 0, 24 * time.Hour} {
		_, ahead := wall.Add(near).In(zone).Zone()
		at := wall.Add(-time.Duration(ahead) * time.Second)
		spelling := at.In(time.FixedZone("", ahead)).Format(time.RFC3339Nano)
		if slices.Contains(spellings, spelling) {
			continue
		}
		spellings = append(spellings, spelling)
		if _, then := at.In(zone).Zone(); then == ahead {
			found = append(found, at)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return wall, fmt.Errorf("the clocks of %s skipped it when they were set forward; write %s", zone, strings.Join(spellings, " or "))
	default:
		return wall, fmt.Errorf("it is ambiguous: the clocks of %s showed it twice, because they were set back; write %s for the first time, or %s",
			zone, spellings[0], spellings[len(spellings)-1])
	}
}
