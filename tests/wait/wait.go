// Package wait is how tests wait for a condition that no channel announces:
//
//	wait.For(t, "the node to serve", func() bool { return node.Ready() == nil })
//
// It polls, and so also works in a bubble of testing/synctest.
package wait

import (
	"context"
	"errors"
	"testing"
	"time"
)

const (
	// Limit only ends a test that hangs. It is many times what anything takes, also on a busy machine with a slow disk.
	Limit = time.Minute

	// The pause between two checks is a tenth of the time that has passed, within these bounds.
	pauseMin = time.Millisecond
	pauseMax = 100 * time.Millisecond
)

var errNotYet = errors.New("not yet")

// For calls reached until it returns true, and returns how long that took. After Limit it ends the test with what, which
// completes "waited for".
func For(t testing.TB, what string, reached func() bool) time.Duration {
	t.Helper()
	start := time.Now()
	if !Within(Limit, reached) {
		t.Fatalf("waited %v for %s", Limit, what)
	}
	return time.Since(start)
}

// NoError calls check until it returns nil, and returns how long that took. After Limit it ends the test with the last error.
func NoError(t testing.TB, check func() error) time.Duration {
	t.Helper()
	start := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), Limit)
	defer cancel()
	if err := Poll(ctx, check); err != nil {
		t.Fatalf("after %v: %v", Limit, err)
	}
	return time.Since(start)
}

// Within reports whether reached returns true before limit has passed. It is for work that takes longer than Limit, and for
// goroutines that may not end the test.
func Within(limit time.Duration, reached func() bool) bool {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	err := Poll(ctx, func() error {
		if reached() {
			return nil
		}
		return errNotYet
	})
	return err == nil
}

// Poll calls check until it returns nil. If ctx ends first, Poll returns the last error. It calls check at least once.
func Poll(ctx context.Context, check func() error) error {
	for start := time.Now(); ; {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(min(max(time.Since(start)/10, pauseMin), pauseMax)):
		}
	}
}
