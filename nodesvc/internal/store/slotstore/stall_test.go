package slotstore

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// slowMerges is a file system on which each write of a merge waits for a turn.
type slowMerges struct {
	vfs.FS
	turns chan struct{}
}

func (f slowMerges) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, category)
	if err != nil || category != "pebble-compaction" {
		return file, err
	}
	return slowFile{file, f.turns}, nil
}

type slowFile struct {
	vfs.File
	turns chan struct{}
}

func (f slowFile) Write(p []byte) (int, error) {
	<-f.turns
	return f.File.Write(p)
}

// stall writes and flushes until Pebble stalls writes. The writer ends when the stall does.
func stall(t *testing.T, s *pebbleStore, writing *sync.WaitGroup) {
	isEnough := make(chan struct{})
	defer close(isEnough)
	noise := rand.NewChaCha8([32]byte{})
	writing.Go(func() {
		for {
			select {
			case <-isEnough:
				return
			default:
			}
			for range 250 {
				page := make([]byte, 4000)
				_, _ = noise.Read(page) // never fails
				if err := s.db.pebble.Set(append([]byte{slotRecords}, page[:16]...), page, nil); err != nil {
					t.Error(err)
				}
			}
			if err := s.db.pebble.Flush(); err != nil {
				t.Error(err)
			}
		}
	})
	for !s.db.stalls.isOn.Load() {
		time.Sleep(time.Millisecond)
	}
}

// A node whose store is busy with a large import must not count as down. One whose merges hang must.
func TestProbeDuringAStall(t *testing.T) {
	turns := make(chan struct{})
	s := mustOpen(t, slowMerges{vfs.NewMem(), turns})
	var running sync.WaitGroup
	stall(t, s, &running)
	probed := make(chan error, 1)
	running.Go(func() { probed <- s.ProbeSparingly(t.Context()) })
	select {
	case err := <-probed:
		t.Errorf("the merges hang, and the probe returns %v", err)
		probed <- nil
	case <-time.After(4 * stallCheckInterval):
	}
	for isProbed := false; !isProbed; {
		select {
		case err := <-probed:
			if err != nil || !s.db.stalls.isOn.Load() {
				t.Errorf("the merges go on, and the probe has waited for their end, or: %v", err)
			}
			isProbed = true
		case <-time.After(stallCheckInterval / 2):
			select {
			case turns <- struct{}{}:
			default:
			}
		}
	}
	close(turns)
	running.Wait()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
