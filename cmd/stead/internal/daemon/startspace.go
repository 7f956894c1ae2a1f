package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/fulldisk"
)

const (
	// A process with a data directory starts when this many bytes are free, or this part of a small disk.
	startSpaceMin  = 1 << 20
	startSpacePart = 8 // an eighth

	startSpaceInterval = 500 * time.Millisecond // between two checks
	startSpaceLogEvery = time.Minute
	startRetryInterval = 10 * time.Second // after a start that has failed for lack of space
	// stopWhileFull is how long a process that is stopped waits for a store to open that has no disk space.
	stopWhileFull = time.Second
)

// ErrStopped ends a start without a failure.
var ErrStopped = errors.New("the process was stopped before it had started")

// openWithSpace opens a service once the disk of its data directory has space. If the disk is full, it waits: an exit would not make
// space, and a supervisor would soon give up. It returns ErrStopped if ctx ends before.
func openWithSpace[S service](ctx context.Context, f *Flags, open func() (S, error)) (running S, err error) {
	for {
		if err = awaitStartSpace(ctx, f.DataDir, f.log); err != nil {
			return running, err
		}
		running, err = openUntil(ctx, f, open)
		if f.DataDir == "" || !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
			return running, err
		}
		f.log.Error("the process cannot start without disk space; it tries again", "after", startRetryInterval.String(), "error", err)
		select {
		case <-ctx.Done():
			return running, ErrStopped
		case <-time.After(startRetryInterval):
		}
	}
}

// openUntil calls open. When ctx ends, open still gets the time for stopping: a store waits for as long as its disk is full.
func openUntil[S service](ctx context.Context, f *Flags, open func() (S, error)) (running S, err error) {
	type result struct {
		running S
		err     error
	}
	opened := make(chan result, 1)
	go func() {
		running, err := open()
		opened <- result{running, err}
	}()
	select {
	case r := <-opened:
		return r.running, r.err
	case <-ctx.Done():
	}
	patience := f.StopTimeout
	if _, full := isDiskFull(f.DataDir); full {
		patience = min(patience, stopWhileFull)
	}
	select {
	case r := <-opened:
		return r.running, r.err
	case <-time.After(patience):
		return running, ErrStopped
	}
}

// awaitStartSpace waits until the disk of a directory has space for a start. It does not wait if that cannot be measured.
func awaitStartSpace(ctx context.Context, dir string, logger *slog.Logger) error {
	var logged time.Time
	for dir != "" {
		free, size, err := diskSpaceOf(dir)
		needed := min(startSpaceMin, size/startSpacePart)
		if err != nil || free >= needed {
			break
		}
		if time.Since(logged) >= startSpaceLogEvery {
			logger.Error("the disk is full: the process starts when there is space",
				"dir", dir, "free", humanize.IBytes(free), "needed", humanize.IBytes(needed))
			logged = time.Now()
		}
		select {
		case <-ctx.Done():
			return ErrStopped
		case <-time.After(startSpaceInterval):
		}
	}
	if !logged.IsZero() {
		logger.Info("the disk has space again: the process starts", "dir", dir)
	}
	return nil
}

// diskSpaceOf measures the disk of a directory, which may not exist yet.
func diskSpaceOf(dir string) (free, size uint64, err error) {
	for {
		free, size, err = durable.DiskSpace(dir)
		parent := filepath.Dir(dir)
		if !errors.Is(err, os.ErrNotExist) || parent == dir {
			return free, size, err
		}
		dir = parent
	}
}

func isDiskFull(dir string) (free uint64, full bool) {
	if dir == "" {
		return 0, false
	}
	free, size, err := diskSpaceOf(dir)
	return free, err == nil && fulldisk.IsFull(free, size)
}

// startingProblem says why a process is not ready before it has started.
func startingProblem(dataDir string) *api.Problem {
	reason := "the process is starting"
	if free, full := isDiskFull(dataDir); full {
		reason = fmt.Sprintf("the process waits for disk space: %s has %s free", dataDir, humanize.IBytes(free))
	}
	return api.NewProblem(api.CodeDraining, "%s", reason)
}
