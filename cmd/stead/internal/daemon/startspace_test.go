package daemon

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/controlplane"
)

// TestOpenWithSpace: a start that fails for lack of disk space is tried again, and one that waits for space can be stopped.
func TestOpenWithSpace(t *testing.T) {
	f := func(name, dataDir string, results []error, stopAfter, want time.Duration, wantErr error) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), stopAfter)
			defer cancel()
			release := make(chan struct{})
			defer close(release)
			flags := &Flags{DataDir: dataDir, StopTimeout: 30 * time.Second, log: slog.New(slog.DiscardHandler)}
			start := time.Now()
			_, err := openWithSpace(ctx, flags, func() (*controlplane.Member, error) {
				if len(results) == 0 {
					<-release // as a store whose disk is full
					return nil, nil
				}
				err := results[0]
				results = results[1:]
				return nil, err
			})
			if took := time.Since(start); took != want || !errors.Is(err, wantErr) {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, took, wantErr, want)
			}
		})
	}
	dir := filepath.Join(t.TempDir(), "not", "there", "yet")
	failed := errors.New("failed")
	f("at once", dir, []error{nil}, time.Hour, 0, nil)
	f("other errors", dir, []error{failed}, time.Hour, 0, failed)
	f("tried again", dir, []error{syscall.ENOSPC, syscall.EDQUOT, nil}, time.Hour, 2*startRetryInterval, nil)
	f("without a directory", "", []error{syscall.ENOSPC}, time.Hour, 0, syscall.ENOSPC)
	f("stopped between attempts", dir, []error{syscall.ENOSPC}, time.Second, time.Second, ErrStopped)
	f("stopped while it opens", dir, nil, time.Second, 31*time.Second, ErrStopped)
}
