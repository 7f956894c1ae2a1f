package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// emptyInterval is how often a request without news is still sent through a pipeline, so that a broken connection is noticed.
const emptyInterval = 200 * time.Millisecond

// filteredTransport drops requests that hold no news for the receiver. With a short commitTimeout, Raft sends more than a
// hundred of them a second to each member while nothing happens. Heartbeats are sent separately, and are not dropped.
type filteredTransport struct {
	*raft.NetworkTransport
	inbox      *inbox
	heartbeats *heartbeatGate
	pipelines  *openPipelines
	log        *logEnd
	commits    *lastCommit

	acknowledgements *acknowledgements
}

func newFilteredTransport(network *raft.NetworkTransport) filteredTransport {
	return filteredTransport{
		NetworkTransport: network,
		inbox:            openInbox(network.Consumer()),
		heartbeats:       new(heartbeatGate),
		pipelines:        newOpenPipelines(),
		log:              newLogEnd(),
		commits:          newLastCommit(),
		acknowledgements: newAcknowledgements(),
	}
}

// Consumer implements raft.Transport.
func (t filteredTransport) Consumer() <-chan raft.RPC { return t.inbox.requests }

// SetHeartbeatHandler implements raft.Transport.
func (t filteredTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(t.heartbeats.wrap(t.inbox.sortHeartbeats(handle)))
}

// Close implements raft.WithClose. When it returns, no heartbeat is being processed.
func (t filteredTransport) Close() error {
	t.inbox.close() // first, because a heartbeat may wait in it
	t.heartbeats.close()
	return t.NetworkTransport.Close()
}

// AppendEntries implements raft.Transport. Heartbeats take this way.
func (t filteredTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	number := t.acknowledgements.nextNumber()
	err := t.NetworkTransport.AppendEntries(id, target, request, response)
	if err == nil && response.Success {
		t.acknowledgements.record(id, request, number)
	}
	return err
}

// AppendEntriesPipeline implements raft.Transport.
func (t filteredTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	pipeline, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	pipeline = endAfterFailure(pipeline, func(request *raft.AppendEntriesRequest) { t.acknowledgements.record(id, request, 0) })
	t.pipelines.add(pipeline)
	return &filteredPipeline{AppendPipeline: pipeline, open: t.pipelines, log: t.log, commits: t.commits}, nil
}

// filteredPipeline is used by one goroutine, as every pipeline is.
type filteredPipeline struct {
	raft.AppendPipeline
	open    *openPipelines
	log     *logEnd
	commits *lastCommit
	commit  uint64 // the last commit index sent
	sent    time.Time
	// hadNews says that the last request sent had news. The member may still be storing entries. A transfer of leadership to it calls
	// AppendEntries until it has responded, and refuses proposals meanwhile, so that call must not wait.
	hadNews bool
}

// AppendEntries sends entries and new commit indexes. It drops other requests, as a network may do too: Raft does not wait
// for the response to a request without entries. If all entries are committed, only another one can be news: the call waits for that,
// so that an idle leader does not wake every commitTimeout.
func (p *filteredPipeline) AppendEntries(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	now := time.Now()
	hasNews := len(request.Entries) > 0 || request.LeaderCommitIndex != p.commit
	if !hasNews && now.Sub(p.sent) < emptyInterval {
		if !p.hadNews && request.LeaderCommitIndex == request.PrevLogEntry {
			p.log.awaitAfter(request.PrevLogEntry, emptyInterval-now.Sub(p.sent))
		}
		return nil, nil
	}
	p.commit, p.sent, p.hadNews = request.LeaderCommitIndex, now, hasNews
	future, err := p.AppendPipeline.AppendEntries(request, response)
	if err == nil && len(request.Entries) > 0 {
		err = p.announceCommit(request)
	}
	return future, err
}

// announceCommit tells the member as soon as the entries of a request are committed, so that its watchers learn of them. Raft would do so
// only after commitTimeout, or with the next entries.
func (p *filteredPipeline) announceCommit(request *raft.AppendEntriesRequest) error {
	last := request.Entries[len(request.Entries)-1]
	if last.Index <= p.commit || !p.awaitCommit(last.Index, request.Term) {
		return nil
	}
	news := *request
	news.PrevLogEntry, news.PrevLogTerm, news.Entries, news.LeaderCommitIndex = last.Index, last.Term, nil, last.Index
	p.commit, p.sent = last.Index, time.Now()
	_, err := p.AppendPipeline.AppendEntries(&news, new(raft.AppendEntriesResponse))
	return err
}

// awaitCommit returns false once there are further entries to send, or after commitTimeout.
func (p *filteredPipeline) awaitCommit(index, term uint64) bool {
	limit := time.NewTimer(commitTimeout)
	defer limit.Stop()
	for {
		hasMore, stored := p.log.isAfter(index)
		isCommitted, committed := p.commits.covers(index, term)
		if hasMore || isCommitted {
			return !hasMore
		}
		select {
		case <-stored:
		case <-committed:
		case <-limit.C:
			return false
		}
	}
}

// Close implements raft.AppendPipeline.
func (p *filteredPipeline) Close() error {
	p.open.remove(p.AppendPipeline)
	return p.AppendPipeline.Close()
}
