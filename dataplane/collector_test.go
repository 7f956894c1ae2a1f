package dataplane

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	otlp "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	span "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/stead-io/stead/tests/wait"
)

// collector is an OpenTelemetry collector that keeps the spans.
type collector struct {
	*httptest.Server

	mu       sync.Mutex
	resource []string // its attributes, and the name of the scope
	spans    []*span.Span
}

func startCollector(t testing.TB) *collector {
	t.Helper()
	c := &collector{}
	c.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		var request otlp.ExportTraceServiceRequest
		if err == nil {
			err = proto.Unmarshal(body, &request)
		}
		if err != nil || r.Method != "POST" || r.URL.Path != "/v1/traces" || r.Header.Get("Content-Type") != "application/x-protobuf" {
			t.Errorf("the collector received %s %s, %v: %v", r.Method, r.URL, r.Header, err)
		}
		c.add(&request)
		response, _ := proto.Marshal(&otlp.ExportTraceServiceResponse{})
		w.Header().Set("Content-Type", "application/x-protobuf")
		_, _ = w.Write(response)
	}))
	t.Cleanup(c.Close)
	return c
}

func (c *collector) add(request *otlp.ExportTraceServiceRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, group := range request.ResourceSpans {
		for _, scope := range group.ScopeSpans {
			c.resource = append(attributes(group.Resource.Attributes), scope.Scope.Name)
			c.spans = append(c.spans, scope.Spans...)
		}
	}
}

// configure returns an edit that makes a proxy send its spans to the collector.
func (c *collector) configure(sample float64) func(*Config) {
	return func(config *Config) { config.Tracing.Collector, config.Tracing.Sample = c.URL, sample }
}

// all closes a proxy, so that it sends its spans, and returns all spans in the order in which they began.
func (c *collector) all(t *testing.T, proxy *Proxy) []*span.Span {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
	defer cancel()
	if err := proxy.Close(ctx); err != nil {
		t.Errorf("cannot close: %v", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	slices.SortStableFunc(c.spans, func(a, b *span.Span) int { return int(int64(a.StartTimeUnixNano) - int64(b.StartTimeUnixNano)) })
	return c.spans
}

// attributes returns attributes as text, except for ports, which vary.
func attributes(pairs []*common.KeyValue) (texts []string) {
	for _, pair := range pairs {
		switch value := pair.Value.Value.(type) {
		case *common.AnyValue_StringValue:
			texts = append(texts, pair.Key+"="+value.StringValue)
		case *common.AnyValue_IntValue:
			if !strings.HasSuffix(pair.Key, ".port") {
				texts = append(texts, fmt.Sprint(pair.Key, "=", value.IntValue))
			}
		}
	}
	slices.Sort(texts)
	return texts
}

// describeSpan returns kind, name, result and attributes of a span.
func describeSpan(s *span.Span) string {
	kind := strings.ToLower(strings.TrimPrefix(s.Kind.String(), "SPAN_KIND_"))
	outcome := "ok"
	if s.Status.GetCode() == span.Status_STATUS_CODE_ERROR {
		outcome = "failed"
	}
	return fmt.Sprint(kind, " ", s.Name, " ", outcome, " ", strings.Join(attributes(s.Attributes), " "))
}

// traceparent returns the header line for a node with the span as its parent.
func traceparent(s *span.Span) string {
	return fmt.Sprintf("traceparent: 00-%x-%x-01\r\n", s.TraceId, s.SpanId)
}
