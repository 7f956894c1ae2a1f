package consensus

import (
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// recorder is a pipeline that records its requests.
type recorder struct {
	raft.AppendPipeline
	sent []raft.AppendEntriesRequest
}

func (r *recorder) AppendEntries(request *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	r.sent = append(r.sent, *request)
	return nil, nil
}

// TestPipelineDropsRequestsWithoutNews: a request is sent if it has entries or a new commit index, or none was sent for a while.
func TestPipelineDropsRequestsWithoutNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := &recorder{}
		pipeline := &filteredPipeline{AppendPipeline: sent, log: newLogEnd(), commits: newLastCommit()}
		send := func(commit uint64, entries ...*raft.Log) {
			if _, err := pipeline.AppendEntries(&raft.AppendEntriesRequest{LeaderCommitIndex: commit, Entries: entries}, nil); err != nil {
				t.Fatal(err)
			}
		}
		entry := &raft.Log{Index: 8}
		pipeline.log.set(8)
		send(7) // the first one says what is committed
		send(7)
		send(7, entry)
		send(7)
		send(8) // the entry is committed
		send(8)
		time.Sleep(emptyInterval)
		send(8) // so that a broken connection is noticed
		send(8)
		var got []uint64
		for _, request := range sent.sent {
			got = append(got, request.LeaderCommitIndex, uint64(len(request.Entries)))
		}
		if want := []uint64{7, 0, 7, 1, 8, 0, 8, 0}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// TestIdlePipelineWaits: a request without news returns when there may be some, and not earlier.
func TestIdlePipelineWaits(t *testing.T) {
	f := func(commit uint64, storedAfter, want time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			pipeline := &filteredPipeline{AppendPipeline: &recorder{}, log: newLogEnd(), commit: commit, sent: time.Now()}
			pipeline.log.set(7)
			defer time.AfterFunc(storedAfter, func() { pipeline.log.set(8) }).Stop()
			synctest.Wait()
			began := time.Now()
			_, err := pipeline.AppendEntries(&raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: commit}, nil)
			if took := time.Since(began); err != nil || took != want {
				t.Errorf("committed up to %d, the next entry after %v: took %v, %v", commit, storedAfter, took, err)
			}
		})
	}
	f(7, time.Hour, emptyInterval)
	f(7, time.Millisecond, time.Millisecond)
	f(7, 0, 0)
	f(6, time.Hour, 0) // the commit of the last entry will be news
}

// TestPipelineDoesNotWaitAfterNews: a transfer of leadership polls through the pipeline until the member has stored the last entry.
func TestPipelineDoesNotWaitAfterNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipeline := &filteredPipeline{AppendPipeline: &recorder{}, log: newLogEnd()}
		f := func(want time.Duration) {
			t.Helper()
			began := time.Now()
			_, err := pipeline.AppendEntries(&raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 7}, nil)
			if took := time.Since(began); err != nil || took != want {
				t.Errorf("took %v, %v; want %v", took, err, want)
			}
		}
		f(0) // the commit is news
		f(0)
		time.Sleep(emptyInterval)
		f(0) // sent without news
		f(emptyInterval)
	})
}

// TestPipelineAnnouncesCommit: the member learns of a commit at once, but never of one that may be of another leader's entry.
func TestPipelineAnnouncesCommit(t *testing.T) {
	f := func(happens func(*filteredPipeline), isAnnounced bool, want time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			sent := &recorder{}
			pipeline := &filteredPipeline{AppendPipeline: sent, log: newLogEnd(), commits: newLastCommit()}
			pipeline.log.set(8)
			time.AfterFunc(time.Millisecond, func() { happens(pipeline) })
			began := time.Now()
			request := raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 7, PrevLogTerm: 2, LeaderCommitIndex: 7, Entries: []*raft.Log{{Index: 8, Term: 3}}}
			_, err := pipeline.AppendEntries(&request, nil)
			wanted := []raft.AppendEntriesRequest{request}
			if isAnnounced {
				wanted = append(wanted, raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 8, PrevLogTerm: 3, LeaderCommitIndex: 8})
			}
			if took := time.Since(began); err != nil || took != want || !reflect.DeepEqual(sent.sent, wanted) {
				t.Errorf("took %v, %v, and sent %+v", took, err, sent.sent)
			}
		})
	}
	f(func(p *filteredPipeline) { p.commits.set(8, 3) }, true, time.Millisecond)
	f(func(p *filteredPipeline) { p.commits.set(7, 3) }, false, commitTimeout)
	f(func(p *filteredPipeline) { p.commits.set(9, 4) }, false, commitTimeout)
	f(func(p *filteredPipeline) { p.log.set(9) }, false, time.Millisecond)
}
