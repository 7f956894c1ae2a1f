package moment

import (
	"strings"
	"testing"
	"time"
)

var now = time.Date(2026, 12, 26, 20, 0, 0, 0, time.UTC)

func TestParse(t *testing.T) {
	f := func(want string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if at, err := Parse(text, now); err != nil || at.Format(time.RFC3339Nano) != want {
				t.Errorf("%q is %v, %v; want %s", text, at, err, want)
			}
		}
	}
	f("2026-12-26T13:03:00Z", "2026-12-26T13:03:00Z", "2026-12-26t13:03z", " 2026-12-26  13:03 UTC", "2026-12-26 14:03 Europe/Berlin",
		"2026-12-26T15:03:00+02:00", "2026-12-26T15:03:00+0200", "2026-12-26 15:03 +02", "2026-12-26 8:03 America/New_York",
		"2026-12-26T09:33-03:30", "2026-12-26 14:03:00 +0100 CET", "2026-12-26 14:03 UTC+1", "2026/12/26 13:03:00 utc")
	f("2026-12-26T13:03:00.25Z", "2026-12-26T13:03:00.250Z", "2026-12-26 13:03:00,25Z", "2026-12-26T13:03:00.250000000001Z")
	f("2026-12-06T13:03:00Z", "Sun, 06 Dec 2026 13:03:00 GMT", "Sun, 6 Dec 2026 14:03:00 +0100", "06/Dec/2026:08:03:00 -0500",
		"Sun Dec  6 13:03:00 UTC 2026", "Sun Dec 6 14:03:00 +01 2026", "6 dec 2026 14:03 Europe/Berlin")
	f("2026-12-06T13:03:00Z", "Sun Dec  6 01:03:00 PM UTC 2026", "Sun 06 Dec 2026 01:03:00 PM UTC", "Sun  6 Dec 13:03:00 UTC 2026",
		"Sunday 06 December 2026 01:03:00 PM UTC", "Sun 2026-12-06 13:03:00 UTC", "2026-12-06 8:03am America/New_York", "@1796562180")
	f("2026-12-06T00:03:00Z", "Sun Dec  6 12:03:00 AM UTC 2026")
	f("2026-12-06T12:03:00Z", "Sun Dec  6 12:03:00 PM UTC 2026")
	f("2026-12-06T13:03:00.25Z", "@1796562180.25")
	f("2026-10-25T02:00:00Z", "2026-10-25 03:00 Europe/Berlin")
	f("2026-03-29T01:00:00Z", "2026-03-29 03:00 Europe/Berlin")
	f("2026-12-26T20:00:00Z", "now", "NOW", "0s ago")
	f("2026-12-26T19:49:00Z", "11 minutes ago", "11m ago", "11 min ago", "660 Seconds Ago")
	f("2026-12-26T18:30:00Z", "1h30m ago", "1.5 hours ago", "1 hour and 30 minutes ago", "an hour, 30 minutes ago")
	f("2026-12-26T19:30:00Z", "30m", "30 minutes", "0.5H", ".5h", "+30m", "1800000000000ns")
	f("2026-12-24T20:00:00Z", "2 days ago", "1d24h ago")
}

func TestResolution(t *testing.T) {
	f := func(want time.Duration, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if got := Resolution(text); got != want {
				t.Errorf("%q: got %v, want %v", text, got, want)
			}
		}
	}
	f(time.Second, "2026-12-26T13:03:00Z", "2026-12-26 13:03 UTC", "Sun Dec  6 01:03:00 PM UTC 2026", "@1796562180")
	f(time.Millisecond, "2026-12-26T13:03:00.250Z")
	f(time.Microsecond, "2026-12-26T13:03:00.250000Z")
	f(time.Nanosecond, Exact(now), "2026-12-26T13:03:00.250000000001Z", "now", "2h")
}

func TestRefusalsGiveTheReason(t *testing.T) {
	f := func(reason string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if at, err := Parse(text, now); err == nil || !strings.Contains(err.Error(), reason) {
				t.Errorf("%q is %v, %v; want an error with %q", text, at, err, reason)
			}
		}
	}
	f("no zone; write 2026-12-26T14:03:00Z", "2026-12-26 14:03", "2026-12-26T14:03:00", "Sat Dec 26 14:03:00 2026", "2026-12-26 2:03 PM")
	f("a date alone", "2026-12-26", "2026-12-26 UTC")
	f("no date", "14:03", "14:03:00.250 UTC")
	f("abbreviation", "2026-12-26 14:03 CST", "2026-12-26 14:03 IST", "2026-07-01 14:03 CET", "2026-12-26 14:03 Local",
		"Sat Dec 26 14:03:00 CST 2026")
	f("2026-10-25T02:30:00+02:00 for the first time, or 2026-10-25T02:30:00+01:00", "2026-10-25 02:30 Europe/Berlin")
	f("skipped", "2026-03-29 02:30 Europe/Berlin", "2011-12-30 12:00 Pacific/Apia")
	f("order of day and month", "01/02/2026", "1.2.2026 14:03 UTC")
	f("differ in length", "1 month ago", "2 years ago")
	f("future", "2026-12-26T20:00:00.001Z", "in 5 minutes")
	f(`write "11m ago"`, "-11m")
	f("no such date", "2026-02-30T10:00:00Z", "2026-12-26T24:00:00Z", "2026-12-26 14:03 PM UTC")
	f("no offset", "2026-12-26T10:00:00+25:00")
	f("no zone \"", "2026-12-26 14:03 Europe/Atlantis", "2026-12-26 14:03 ../../etc/passwd")
	f("numbers with units", "-5 minutes ago", "5 ago")
	f("hundred years", "99999999999 days ago")
	f("no known form", "", "0", "7", "soon", "1798315200")
	f("at most", strings.Repeat("1", 201))
}
