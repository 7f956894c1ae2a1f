package crosswrites

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

var errLost = api.NewProblem(api.CodeStateUnusable, "bob.db is set aside")

// service plays steps on a Tracker.
type service struct {
	*Tracker
	requests map[string]*Request
	writes   Writes // of the last write
}

// play returns the keys whose requests fail if the last write is lost. The steps are: +KEY and -KEY for a request that enters and leaves,
// !KEY for one that ends without a response, KEY.db and KEY.new for a write to a known and a new file, "stored" and "minute".
func play(steps string) string {
	s := service{Tracker: NewTracker(), requests: make(map[string]*Request)}
	for step := range strings.FieldsSeq(steps) {
		s.take(step)
	}
	s.Lose(s.writes, errLost)
	var failed []string
	for _, key := range []string{"ann", "bob", "cy", "dan"} {
		if r := s.requests[key]; r != nil && r.Err() != nil {
			failed = append(failed, key)
		}
	}
	return strings.Join(failed, " ")
}

func (s *service) take(step string) {
	switch key, file, isWrite := strings.Cut(step, "."); {
	case isWrite:
		s.writes = s.Note(Write{Key: key, HasData: true, IsKnown: func() bool { return file == "db" }})
	case step == "stored":
		s.Stored(s.writes)
	case step == "minute":
		time.Sleep(workTime + time.Second)
	case step[0] == '+':
		s.requests[step[1:]] = s.Enter([]byte(step[1:]))
	default:
		if step[0] == '!' {
			s.requests[step[1:]].MarkUnfinished()
		}
		s.requests[step[1:]].Leave()
		delete(s.requests, step[1:])
	}
}

func TestWhoFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(steps, want string) {
			t.Helper()
			if got := play(steps); got != want {
				t.Errorf("%s: the requests of %q fail, want %q", steps, got, want)
			}
		}
		// Each request fails that was in the service at the write.
		f("+ann bob.new", "ann")
		f("+ann +cy bob.new +dan", "ann cy")
		f("+ann +cy bob.db", "ann cy")
		f("+ann +cy bob.db bob.db", "ann cy")
		f("+ann bob.db stored +cy bob.db", "ann cy")

		// The key explains the write.
		f("+ann +bob bob.db", "")
		f("+ann +bob !bob bob.db", "")
		f("+ann +bob !bob minute bob.db", "ann")
		f("+ann +bob -bob bob.db", "ann")
		f("bob.db +ann bob.new", "")
		f("bob.db minute +ann bob.new", "ann")

		// A task explains it.
		f("eve.db +ann +cy bob.db", "")
		f("+ann +cy eve.db stored minute bob.db", "")
		f("eve.db +ann +cy bob.db bob.new", "")
		f("eve.db +ann +cy bob.db bob.new minute bob.new", "ann cy")
		f("eve.db +ann +cy bob.new", "ann cy")
		f("eve.db +ann bob.db", "ann")

		// A sign-up is no task, and answers for all of its transactions.
		f("+ann +cy eve.new stored eve.db stored bob.db", "ann cy")
		f("eve.db +ann bob.new stored +cy bob.db", "ann")
		f("eve.db +ann bob.new stored +bob -bob +cy bob.db", "")
	})
}

// TestDelay: a failed attempt fails only the requests that have waited for it. The gate may repeat them.
func TestDelay(t *testing.T) {
	tracker := NewTracker()
	waiting, slow := tracker.Enter([]byte("ann")), tracker.Enter(nil)
	writes := tracker.Note(Write{Key: "bob", IsKnown: func() bool { return true }})
	waiting.BeginWait()
	tracker.Delay(writes, api.NewProblem(api.CodeOutcomeUnknown, "bob.db is not replicated yet"))
	err := waiting.Err()
	if _, isRepeatable := errors.AsType[gate.Repeatable](err); !isRepeatable || api.CodeOf(err) != api.CodeOutcomeUnknown {
		t.Fatalf("the waiting request gets %v", err)
	}
	if strings.Contains(err.Error(), "bob") {
		t.Errorf("a tenant learns the name of another: %v", err)
	}
	slow.BeginWait()
	if err := slow.Err(); err != nil {
		t.Errorf("the slow request gets %v", err)
	}
	tracker.Lose(writes, errLost)
	slow.BeginWait()
	if slow.Err() == nil {
		t.Error("a request succeeds without a lost write")
	}
}

// TestOldTracesGo: a job that goes through all keys leaves nothing behind.
func TestOldTracesGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := service{Tracker: NewTracker()}
		for _, step := range []string{"ann.db", "bob.db", "minute", "cy.db"} {
			s.take(step)
		}
		if len(s.traces) != 1 {
			t.Error(s.traces)
		}
	})
}
