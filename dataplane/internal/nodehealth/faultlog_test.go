package nodehealth

import (
	"testing"
	"time"
)

// TestNodeFaultInterval checks that the same fault of a node is logged once per interval.
func TestNodeFaultInterval(t *testing.T) {
	var faults nodeFaults
	now := time.Now()
	f := func(fault nodeFault, after time.Duration, want bool) {
		t.Helper()
		if got := faults.shouldLog(fault, now.Add(after)); got != want {
			t.Errorf("%v after %v: got %v", fault, after, got)
		}
	}
	f(nodeFault{"n1", "one"}, 0, true)
	f(nodeFault{"n1", "one"}, nodeFaultInterval-1, false)
	f(nodeFault{"n1", "two"}, 0, true)
	f(nodeFault{"n2", "one"}, 0, true)
	f(nodeFault{"n1", "one"}, nodeFaultInterval, true)
	if len(faults.logged) != 1 {
		t.Errorf("%d faults are kept", len(faults.logged))
	}
}
