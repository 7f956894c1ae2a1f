package tracing

import (
	"compress/gzip"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	otlp "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/stead-io/stead/tests/wait"
)

// TestVariables checks that the variables reach the collector, and that an invalid entry costs no spans and shows no secret.
func TestVariables(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "authorization = Basic%20a2V5==, bad name=secret,x-line=secret%0A,secret")
	t.Setenv("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip")
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "service.name=other,service.version=2,zone=a%2Cb,odd=%ff,empty=")
	t.Setenv("OTEL_SERVICE_NAME", "edge")
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Basic a2V5==" || r.Header.Get("Content-Encoding") != "gzip" {
			t.Errorf("the headers are %v", r.Header)
		}
		const want = "[empty= odd=\uFFFD service.instance.id=p1 service.name=edge service.version=2 zone=a,b]"
		if got, err := readResource(r.Body); err != nil || fmt.Sprint(got) != want {
			t.Errorf("the resource is %v, %v; want %s", got, err, want)
		}
	}))
	defer collector.Close()
	var logged strings.Builder
	tracer := Open(Config{Collector: collector.URL, Sample: 1}, "p1", slog.New(slog.NewTextHandler(&logged, nil)))
	request := newRequest(tracer)
	request.Path = "/caf\xe9"
	tracer.Request(request)
	closeWithin(t, tracer, wait.Limit)
	if got := tracer.Exported().Load(); got != 2 {
		t.Errorf("%d spans were accepted", got)
	}
	if got := logged.String(); strings.Count(got, "is ignored") != 3 || strings.Contains(got, "secret") {
		t.Errorf("logged is %q", got)
	}
}

// readResource returns the attributes of the resource in a compressed request, as NAME=VALUE.
func readResource(body io.Reader) (pairs []string, err error) {
	plain, err := gzip.NewReader(body)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(plain)
	if err != nil {
		return nil, err
	}
	var request otlp.ExportTraceServiceRequest
	if err := proto.Unmarshal(content, &request); err != nil {
		return nil, err
	}
	for _, pair := range request.ResourceSpans[0].Resource.Attributes {
		pairs = append(pairs, pair.Key+"="+pair.Value.GetStringValue())
	}
	return pairs, nil
}

func TestHeadersForTracesReplaceTheOthers(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "a=1")
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "b=2")
	if header := requestHeader(slog.New(slog.DiscardHandler)); header.Get("a") != "" || header.Get("b") != "2" {
		t.Errorf("the headers are %v", header)
	}
}
