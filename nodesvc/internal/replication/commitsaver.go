package replication

import (
	"context"
	"time"
)

// Limits on what saving commits costs. With more slots in use, each is saved less often.
const (
	commitSaveInterval = 100 * time.Millisecond
	commitSavesMax     = 256 // slots in an interval
)

// commitSaver writes to the log how far slots are committed. The service's state does not tell that after a crash, because it is not
// synced, and a store must know which records it may not give up, see dispute.go.
type commitSaver struct {
	due chan *slot // has room for all slots; nil: nothing is saved
}

func newCommitSaver(config Config) commitSaver {
	if config.Volatile || !config.ComparesLogs {
		return commitSaver{}
	}
	return commitSaver{due: make(chan *slot, 1<<config.Bits)}
}

// add queues a slot, unless its commit is saved or it is queued already. The slot is locked.
func (c commitSaver) add(s *slot) {
	if c.due != nil && !s.savesCommit && s.log.commit > s.log.meta.Commit {
		s.savesCommit = true
		c.due <- s
	}
}

// run saves commits until the engine closes.
func (c commitSaver) run(ctx context.Context) {
	for {
		var first *slot
		select {
		case <-ctx.Done():
			return
		case first = <-c.due:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(commitSaveInterval):
		}
		more := min(len(c.due), commitSavesMax-1)
		first.saveCommit()
		for range more {
			(<-c.due).saveCommit()
		}
	}
}

func (s *slot) saveCommit() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.savesCommit, s.log.meta.Commit = false, s.log.knownCommit()
	s.log.store.SetMeta(s.number, s.log.metaCopy(), nil)
}
