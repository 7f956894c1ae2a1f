package wait

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// failures records what would have ended a test.
type failures struct {
	testing.TB
	text string
}

func (f *failures) Fatalf(format string, args ...any) { f.text += fmt.Sprintf(format, args...) }

func TestWaitEndsSoonAfterTheCondition(t *testing.T) {
	for _, after := range []time.Duration{0, 5 * time.Millisecond, 300 * time.Millisecond, Limit - time.Second} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			took := For(t, "the time", func() bool { return time.Since(start) >= after })
			if took < after || took > after+min(after/10+pauseMin, pauseMax) {
				t.Errorf("waited %v for what took %v", took, after)
			}
		})
	}
}

func TestWaitSaysWhatIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(wait func(testing.TB), want string) {
			t.Helper()
			got := &failures{TB: t}
			if wait(got); got.text != want {
				t.Errorf("failed with %q, want %q", got.text, want)
			}
		}
		f(func(t testing.TB) { For(t, "a leader", func() bool { return false }) }, "waited 1m0s for a leader")
		f(func(t testing.TB) { NoError(t, func() error { return errors.New("2 of 3 nodes") }) }, "after 1m0s: 2 of 3 nodes")
		f(func(t testing.TB) { NoError(t, func() error { return nil }) }, "")
	})
}
