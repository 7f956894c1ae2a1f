package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

// endingPipeline closes itself after the first request that fails.
//
// Raft 1.7.3 reads no further responses then, but may send two more requests. The second would wait forever until the response to the first
// is read, and the member would get heartbeats, but no entries, for as long as this one leads.
type endingPipeline struct {
	raft.AppendPipeline
	accepted  func(*raft.AppendEntriesRequest) // is called for each request that the member has accepted
	responses chan raft.AppendFuture
	closeOnce sync.Once
	closed    chan struct{}
}

func endAfterFailure(pipeline raft.AppendPipeline, accepted func(*raft.AppendEntriesRequest)) *endingPipeline {
	p := &endingPipeline{AppendPipeline: pipeline, accepted: accepted, responses: make(chan raft.AppendFuture), closed: make(chan struct{})}
	go func() {
		defer p.Close()
		for p.passResponse() {
		}
	}()
	return p
}

// passResponse hands the next response to Raft, and reports whether Raft will read another one.
func (p *endingPipeline) passResponse() bool {
	var future raft.AppendFuture
	select {
	case future = <-p.AppendPipeline.Consumer():
	case <-p.closed:
		return false
	}
	isAccepted := future.Response().Success
	if isAccepted {
		p.accepted(future.Request())
	}
	select {
	case p.responses <- future:
		return isAccepted
	case <-p.closed:
		return false
	}
}

// Consumer implements raft.AppendPipeline.
func (p *endingPipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// Close implements raft.AppendPipeline.
func (p *endingPipeline) Close() error {
	p.closeOnce.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}
