package controlplane

import (
	"testing"
	"time"
)

func TestMemberRoundTrip(t *testing.T) {
	config := NewConfig()
	config.DataDir = t.TempDir()
	f := func(roundTrip time.Duration, valid bool, contactMax, replanAfter time.Duration) {
		t.Helper()
		config.MemberRoundTrip = roundTrip
		if err := config.Validate(); (err == nil) != valid {
			t.Errorf("%v: got %v", roundTrip, err)
		}
		if got := config.electionMax(leaderContactMax); valid && got != contactMax {
			t.Errorf("%v: a member counts as cut off after %v, want %v", roundTrip, got, contactMax)
		}
		if got := config.electionMax(replanAfterElection); valid && got != replanAfter {
			t.Errorf("%v: slots are planned %v after an election, want %v", roundTrip, got, replanAfter)
		}
	}
	f(MemberRoundTripDefault, true, 2*time.Second, 4*time.Second)
	f(0, true, 2*time.Second, 4*time.Second)
	f(80*time.Millisecond, true, 3200*time.Millisecond, 4*time.Second)
	f(300*time.Millisecond, true, 12*time.Second, 12*time.Second)
	f(301*time.Millisecond, false, 0, 0)
	f(-time.Millisecond, false, 0, 0)
}

// TestMemberRoundTripDelaysElections: a new cluster elects its first leader after one to two timeouts.
func TestMemberRoundTripDelaysElections(t *testing.T) {
	t.Parallel()
	start := time.Now()
	newLone(t, func(config *Config) { config.MemberRoundTrip = 100 * time.Millisecond })
	if took := time.Since(start); took < time.Second {
		t.Errorf("a leader after %v, want one after at least 1s", took)
	}
}

// TestReplaceLastAfter: nodes whose slots have one copy left are not replaced later than others.
func TestReplaceLastAfter(t *testing.T) {
	config := NewConfig()
	config.DataDir = t.TempDir()
	f := func(after time.Duration, valid bool) {
		t.Helper()
		config.ReplaceLastAfter = after
		if err := config.Validate(); (err == nil) != valid {
			t.Errorf("%v: got %v", after, err)
		}
	}
	f(0, true)
	f(2*time.Minute, true)
	f(ReplaceAfterDefault, true)
	f(ReplaceAfterDefault+1, false)
	f(time.Second, false)
	f(-time.Minute, false)
}
