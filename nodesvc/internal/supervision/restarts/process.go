package restarts

import (
	"sync"

	"github.com/stead-io/stead/nodesvc/internal/chans"
)

// process is the time from one start of the service to the next. Its channels are closed in the order of the fields.
type process struct {
	wanted   chan struct{} // a request waits for its end; not always closed
	ending   chan struct{} // it gets no more requests, and its sockets end
	drained  chan struct{} // its requests have ended; may come after stopped
	stopped  chan struct{} // it gets SIGTERM
	replaced chan struct{} // the next one accepts requests

	want    sync.Once
	emptied sync.Map // the keys for which it has failed because it keeps a deleted database open

	mu      sync.Mutex // also held while ending is closed
	running map[*visit]struct{}
	held    chan struct{} // closed when new requests may enter again; nil: they may
}

func newProcess() *process {
	return &process{
		wanted: make(chan struct{}), ending: make(chan struct{}), drained: make(chan struct{}), stopped: make(chan struct{}),
		replaced: make(chan struct{}), running: make(map[*visit]struct{}),
	}
}

// wantEnd asks for a restart.
func (p *process) wantEnd() { p.want.Do(func() { close(p.wanted) }) }

// admit counts a request as running, and returns nil. The request calls leave later. If the process takes no requests, admit returns a
// channel that says when to try again.
func (p *process) admit(v *visit) (later <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if chans.IsClosed(p.ending) {
		return p.replaced
	}
	if p.held != nil {
		return p.held
	}
	p.running[v] = struct{}{}
	return nil
}

func (p *process) leave(v *visit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.running, v)
	if len(p.running) == 0 && chans.IsClosed(p.ending) {
		close(p.drained)
	}
}

// busy returns the running requests that a restart would fail.
func (p *process) busy() (visits []*visit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for v := range p.running {
		if v.isBusy.Load() {
			visits = append(visits, v)
		}
	}
	return visits
}

// hold keeps new requests waiting until release is called.
func (p *process) hold() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = make(chan struct{})
}

func (p *process) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.held)
	p.held = nil
}

// end admits no more requests.
func (p *process) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.ending)
	if len(p.running) == 0 {
		close(p.drained)
	}
}
