package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// uploadersMax is of how many processes a catalog remembers the last bundle.
	uploadersMax = 1024
	// repeatRounds is after how many rounds replicas have uploaded again what the catalog lacks: three, by a clock that may run twice as fast.
	repeatRounds = 6
)

// uploads names the bundles of a process: in/TIME-PROCESS. Each bundle names the one that was stored before it. So readers and
// the archiver notice a missing bundle, also if its slots have had no record since.
type uploads struct {
	process string

	mu     sync.Mutex
	time   uint64 // in the last name
	stored string // the last name that the bucket has confirmed
}

// Upload stores a bundle. After an error it may have been stored.
func (a *Archive) Upload(ctx context.Context, b *Bundle) error {
	u, linked := &a.uploads, *b
	u.mu.Lock()
	u.time, linked.Previous = max(u.time+1, microsOf(time.Now())), u.stored
	name := fmt.Sprintf("%s%016x-%s", dirIn, u.time, u.process)
	u.mu.Unlock()
	if err := a.putBundle(ctx, name, &linked); err != nil {
		return err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.stored = max(u.stored, name)
	return nil
}

// uploaderOf returns the process that has uploaded a bundle. ok is false if Upload has not made the name.
func uploaderOf(name string) (process string, ok bool) {
	at, process, _ := strings.Cut(strings.TrimPrefix(name, dirIn), "-")
	return process, IsID(at) && IsID(process)
}

// noteMerged adds bundles to those that the runs include.
func (c *Catalog) noteMerged(names []string) {
	c.Merged = append(slices.Clip(c.Merged), names...)
	for _, name := range names {
		process, _ := uploaderOf(name)
		c.Uploaders[process] = max(c.Uploaders[process], name)
	}
	if excess := len(c.Uploaders) - uploadersMax; excess > 0 {
		c.Forgotten = max(c.Forgotten, slices.Sorted(maps.Values(c.Uploaders))[excess-1])
		maps.DeleteFunc(c.Uploaders, func(_, name string) bool { return name <= c.Forgotten })
	}
}

// mayHaveMerged reports whether a bundle that is not there may have been merged and deleted.
func (c *Catalog) mayHaveMerged(name string) bool {
	process, _ := uploaderOf(name)
	return name <= max(c.Uploaders[process], c.Forgotten)
}

// lostBundle returns an error if the archiver has found a bundle unusable so recently that replicas may not have uploaded it again.
func (c *Catalog) lostBundle() error {
	for name, f := range c.Faults {
		if c.awaitsRepetition(name, f, c.Clock) {
			return errors.New(f.Text)
		}
	}
	return nil
}

func (c *Catalog) awaitsRepetition(name string, f fault, now time.Time) bool {
	_, isBundle := uploaderOf(name)
	return isBundle && now.Sub(f.Since) < repeatRounds*c.Settings.Round()
}
