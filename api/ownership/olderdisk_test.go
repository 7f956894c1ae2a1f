package ownership_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

func TestWithoutOlder(t *testing.T) {
	f := func(isr []string, down, want string) {
		t.Helper()
		now := ownership.Config[string]{Epoch: 4, Primary: isr[0], ISR: isr}
		next, outcome := ownership.WithoutOlder(now, "old", func(m string) bool { return m != down }, func(of []string) string { return of[0] })
		if got := fmt.Sprint(next, outcome == ownership.Lost); got != want {
			t.Errorf("%v with %q down: got %s, want %s", isr, down, got, want)
		}
	}
	f([]string{"a", "old"}, "", "{5 a [a]} false")
	f([]string{"a", "old"}, "a", "{5 a [a]} false")
	f([]string{"old", "a"}, "a", "{5 a [a]} false")
	f([]string{"old", "a", "b"}, "a", "{5 b [b]} false")
	f([]string{"a", "b"}, "", "{5 a [a b]} false")
	f([]string{"old"}, "", "{4 old [old]} true")
}

func TestFormer(t *testing.T) {
	f := func(was, former, next string, replicas int, want string) {
		t.Helper()
		if got := strings.Join(ownership.Former(strings.Fields(was), strings.Fields(former), strings.Fields(next), replicas), " "); got != want {
			t.Errorf("from %q and %q to %q: got %q, want %q", was, former, next, got, want)
		}
	}
	f("a b c", "", "b c", 2, "a")
	f("b c", "a", "c", 1, "b a")
	f("c", "b a", "c", 1, "b a")
	f("c", "b a", "c a", 3, "b")
	f("c", "b a", "c d", 2, "")
	f("", "a", "b c", 2, "a")
}

func TestEndOf(t *testing.T) {
	f := func(last ownership.Seq, want api.LogEnd) {
		t.Helper()
		if got := ownership.EndOf([]ownership.EpochStart{{Epoch: 2, Start: 1}, {Epoch: 5, Start: 4}, {Epoch: 7, Start: 9}}, last); got != want {
			t.Errorf("at %d: got %+v, want %+v", last, got, want)
		}
	}
	f(0, api.LogEnd{Followed: 7})
	f(3, api.LogEnd{Seq: 3, Epoch: 2, Followed: 7})
	f(8, api.LogEnd{Seq: 8, Epoch: 5, Followed: 7})
	f(9, api.LogEnd{Seq: 9, Epoch: 7, Followed: 7})
}

func TestCompareLogs(t *testing.T) {
	f := func(better, worse api.LogEnd) {
		t.Helper()
		if ownership.CompareLogs(better, worse, 4) <= 0 || ownership.CompareLogs(worse, better, 4) >= 0 {
			t.Errorf("%+v is not better than %+v", better, worse)
		}
	}
	f(api.LogEnd{Seq: 9, Epoch: 5, Followed: 5}, api.LogEnd{Seq: 8, Epoch: 5, Followed: 7})
	f(api.LogEnd{Seq: 3, Epoch: 6, Followed: 6}, api.LogEnd{Seq: 8, Epoch: 5, Followed: 5})
	f(api.LogEnd{Followed: 4}, api.LogEnd{Seq: 8, Epoch: 3, Followed: 3})
}
