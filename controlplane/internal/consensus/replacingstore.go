package consensus

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// replaceInterval is how often replacingStore tries a write again.
const replaceInterval = 200 * time.Millisecond

// replacingStore repeats the write that follows a removal of the log's end until it succeeds, or the member stops.
//
// A follower removes the entries that conflict with the leader's, and then stores those. If that fails, as on a full disk, Raft 1.7.3 takes
// the removed entries for present, and refuses all later ones until it is restarted.
type replacingStore struct {
	raft.LogStore
	sink        *slogSink
	isReplacing atomic.Bool
	stopOnce    sync.Once
	stopped     chan struct{}
}

func newReplacingStore(store raft.LogStore, sink *slogSink) *replacingStore {
	return &replacingStore{LogStore: store, sink: sink, stopped: make(chan struct{})}
}

// DeleteRange implements raft.LogStore.
func (s *replacingStore) DeleteRange(first, last uint64) error {
	end, err := s.LastIndex()
	if err != nil {
		return err
	}
	err = s.LogStore.DeleteRange(first, last)
	if err == nil && last >= end {
		s.isReplacing.Store(true)
	}
	return err
}

// StoreLogs implements raft.LogStore.
func (s *replacingStore) StoreLogs(entries []*raft.Log) error {
	isReplacing := s.isReplacing.Swap(false)
	for {
		err := s.LogStore.StoreLogs(entries)
		if err == nil || !isReplacing {
			return err
		}
		s.sink.logOnce(slog.LevelWarn, "cannot store the leader's entries; the member waits until it can", "error", err)
		select {
		case <-time.After(replaceInterval):
		case <-s.stopped:
			return err
		}
	}
}

// stop is called after Raft was told to shut down, so that it does not continue after the error.
func (s *replacingStore) stop() { s.stopOnce.Do(func() { close(s.stopped) }) }
