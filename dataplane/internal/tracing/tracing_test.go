package tracing

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/cenkalti/backoff/v7"
	otlp "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/stead-io/stead/tests/wait"
)

func open(collector string) *Tracer {
	return Open(Config{Collector: collector, Sample: 1}, "p1", slog.New(slog.DiscardHandler))
}

// newRequest returns a request with one attempt: two spans.
func newRequest(tracer *Tracer) *Request {
	now := time.Now()
	return &Request{
		Own: tracer.Begin(Context{}), Began: now, Ended: now, Method: "GET", Status: 200,
		Attempts: []Attempt{{Span: NewSpanID(), Began: now, Ended: now, Address: "127.0.0.1:1", Status: 200}},
	}
}

// closeWithin closes a tracer with a context that ends after a time limit.
func closeWithin(t *testing.T, tracer *Tracer, limit time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	begun := time.Now()
	if tracer.Close(ctx); time.Since(begun) > limit+exportTimeout {
		t.Errorf("Close took %v, with a limit of %v", time.Since(begun), limit)
	}
}

// TestCollectorResponses checks that, whatever a collector responds, spans are either accepted or dropped and counted.
func TestCollectorResponses(t *testing.T) {
	elsewhere := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("spans went to %s", r.Host)
	}))
	t.Cleanup(elsewhere.Close)
	f := func(name string, exported, dropped uint64, response http.HandlerFunc) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			collector := httptest.NewServer(response)
			defer collector.Close()
			tracer := open(collector.URL + "/")
			tracer.Request(newRequest(tracer))
			tracer.Tunnel(&Tunnel{Own: tracer.Begin(Context{})})
			closeWithin(t, tracer, wait.Limit)
			if got, lost := tracer.Exported().Load(), tracer.Dropped().Load(); got != exported || lost != dropped {
				t.Errorf("%d spans were accepted and %d dropped, want %d and %d", got, lost, exported, dropped)
			}
		})
	}
	f("empty", 3, 0, func(http.ResponseWriter, *http.Request) {})
	f("500", 0, 3, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(500) })
	f("404", 0, 3, http.NotFound)
	f("garbage", 0, 3, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/x-protobuf")
		_, _ = io.WriteString(w, "\xff\xff\xff garbage")
	})
	f("not HTTP", 0, 3, func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := w.(http.Hijacker).Hijack()
		if err == nil {
			_, _ = io.WriteString(conn, "SSH-2.0-hello\r\n\r\n")
			_ = conn.Close()
		}
	})
	f("redirect", 0, 3, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, elsewhere.URL, http.StatusTemporaryRedirect)
	})
	var asked atomic.Int32
	f("busy at first", 3, 0, func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) == 1 {
			w.WriteHeader(503)
		}
	})
}

func TestRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(status int, header string, want time.Duration) {
			t.Helper()
			var got time.Duration
			err := refusal(&http.Response{StatusCode: status, Header: http.Header{"Retry-After": {header}}}, nil)
			if asked, isAsked := errors.AsType[*backoff.RetryAfterError](err); isAsked {
				got = asked.Duration
			}
			if got != want {
				t.Errorf("%d with Retry-After %q: the delay is %v, want %v", status, header, got, want)
			}
		}
		f(429, "3", 3*time.Second)
		f(503, time.Now().Add(time.Minute).UTC().Format(http.TimeFormat), time.Minute)
		f(503, "99999999999999999999", math.MaxInt32*time.Second)
		for _, usual := range []string{"", "0", "-1", "soon"} {
			f(503, usual, 0)
		}
		f(400, "3", 0)
	})
}

// partialSuccess responds that the collector rejected some of the spans.
func partialSuccess(rejected int64) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		response, _ := proto.Marshal(&otlp.ExportTraceServiceResponse{
			PartialSuccess: &otlp.ExportTracePartialSuccess{RejectedSpans: rejected, ErrorMessage: "of an odd kind"},
		})
		w.Header().Set("Content-Type", "application/x-protobuf")
		_, _ = w.Write(response)
	}
}

// TestPartialSuccess checks that the spans that a collector rejects are counted as dropped, and that its message is logged.
func TestPartialSuccess(t *testing.T) {
	f := func(response http.HandlerFunc, dropped uint64, want string) {
		t.Helper()
		collector := httptest.NewServer(response)
		defer collector.Close()
		var logged strings.Builder
		tracer := Open(Config{Collector: collector.URL, Sample: 1}, "p1", slog.New(slog.NewTextHandler(&logged, nil)))
		tracer.Request(newRequest(tracer)) // only one, because a second one could be in another batch
		closeWithin(t, tracer, wait.Limit)
		if got, lost := tracer.Exported().Load(), tracer.Dropped().Load(); got != 2-dropped || lost != dropped {
			t.Errorf("%d spans were accepted and %d dropped, want %d", got, lost, dropped)
		}
		if got := logged.String(); !strings.Contains(got, want) || !strings.Contains(got, "of an odd kind") || strings.Count(got, "\n") != 1 {
			t.Errorf("logged is %q, want %q", got, want)
		}
	}
	const all, most, none = "accepts spans with a warning", "does not accept all spans", "does not accept spans"
	f(partialSuccess(0), 0, all)
	f(partialSuccess(1), 1, most)
	f(partialSuccess(2), 2, none)
	f(partialSuccess(1<<62), 2, none)
	f(partialSuccess(-1), 0, all)
	f(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"partialSuccess":{"rejectedSpans":"1","errorMessage":"of an odd kind"}}`)
	}, 1, most)
}

// TestLongError checks that the logged part of a collector's error message is short.
func TestLongError(t *testing.T) {
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, strings.Repeat("\xff", 1<<20))
	}))
	defer collector.Close()
	var logged strings.Builder
	tracer := Open(Config{Collector: collector.URL, Sample: 1}, "p1", slog.New(slog.NewTextHandler(&logged, nil)))
	tracer.Request(newRequest(tracer))
	closeWithin(t, tracer, wait.Limit)
	if got := logged.String(); !strings.Contains(got, "does not accept spans") || len(got) > 8<<10 || tracer.Dropped().Load() != 2 {
		t.Errorf("logged are %d bytes, %.200q; %d spans were dropped", len(got), got, tracer.Dropped().Load())
	}
}

// TestCollectorUnreachable checks that spans are dropped and counted if no collector runs.
func TestCollectorUnreachable(t *testing.T) {
	collector := httptest.NewServer(http.NotFoundHandler())
	collector.Close()
	synctest.Test(t, func(t *testing.T) {
		tracer := open(collector.URL)
		tracer.Request(newRequest(tracer))
		closeWithin(t, tracer, wait.Limit)
		if tracer.Exported().Load() != 0 || tracer.Dropped().Load() != 2 {
			t.Errorf("%d spans were dropped", tracer.Dropped().Load())
		}
	})
}

// TestCollectorHangs checks that spans are dropped at once when the queue is full, and that Close drops the rest when its
// context ends.
func TestCollectorHangs(t *testing.T) {
	release := make(chan struct{})
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // otherwise the server would not notice that the connection is closed
		select {
		case <-release:
		case <-r.Context().Done():
		}
	}))
	defer collector.Close()
	defer close(release)
	tracer := open(collector.URL)
	const count = 2*queueMax + batchMax
	for range count {
		tracer.Request(newRequest(tracer))
	}
	if dropped := tracer.Dropped().Load(); dropped < 2*(count-queueMax-batchMax) || dropped >= 2*count {
		t.Errorf("of %d spans %d were dropped", 2*count, dropped)
	}
	closeWithin(t, tracer, 10*time.Millisecond)
	if exported, dropped := tracer.Exported().Load(), tracer.Dropped().Load(); exported != 0 || dropped != 2*count {
		t.Errorf("of %d spans %d were dropped, %d accepted", 2*count, dropped, exported)
	}
}

// TestBatchDelay checks that spans are sent even if their batch never becomes full.
func TestBatchDelay(t *testing.T) {
	t.Parallel()
	received := make(chan struct{}, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received <- struct{}{} }))
	defer collector.Close()
	tracer := open(collector.URL)
	defer closeWithin(t, tracer, wait.Limit)
	tracer.Request(newRequest(tracer))
	select {
	case <-received:
	case <-time.After(wait.Limit):
		t.Error("the collector received no spans")
	}
}

func TestValidUTF8(t *testing.T) {
	for _, data := range []string{"", "caf\xe9", "é", strings.Repeat("é", textMax), strings.Repeat("\xff", textMax+1)} {
		text := ValidUTF8([]byte(data))
		if !utf8.ValidString(text) || len(text) > 3*textMax || utf8.ValidString(data) && len(data) <= textMax && text != data {
			t.Errorf("%q became %q", data, text)
		}
	}
}

func TestConfigValidate(t *testing.T) {
	f := func(config Config, ok bool) {
		t.Helper()
		if err := config.Validate(); (err == nil) != ok {
			t.Errorf("%v: %v", config, err)
		}
	}
	f(Config{}, true)
	f(Config{Collector: "http://127.0.0.1:4318", Sample: 0.01}, true)
	f(Config{Collector: "https://otlp.example/otlp/", Sample: 1}, true)
	f(Config{Sample: -0.1}, false)
	f(Config{Sample: 1.1}, false)
	for _, bad := range []string{"127.0.0.1:4318", "localhost:4318", "grpc://h:4317", "http://", "http://:4318", "http://u:p@h", "http://h?x=1", "http://h#x", "http://h\n"} {
		f(Config{Collector: bad}, false)
	}
	off := Open(Config{Sample: 1}, "p1", nil)
	if off != nil || off.Exported().Load() != 0 || off.Dropped().Load() != 0 {
		t.Errorf("without a collector Open returned %v", off)
	}
}
