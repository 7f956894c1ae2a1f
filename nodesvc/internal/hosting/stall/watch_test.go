package stall

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	timeout = 10 * time.Second
	forever = 24 * time.Hour
)

// program accepts all requests, and serves them in their order, also those whose clients have left.
type program struct {
	*Watch
	ctx      context.Context
	isHeldUp atomic.Bool
	held     atomic.Int64 // requests that have waited in Enter

	clock  sync.Mutex
	freeAt time.Time
}

func newProgram(t *testing.T) *program {
	p := &program{ctx: t.Context()}
	p.Watch = New(Config{
		Deadline: func(r *http.Request) (time.Time, bool) { return r.Context().Deadline() },
		HangTime: time.Minute,
		IsHeldUp: p.isHeldUp.Load,
	})
	return p
}

// poll responds after a time, and needs no thread meanwhile.
func poll(takes time.Duration) Check {
	return func(ctx context.Context) bool {
		select {
		case <-time.After(takes):
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// work needs the program's only thread.
func (p *program) work(takes time.Duration) Check {
	return func(ctx context.Context) bool {
		p.clock.Lock()
		wait := max(time.Until(p.freeAt), 0) + takes
		p.freeAt = time.Now().Add(wait)
		p.clock.Unlock()
		return poll(wait)(ctx)
	}
}

func (p *program) request(path string, limit time.Duration, serve Check) (isAnswered bool) {
	ctx, cancel := context.WithTimeout(p.ctx, limit)
	defer cancel()
	arrived := time.Now()
	ticket, ok := p.Enter(p.ctx, httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil), arrived)
	if time.Since(arrived) > 0 {
		p.held.Add(1)
	}
	if !ok {
		return false
	}
	isAnswered = serve(ctx)
	if isAnswered {
		p.Answer(&ticket, false)
	}
	p.Leave(&ticket, !isAnswered)
	return isAnswered
}

// every calls do in a goroutine of its own at each interval, for a time.
func every(interval, lasting time.Duration, do func(i int)) {
	for i := range int(lasting / interval) {
		time.Sleep(interval)
		go do(i)
	}
}

func (p *program) visit(lasting time.Duration) {
	every(time.Second, lasting, func(int) { p.request("/", timeout, p.work(0)) })
}

func TestHangs(t *testing.T) {
	f := func(name string, wantNamed, wantHang bool, day func(*program)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			p := newProgram(t)
			var hangs atomic.Bool
			go func() { hangs.Store(p.AwaitHang(p.ctx, p.work(0))) }()
			day(p)
			isNamed := p.Unresponsive() > 0
			if isNamed != wantNamed || hangs.Load() != wantHang {
				t.Errorf("%s: named %v, hangs %v", name, isNamed, hangs.Load())
			}
		})
	}
	block := func(p *program, limit, takes time.Duration) { go p.request("/export", limit, p.work(takes)) }
	f("a deadlock", true, true, func(p *program) {
		block(p, timeout, forever)
		p.visit(85 * time.Second)
	})
	f("a deadlock that no client has met for long", false, true, func(p *program) {
		block(p, timeout, forever)
		p.visit(85 * time.Second)
		time.Sleep(unresponsiveFor + 2*timeout)
	})
	f("a deadlock, before its time", true, false, func(p *program) {
		block(p, timeout, forever)
		p.visit(69 * time.Second)
	})
	f("a deadlock beside an open socket", true, true, func(p *program) {
		socket, _ := p.Enter(p.ctx, nil, time.Now())
		p.Answer(&socket, true)
		block(p, timeout, forever)
		p.visit(85 * time.Second)
	})
	f("an export whose client waits", false, false, func(p *program) {
		block(p, time.Hour, forever)
		p.visit(10 * time.Minute)
	})
	f("an export that keeps no other client waiting", false, false, func(p *program) {
		block(p, timeout, forever)
		time.Sleep(10 * time.Minute)
	})
	f("an export that ends in time", false, false, func(p *program) {
		block(p, timeout, time.Minute)
		p.visit(50 * time.Second)
		time.Sleep(10 * time.Minute)
	})
	f("a stream that has the only thread", false, false, func(p *program) {
		block(p, timeout, forever)
		for range 10 {
			p.Hear()
			p.visit(20 * time.Second)
		}
	})
	f("polls that time out", false, false, func(p *program) {
		every(time.Second, 10*time.Minute, func(int) { p.request("/", timeout, poll(forever)) })
	})
	f("a program that waits for the sidecar", true, false, func(p *program) {
		p.isHeldUp.Store(true)
		block(p, timeout, forever)
		p.visit(10 * time.Minute)
	})
}

// TestBurstEnds: a program serves 10 requests a second. It gets 40 for a while, and then 7.
func TestBurstEnds(t *testing.T) {
	for _, paths := range []int{1, 1000} {
		synctest.Test(t, func(t *testing.T) {
			p := newProgram(t)
			send := func(i int) bool { return p.request(fmt.Sprint("/", i%paths), timeout, p.work(time.Second/10)) }
			every(time.Second/40, 8*time.Second, func(i int) { send(i) })
			every(time.Second/7, 35*time.Second, func(i int) { send(i) })
			var failed atomic.Int64
			every(time.Second/7, time.Minute, func(i int) {
				if !send(i) {
					failed.Add(1)
				}
			})
			if failed.Load() > 0 {
				t.Errorf("with %d paths, %d requests have failed after the program had served the burst", paths, failed.Load())
			}
		})
	}
}

func TestHealthyProgramsAreNotHeld(t *testing.T) {
	f := func(name string, send func(p *program, i int)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			p := newProgram(t)
			every(time.Second/20, time.Minute, func(i int) { send(p, i) })
			if p.held.Load() > 0 {
				t.Errorf("%s: %d requests have waited", name, p.held.Load())
			}
		})
	}
	f("long polls", func(p *program, _ int) { p.request("/", time.Hour, poll(25*time.Second)) })
	f("polls that time out", func(p *program, _ int) { p.request("/", timeout, poll(forever)) })
	f("some requests time out", func(p *program, i int) { p.request("/", timeout, poll(time.Duration(i%20)*time.Second)) })
	f("a queue that is served in time", func(p *program, _ int) { p.request("/", timeout, p.work(57*time.Millisecond)) })
	f("calls of itself", func(p *program, _ int) {
		p.request("/", timeout, func(context.Context) bool { return p.request("/", timeout, poll(5*time.Second)) })
	})
}

func TestWhatPassesAHold(t *testing.T) {
	f := func(path string, limit time.Duration, want bool) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			p := newProgram(t)
			every(time.Second/40, 15*time.Second, func(int) { p.request("/", timeout, p.work(time.Second/10)) })
			if got := p.request(path, limit, poll(0)); got != want {
				t.Errorf("%s with a limit of %v: answered %v", path, limit, got)
			}
		})
	}
	f("/", timeout, false)
	f("/other", timeout, true)
	f("/", time.Hour, true)
}
