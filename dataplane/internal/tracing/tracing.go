// Package tracing creates OpenTelemetry spans for requests and sends them to a collector.
//
// It owns W3C Trace Context, the sampling of traces, the attributes of spans, and the queue between request handlers
// and the collector: a handler never waits for the collector. It does not decide what a span may show of a request. Its
// invariants: a span is either accepted by the collector or dropped and counted; no other package imports
// OpenTelemetry, and here it runs in one goroutine that reads from the queue.
//
// The package uses OpenTelemetry's generated messages, and not its SDK: the ids and times of a span are known before the span is built, and
// the SDK's exporter for HTTP imports gRPC.
package tracing

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync"
	"sync/atomic"
)

// SampleDefault is the default of Config.Sample.
const SampleDefault = 1

// queueMax is how many requests and tunnels are queued. When the queue is full, further ones are dropped.
const queueMax = 2048

// Config of a Tracer.
type Config struct {
	// Collector is the base URL of a collector that accepts OTLP over HTTP. Spans are sent to its path /v1/traces.
	// Empty: no spans are created.
	Collector string
	// Sample is the share of traces that begin in this proxy and are recorded, from 0 to 1. A trace that began elsewhere is
	// recorded if its sampled flag is set.
	Sample float64
}

// Validate reports the first invalid setting.
func (c Config) Validate() error {
	if !(c.Sample >= 0 && c.Sample <= 1) {
		return fmt.Errorf("the share of traces to record must be from 0 to 1, not %v", c.Sample)
	}
	if c.Collector == "" {
		return nil
	}
	base, err := url.Parse(c.Collector)
	switch {
	case err != nil || base.Scheme != "http" && base.Scheme != "https" || base.Hostname() == "":
		return errors.New("the collector for spans must be a URL such as http://127.0.0.1:4318")
	case base.User != nil || base.RawQuery != "" || base.Fragment != "":
		return errors.New("the collector's URL must have no user, query or fragment, because GET /v1/config shows it")
	}
	return nil
}

// Tracer sends spans for completed requests and tunnels. It is safe for concurrent use.
type Tracer struct {
	logger            *slog.Logger
	sampleBelow       uint64 // new traces are recorded if their id is lower
	queue             chan record
	exported, dropped atomic.Uint64

	ctx     context.Context // of all exports
	cancel  context.CancelFunc
	stop    chan struct{}
	stopped chan struct{}
	once    sync.Once

	out exporter // used only by the goroutine of run
}

// record is a request or tunnel.
type record interface {
	spans() int // how many spans write creates
	write(*exporter)
}

// Open starts a tracer, or returns nil if no collector is configured. The instance identifies the process in its spans. The
// collector need not be running.
func Open(config Config, instance string, logger *slog.Logger) *Tracer {
	if config.Collector == "" {
		return nil
	}
	t := &Tracer{
		logger: logger, sampleBelow: sampleThreshold(config.Sample), queue: make(chan record, queueMax),
		stop: make(chan struct{}), stopped: make(chan struct{}),
		out: exporter{collector: newCollector(config.Collector, instance, logger)},
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	go t.run()
	return t
}

// sampleThreshold returns the number below which the given share of ids lies. Begin compares 63 bits of them.
func sampleThreshold(sample float64) uint64 { return uint64(sample * (1 << 63)) }

// Begin returns a new span for a request. If the parent is not valid, the span begins a new trace.
func (t *Tracer) Begin(parent Context) Context {
	if parent.Valid() {
		return parent.At(NewSpanID())
	}
	own := Context{Trace: newTraceID(), Span: NewSpanID()}
	if binary.BigEndian.Uint64(own.Trace[8:])>>1 < t.sampleBelow {
		own.Flags = Sampled
	}
	return own
}

// Request queues the spans of a completed request, or drops them if the queue is full.
func (t *Tracer) Request(r *Request) { t.enqueue(r) }

// Tunnel queues the span of a closed tunnel, or drops it if the queue is full.
func (t *Tracer) Tunnel(tunnel *Tunnel) { t.enqueue(tunnel) }

func (t *Tracer) enqueue(r record) {
	select {
	case t.queue <- r:
	default:
		t.dropped.Add(uint64(r.spans()))
	}
}

// Exported counts the spans that the collector accepted. It works on a nil Tracer.
func (t *Tracer) Exported() *atomic.Uint64 {
	if t == nil {
		return new(atomic.Uint64)
	}
	return &t.exported
}

// Dropped counts the spans that were lost because the queue was full or the collector did not accept them. It works on
// a nil Tracer.
func (t *Tracer) Dropped() *atomic.Uint64 {
	if t == nil {
		return new(atomic.Uint64)
	}
	return &t.dropped
}

// Close sends the queued spans until the context ends. Spans that are added later are lost.
func (t *Tracer) Close(ctx context.Context) {
	t.once.Do(func() { close(t.stop) })
	end := context.AfterFunc(ctx, t.cancel)
	defer end()
	<-t.stopped
	t.cancel()
}
