package forward

import (
	"bytes"
	"io"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/caches"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// skippedBodyMax is how much of an unneeded response the proxy reads, so that it can use the connection again.
const skippedBodyMax = 64 << 10

// purgeSends are the requests of one purge. Each runs in a goroutine of its own, which shares no memory with the exchange.
type purgeSends struct {
	delivery *delivery
	open     map[*purgeSend]bool
	ended    chan *purgeSend
	isOver   chan struct{}
}

// purgeSend is a purge on its way to one node. It is the request's upstream.Client.
type purgeSend struct {
	node    *caches.Node
	visit   *purgeVisit
	attempt int // in the trace
	request upstream.Request

	began    time.Time
	status   int
	clock    []byte            // the node's api.HeaderClock
	response upstream.Response // nil if the node has taken the purge
	err      error

	mu          sync.Mutex
	closer      io.Closer
	isCancelled bool
}

func newPurgeSends(d *delivery) *purgeSends {
	return &purgeSends{delivery: d, open: make(map[*purgeSend]bool), ended: make(chan *purgeSend), isOver: make(chan struct{})}
}

func (s *purgeSends) begin(node *caches.Node, visit *purgeVisit) {
	d := s.delivery
	d.route.goToCache(node)
	d.writeHead()
	send := &purgeSend{node: node, visit: visit, attempt: d.trace.lastAttempt(), request: d.request, began: time.Now()}
	request := &send.request
	request.Head, request.Client, request.Owner = bytes.Clone(request.Head), send, nil
	request.Deadline, request.EndBy, request.SendOnce, request.Fresh = d.deadline, d.deadline, true, visit.sends > 0
	if !visit.isUnreached {
		request.DialTimeout = cacheDialTimeout
	}
	if request.Body != nil {
		request.Body = new(upstream.Body)
		request.Body.Reset(bytes.NewReader(bytes.Clone(d.body.Buffered())), d.body.Length, upstream.ShortBodyMax)
		_, _ = request.Body.BufferAll(upstream.ShortBodyMax) // it has passed these limits before
	}
	s.open[send], visit.isOpen = true, true
	go s.run(send, d.handler.Transports)
}

func (s *purgeSends) run(send *purgeSend, transports *nodeconns.Transports) {
	to := placement.TargetOf(send.node.Node)
	if send.response, send.err = transports.To(to).Send(to, &send.request); send.err == nil {
		head := send.response.Head()
		send.status, send.clock = head.Status, bytes.Clone(steadField(&head.Head, api.HeaderClock))
	}
	if isTaken(send.status) {
		skipBody(send.response)
		send.response = nil
	}
	select {
	case s.ended <- send:
	case <-s.isOver:
		if send.err == nil && send.response != nil {
			send.response.Close()
		}
	}
}

// record notes how a request has ended. If the node has refused the purge, the caller must close the response.
func (s *purgeSends) record(send *purgeSend) (refusal upstream.Response) {
	d, visit, err := s.delivery, send.visit, send.err
	delete(s.open, send)
	d.route.goToCache(send.node)
	d.enterNode()
	if err == nil && send.response != nil {
		refusal, err = d.checkNode(send.response, nil)
	}
	visit.isOpen, visit.notBefore = false, time.Now().Add(purgeRetry)
	visit.isUnreached = err != nil && nodeconns.FailureStage(err) == upstream.NotConnected
	d.nodeStats.Clock.Learn(send.clock, send.began)
	switch {
	case err == nil && send.status == 421 && send.clock != nil && !visit.knowsClock: // a sidecar needs a deadline by its own clock
		refusal.Close()
		refusal, visit.knowsClock, visit.notBefore = nil, true, time.Time{}
	case err == nil:
		visit.status = send.status
	case !visit.isUnreached:
		visit.sends++
	}
	d.route.recordResult(placement.TargetOf(send.node.Node), err)
	d.nodeStats.CountAttempt(send.status)
	d.trace.endAttemptAt(send.attempt, send.status, d.failureName(err))
	return refusal
}

// end cancels the requests that are still open.
func (s *purgeSends) end() {
	close(s.isOver)
	for send := range s.open {
		send.cancel()
		s.delivery.trace.endAttemptAt(send.attempt, 0, failureNames[upstream.TimedOut])
	}
}

func (s *purgeSend) cancel() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isCancelled = true
	if _, isDialling := s.closer.(upstream.DialCanceller); s.closer != nil && !isDialling { // others may wait for the same connection
		_ = s.closer.Close()
	}
}

func (s *purgeSend) CloseOnCancel(closer io.Closer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closer = closer; s.isCancelled {
		return upstream.ErrClientGone
	}
	return nil
}

func (*purgeSend) InterruptRead()         {}
func (*purgeSend) Interim(*wire.Response) {}

func skipBody(response upstream.Response) {
	defer response.Close()
	for read := 0; read < skippedBodyMax; {
		piece, err := response.Next()
		if err != nil {
			return
		}
		read += len(piece)
	}
}
