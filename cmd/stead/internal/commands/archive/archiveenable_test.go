package archive

import "testing"

func TestDaysValue(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		var value DaysValue
		got := "refused"
		if value.Set(text) == nil {
			got = value.String()
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
	f("30d", "30d")
	f("3650d", "3650d")
	f("1d12h", "36h0m0s")
	f("1.5d", "36h0m0s")
	f("90m", "1h30m0s")
	f("720h0m0s", "30d")
	for _, text := range []string{"", "30", "d", "-1d", "-1h", "1y", "1M", "1000000d"} {
		f(text, "refused")
	}
}
