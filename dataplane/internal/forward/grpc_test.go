package forward

import (
	"testing"
	"time"
)

func TestParseCallLimit(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{
		"2S": 2 * time.Second, "1H": time.Hour, "3M": 3 * time.Minute, "250m": 250 * time.Millisecond, "7u": 7 * time.Microsecond, "9n": 9,
		"0S": 1, "99999999H": DurationMax, "": 0, "S": 0, "5": 0, "5s": 0, "-1S": 0, "123456789S": 0,
	} {
		if got := parseCallLimit([]byte(text)); got != want {
			t.Errorf("%q means %v, want %v", text, got, want)
		}
	}
}
