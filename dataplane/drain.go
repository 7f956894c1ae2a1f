package dataplane

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// flushTimeout is how long the last spans may take to leave, even after the deadline of Close. The last lines of the access log have as
// long. Tests raise it.
var flushTimeout = time.Second

// Close drains the proxy. It tells the control plane that the proxy stops, continues to serve for DrainDelay, closes the
// listener, and waits for requests and tunnels. When the context ends, it aborts the remaining ones.
func (p *Proxy) Close(ctx context.Context) error {
	p.closeOnce.Do(func() {
		p.closeErr = p.close(ctx)
		p.failMu.Lock()
		defer p.failMu.Unlock()
		if p.failure == nil {
			close(p.done)
		}
	})
	return p.closeErr
}

func (p *Proxy) close(ctx context.Context) error {
	var err error
	if p.replaced.Load() {
		err = p.closeAfterRestart(ctx)
	} else {
		err = p.drain(ctx)
	}
	p.stopTasks()
	p.abort()
	p.admin.Close(ctx)
	p.tasks.Wait()
	p.services.close()
	p.control.Close()
	p.closeResolver()
	p.closeTracer(ctx)
	p.dispatcher.Pipes().Close()
	p.poller.Close()
	err = errors.Join(err, closeLog(ctx, p.access.current.Swap(nil)))
	if err != nil {
		return fmt.Errorf("cannot close proxy: %w", err)
	}
	return nil
}

func (p *Proxy) drain(ctx context.Context) error {
	p.leaving.Store(true)
	p.floating.close(ctx)
	p.beats.announceLeaving(ctx)
	p.delayDrain(ctx)
	stop := context.AfterFunc(ctx, p.abort)
	defer stop()
	defer p.endBeforeDeadline(ctx)()
	return p.server.DrainWithGrace(ctx, p.settings.current().DrainDelay) // after a delay, new clients go to other proxies
}

// delayDrain waits for DrainDelay, because clients may still get the proxy's address from a DNS cache.
func (p *Proxy) delayDrain(ctx context.Context) {
	delay := p.settings.current().DrainDelay
	if delay <= 0 || p.Err() != nil {
		return
	}
	p.logger.Info("proxy is stopping, and still serves clients that have its address from DNS", "for", delay)
	timer := time.NewTimer(delay)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.done: // the proxy has failed
	case <-ctx.Done():
	}
}

// closeLeadTime is how long before the deadline of a drain the remaining tunnels and gRPC calls end, so that there is time for their
// Close frames and statuses.
const closeLeadTime = time.Second

// endBeforeDeadline ends all tunnels and gRPC calls shortly before the context's deadline, unless stop is called before.
func (p *Proxy) endBeforeDeadline(ctx context.Context) (stop func()) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return func() {}
	}
	left := time.Until(deadline)
	timer := time.AfterFunc(max(left-closeLeadTime, left/2), func() {
		for _, s := range p.services.all() {
			s.handler.EndLongRunning()
		}
	})
	return func() { timer.Stop() }
}

// abort ends all requests and tunnels in flight.
func (p *Proxy) abort() { p.services.abort() }

func (p *Proxy) closeTracer(ctx context.Context) {
	if p.tracer == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
	defer cancel()
	p.tracer.Close(ctx)
}
