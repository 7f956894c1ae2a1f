package program

import (
	"context"
	"fmt"
	"path"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/outside"
)

// startDespiteLocks is startOnce, unless an image's program fails with old .pid or .lock files outside of its volumes. Users may have
// uploaded those, so it is first tried without the bare ones, if any, and only then without all. If it still fails, the caller's undo
// returns them.
func (l *launcher) startDespiteLocks(ctx context.Context) (*Program, error) {
	defer func() { l.staleLocks = nil }()
	for failures := 0; ; failures++ {
		p, err := l.startOnce(ctx)
		if err == nil || ctx.Err() != nil || p == nil || p.Outside == nil || len(p.Outside.Locks()) == 0 || failures == 2 {
			return p, err
		}
		p.End()
		l.staleLocks = nil
		for _, lock := range p.Outside.Locks() {
			if lock.IsBare || failures > 0 {
				l.staleLocks = append(l.staleLocks, lock.Name)
			}
		}
	}
}

// displaceLocks takes the files away that may have prevented the last start.
func (l *launcher) displaceLocks(copies outside.Copies) error {
	copies.OnDisplace = func(string) {}
	for _, name := range l.staleLocks {
		if err := copies.Displace(name); err != nil {
			return fmt.Errorf("cannot take the old lock /%s away: %w", name, err)
		}
	}
	if len(l.staleLocks) > 0 {
		l.Recorder.Warn(fmt.Sprintf("the start has failed, and is repeated without old lock files such as %q; they stay replicated. "+
			"To list them: stead keys kept KEY --deleted; to return this one: stead keys put-back KEY --deleted %q",
			"/"+l.staleLocks[0], path.Join(dirstore.OutsideDir, l.staleLocks[0])))
	}
	return nil
}
