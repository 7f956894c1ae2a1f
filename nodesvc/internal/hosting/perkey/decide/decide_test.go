package decide

import (
	"slices"
	"testing"
	"time"
)

func TestHowARunEnds(t *testing.T) {
	f := func(what string, hasDied bool, failure Failure, want Ending) {
		t.Helper()
		if got := AfterRequests(hasDied, failure); got != want {
			t.Errorf("%s: got ending %d, want %d", what, got, want)
		}
	}
	f("the program is idle, or has ended with status 0", false, NoFailure, EndInOrder)
	f("it has died", true, NoFailure, EndAsCrash)
	f("a cut has noticed its death first", true, CrashFailure, EndAsCrash)
	f("the reaper has not reported that death", false, CrashFailure, EndWithUndo)
	f("the sidecar has killed it", true, OtherFailure, EndWithUndo)
	f("it has not died of that yet", false, OtherFailure, EndWithUndo)
}

func TestWhatFollowsAFailedStart(t *testing.T) {
	f := func(what string, s FailedStart, isCrash bool, alone, withFormer StartVerdict) {
		t.Helper()
		if s.IsCrash() != isCrash {
			t.Errorf("%s: it is a crash: %v", what, s.IsCrash())
		}
		if got := AfterFailedStart(s); got != alone {
			t.Errorf("%s: got verdict %d, want %d", what, got, alone)
		}
		s.CanFallBack = true
		if got := AfterFailedStart(s); got != withFormer {
			t.Errorf("%s, with a former release: got verdict %d, want %d", what, got, withFormer)
		}
	}
	f("the program ends or hangs", FailedStart{}, true, GiveUp, FallBack)
	f("it ends during the first cut", FailedStart{Failure: CrashFailure}, true, GiveUp, FallBack)
	f("it writes a file that is refused", FailedStart{Failure: OtherFailure, IsRefused: true}, false, GiveUp, FallBack)
	f("it is killed for filling the disk", FailedStart{LacksRoom: true}, true, BackOff, Postpone)
	f("its first cut is too large", FailedStart{Failure: OtherFailure, LacksRoom: true}, false, Refuse, Postpone)
	f("the disk is full", FailedStart{IsDiskFull: true}, false, Refuse, Postpone)
	f("the replicas refuse its first cut", FailedStart{Failure: OtherFailure}, false, Refuse, Postpone)
	f("the slot moves", FailedStart{IsInterrupted: true}, false, StartAgain, StartAgain)
	f("a restore replaces the key", FailedStart{Failure: OtherFailure, IsOutdated: true}, false, StartAgain, StartAgain)
	f("the release's files were damaged", FailedStart{IsDamaged: true}, true, StartAgain, StartAgain)
}

func TestWhatFollowsAFailedCut(t *testing.T) {
	f := func(what string, c FailedCut, inBackground, forResponse CutVerdict) {
		t.Helper()
		if got := AfterFailedCut(c); got != inBackground {
			t.Errorf("%s, in the background: got verdict %d, want %d", what, got, inBackground)
		}
		c.IsAnswering = true
		if got := AfterFailedCut(c); got != forResponse {
			t.Errorf("%s, for a response: got verdict %d, want %d", what, got, forResponse)
		}
	}
	f("the program has ended", FailedCut{HasEnded: true}, UndoAsCrash, UndoAsCrash)
	f("it has ended, and the replicas are away", FailedCut{HasEnded: true, MayPass: true}, UndoAsCrash, UndoAsCrash)
	f("the files keep changing", FailedCut{IsRestless: true}, KeepChanges, KeepChanges)
	f("the replicas are away", FailedCut{MayPass: true}, KeepChanges, UndoChanges)
	f("they are away, and a timer has written", FailedCut{MayPass: true, HasUnanswered: true}, KeepChanges, KeepChanges)
	f("the error stays", FailedCut{}, UndoChanges, UndoChanges)
	f("the error stays, and a timer has written", FailedCut{HasUnanswered: true}, UndoChanges, UndoChanges)
}

func TestBackoffAfterACrash(t *testing.T) {
	f := func(before int, ranFor time.Duration, wantCrashes int, wantWait time.Duration) {
		t.Helper()
		crashes, wait := AfterCrash(before, ranFor)
		if crashes != wantCrashes || wait != wantWait {
			t.Errorf("after %d crashes and a run of %v: got %d crashes and a wait of %v", before, ranFor, crashes, wait)
		}
	}
	f(0, time.Second, 1, 0)
	f(0, 0, 2, time.Second)
	f(1, time.Second, 2, time.Second)
	f(2, 0, 3, 2*time.Second)
	f(9, time.Minute, 10, 256*time.Second)
	f(10, time.Second, 11, BackoffMax)
	f(1000, 0, 1001, BackoffMax)
	f(1000, time.Minute+1, 1, 0)
}

func TestWhenCrashesAreForgiven(t *testing.T) {
	f := func(ranFor, idle time.Duration, want bool) {
		t.Helper()
		if IsForgiven(ranFor, idle) != want {
			t.Errorf("a run of %v with --idle %v is forgiven: %v", ranFor, idle, !want)
		}
	}
	f(time.Second, 30*time.Second, false)
	f(31*time.Second, 30*time.Second, true)
	f(time.Minute, time.Hour, false)
	f(61*time.Second, time.Hour, true)
}

func TestWhenRoomIsNeeded(t *testing.T) {
	f := func(awake int, lacksMemory, want bool) {
		t.Helper()
		if NeedsRoom(awake, 3, lacksMemory) != want {
			t.Errorf("%d of 3 are awake, memory is short: %v; room is needed: %v", awake, lacksMemory, !want)
		}
	}
	f(2, false, false)
	f(3, false, true)
	f(1, true, true)
	f(0, true, false)
}

func idleFor(idle time.Duration) Program {
	return Program{Idle: idle, LastUsed: time.Unix(1e9, 0).Add(-idle), Memory: 10}
}

var (
	working  = Program{Idle: -1, Memory: 10}
	stopping = Program{IsStopping: true, Idle: time.Hour, Memory: 10}
)

func TestWhoMakesRoom(t *testing.T) {
	f := func(what string, want int, awake ...Program) {
		t.Helper()
		got, isFound := WhoMakesRoom(awake)
		if !isFound {
			got = -1
		}
		if got != want {
			t.Errorf("%s: got program %d, want %d", what, got, want)
		}
	}
	f("the one used longest ago", 2, working, idleFor(time.Second), idleFor(time.Minute))
	f("one that stops anyway", 1, idleFor(2*time.Hour), stopping)
	f("none that works, or has just responded", -1, working, idleFor(idleMin-1))
}

func TestWhoFreesMemory(t *testing.T) {
	programs := []Program{idleFor(time.Second), stopping, idleFor(time.Hour), working, idleFor(time.Minute), idleFor(idleMin - 1)}
	f := func(bytes uint64, idle time.Duration, want ...int) {
		t.Helper()
		if got := WhoFreesMemory(programs, bytes, idle); !slices.Equal(got, want) {
			t.Errorf("%d bytes from programs that are idle for %v: got %v, want %v", bytes, idle, got, want)
		}
	}
	f(0, 0)
	f(10, 0, 2)
	f(11, 0, 2, 4)
	f(1000, 0, 2, 4, 0)
	f(1000, time.Minute, 2, 4)
}
