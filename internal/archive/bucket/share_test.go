package bucket

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestHangingShare: calls end with their contexts, only some of them take a thread, and the share works again afterwards.
func TestHangingShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, back := share{newDirectory(t.TempDir(), new(Counter)), make(chan struct{}, 2)}, make(chan struct{})
		begun := make(chan bool, 3)
		for range cap(begun) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			_, err := await(ctx, s, "read", "o", func() (any, error) { begun <- true; return <-back, nil })
			if cancel(); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "does not respond") {
				t.Errorf("got %v", err)
			}
		}
		close(back)
		if err := s.Put(t.Context(), "o", nil); err != nil || len(begun) != cap(s.calls) {
			t.Errorf("got %v after %d calls", err, len(begun))
		}
	})
}
