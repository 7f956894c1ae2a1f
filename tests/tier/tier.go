// Package tier marks the tests that -short leaves out or makes smaller. docs/internals/testing.md says which tier runs them whole.
//
// Call its functions, and testing.Short, in the test function itself: tests/internal/long finds the marked tests there.
package tier

import "testing"

// LongReason is the message of a test that Long has skipped. The report does not count such a test as left out.
const LongReason = "a long test: it runs without -short"

// Long skips a test under -short. A search should shrink instead: see Size.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip(LongReason)
	}
}

// Size returns how much a test does, such as its rounds or its cases: short under -short, and otherwise whole.
func Size[T any](short, whole T) T {
	if testing.Short() {
		return short
	}
	return whole
}
