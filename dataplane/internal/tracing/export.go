package tracing

import (
	"context"
	"time"

	otlp "go.opentelemetry.io/proto/slim/otlp/trace/v1"
)

const (
	// batchMax is how many spans are sent together. The last request in a batch may exceed it.
	batchMax = 512
	// batchDelay is how long spans are collected before a batch that is not full is sent.
	batchDelay = time.Second
	// exportTimeout bounds the export of a batch, including retries if the collector is busy.
	exportTimeout = 10 * time.Second
	// warnInterval is the time between warnings about the collector.
	warnInterval = time.Minute
)

// exporter collects spans for the collector.
type exporter struct {
	collector *collector
	batch     []*otlp.Span
	warned    time.Time
}

// run exports queued records until the tracer is closed, and then the rest of the queue.
func (t *Tracer) run() {
	defer close(t.stopped)
	batch := time.NewTimer(batchDelay)
	defer batch.Stop()
	for open := true; open; {
		select {
		case first := <-t.queue:
			batch.Reset(batchDelay)
			open = t.collectBatch(first, batch.C)
			t.export()
		case <-t.stop:
			open = false
		}
	}
	t.drainQueue()
	t.out.collector.close()
}

// collectBatch creates spans until the batch is full, its time is over, or the tracer is closed. In the last case it
// returns false.
func (t *Tracer) collectBatch(first record, timeout <-chan time.Time) bool {
	for r := first; ; {
		r.write(&t.out)
		if len(t.out.batch) >= batchMax {
			return true
		}
		select {
		case r = <-t.queue:
		case <-timeout:
			return true
		case <-t.stop:
			return false
		}
	}
}

// drainQueue exports what is left in the queue.
func (t *Tracer) drainQueue() {
	for {
		select {
		case r := <-t.queue:
			r.write(&t.out)
			if len(t.out.batch) >= batchMax {
				t.export()
			}
		default:
			t.export()
			return
		}
	}
}

// export sends the batch. Spans that the collector does not accept are dropped.
func (t *Tracer) export() {
	count := uint64(len(t.out.batch))
	if count == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(t.ctx, exportTimeout)
	defer cancel()
	lost, err := t.out.collector.send(ctx, t.out.batch)
	clear(t.out.batch)
	t.out.batch = t.out.batch[:0]
	t.exported.Add(count - lost)
	t.dropped.Add(lost)
	if err != nil {
		t.warn(lost, count, err)
	}
}

// warn logs an error of an export, at most once per warnInterval.
func (t *Tracer) warn(lost, batchSize uint64, err error) {
	now := time.Now()
	if now.Sub(t.out.warned) < warnInterval {
		return
	}
	t.out.warned = now
	what := "the collector does not accept spans"
	switch {
	case lost == 0:
		what = "the collector accepts spans with a warning"
	case lost < batchSize:
		what = "the collector does not accept all spans"
	}
	t.logger.Warn(what, "error", ValidUTF8([]byte(err.Error())), "dropped", t.dropped.Load())
}

// add adds a completed span to the batch. A fault is the reason of a failure, for the attribute error.type.
func (e *exporter) add(span *otlp.Span, fault string, all attributes) {
	if span.Status = new(otlp.Status); fault != "" {
		all.text("error.type", fault)
		span.Status.Code = otlp.Status_STATUS_CODE_ERROR
	}
	span.Attributes = all
	e.batch = append(e.batch, span)
}

// newSpan returns a span without attributes. The parent is invalid if the span begins its trace.
func newSpan(kind otlp.Span_SpanKind, name string, parent, own Context, began, ended time.Time) *otlp.Span {
	span := &otlp.Span{
		Kind: kind, Name: name, TraceId: own.Trace[:], SpanId: own.Span[:],
		StartTimeUnixNano: uint64(max(0, began.UnixNano())), EndTimeUnixNano: uint64(max(0, ended.UnixNano())),
		Flags: uint32(parent.Flags|Sampled) | uint32(otlp.SpanFlags_SPAN_FLAGS_CONTEXT_HAS_IS_REMOTE_MASK),
	}
	if parent.Valid() {
		span.ParentSpanId = parent.Span[:]
	}
	if kind == otlp.Span_SPAN_KIND_SERVER {
		span.Flags |= uint32(otlp.SpanFlags_SPAN_FLAGS_CONTEXT_IS_REMOTE_MASK)
	}
	return span
}
