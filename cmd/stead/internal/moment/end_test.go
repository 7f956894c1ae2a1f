package moment

import (
	"strings"
	"testing"
	"time"
)

func TestParseEnd(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		end, err := ParseEnd(text, time.Date(2030, 6, 30, 10, 0, 0, 0, time.UTC))
		got := end.Format(time.RFC3339)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
	f("2030-06-30", "2030-07-01T00:00:00Z")
	f("2030-06-30 14:00 Europe/Berlin", "2030-06-30T12:00:00Z")
	f("2d", "2030-07-02T10:00:00Z")
	f("90 minutes", "2030-06-30T11:30:00Z")
	f("2030-06-29", "has passed")
	f("0s", "has passed")
	f("2030-06-30 14:00", "zone")
	for _, text := range []string{"", "never", "2030-02-30", "3 months", "1 day ago"} {
		f(text, "no known form")
	}
}
