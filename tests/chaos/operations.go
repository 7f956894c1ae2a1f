package chaos

import (
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/history"
)

// bodyMax limits what is read of a response, in bytes.
const bodyMax = 64 << 10

// Percentages of operations; the others are reads.
const (
	sharePut    = 35
	shareSwap   = 20
	shareDelete = 5
)

// Operations sends puts, conditional puts, deletes and reads to a key-value store, and records them with their results.
type Operations struct {
	// Host, if set, chooses one of several services. Each value then begins with it, and a read of another value is invalid.
	Host string

	recorder *history.Recorder
	http     *http.Client
	// counted is called with the name of each result.
	counted func(o history.Operation, name string, acknowledged bool)
	invalid chan string

	mu    sync.Mutex
	known map[string]known // by key
}

// known is the last known value of a key.
type known struct{ value, tag string }

// NewOperations returns Operations for a number of clients at a time.
func NewOperations(recorder *history.Recorder, clients int, counted func(o history.Operation, name string, acknowledged bool)) *Operations {
	return &Operations{
		recorder: recorder, counted: counted, known: map[string]known{}, invalid: make(chan string, 1),
		http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}},
	}
}

// Invalid receives a description of the first operation whose result a correct cluster cannot return.
func (l *Operations) Invalid() <-chan string { return l.invalid }

// SendRandom sends a random operation on a key through a proxy, a base URL. It can take effect until within is over.
func (l *Operations) SendRandom(ctx context.Context, client int, key string, random *rand.Rand, proxy string, within time.Duration) {
	o := history.Operation{Client: client, Key: key, Kind: history.Get, Within: within}
	last := l.last(o.Key)
	switch dice := random.IntN(100); {
	case dice < sharePut:
		o.Kind = history.Put
	case dice < sharePut+shareSwap:
		o.Kind, o.Expect = history.Swap, last.value
	case dice < sharePut+shareSwap+shareDelete:
		o.Kind = history.Delete
	}
	o, begun := l.recorder.Begin(o)
	if !begun {
		return
	}
	l.record(o, l.send(ctx, o, last.tag, proxy))
}

// ReadLast reads a key, after which it gets no other operations. It returns the node that responded, or why there is no response.
func (l *Operations) ReadLast(ctx context.Context, client int, key, proxy string) (node, why string) {
	o := l.recorder.BeginLast(history.Operation{Client: client, Key: key, Kind: history.Get})
	got := l.send(ctx, o, "", proxy)
	l.record(o, got)
	if got.outcome != outcomeAnswered {
		return "", got.name
	}
	return got.node, ""
}

// reply is the result of an operation.
type reply struct {
	outcome  outcome
	name     string
	response history.Response
	node     string // that responded
}

// send sends an operation. For a conditional put, tag is the ETag of the expected value.
func (l *Operations) send(ctx context.Context, o history.Operation, tag, proxy string) reply {
	method := map[history.Kind]string{history.Get: "GET", history.Put: "PUT", history.Swap: "PUT", history.Delete: "DELETE"}[o.Kind]
	request, err := http.NewRequestWithContext(ctx, method, proxy+"/kv/"+o.Key, strings.NewReader(l.stored(o.Value)))
	if err != nil {
		return reply{outcome: outcomeInvalid, name: err.Error()}
	}
	request.Host = l.Host
	if o.Kind == history.Swap && o.Expect == "" {
		request.Header.Set("If-None-Match", "*")
	} else if o.Kind == history.Swap {
		request.Header.Set("If-Match", tag)
	}
	return l.exchange(request, o.Kind)
}

// stored returns a value as the service stores it.
func (l *Operations) stored(value string) string {
	if value == "" {
		return ""
	}
	return l.Host + value
}

// exchange sends a request.
func (l *Operations) exchange(request *http.Request, kind history.Kind) reply {
	request.Header.Set(api.HeaderShow, "node")
	response, err := l.http.Do(request)
	if err != nil {
		what, name := classifyError(err)
		return reply{outcome: what, name: name}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, bodyMax))
	if err != nil {
		return reply{outcome: outcomeUnknown, name: "incomplete response"}
	}
	got := reply{node: response.Header.Get(api.HeaderNode)}
	got.outcome, got.name = classify(response.StatusCode, body)
	success := response.StatusCode < http.StatusMultipleChoices
	got.response.Held = success
	if success && kind != history.Delete {
		got.response.Tag = response.Header.Get("ETag")
	}
	if success && kind == history.Get {
		value, isOwn := strings.CutPrefix(string(body), l.Host)
		if !isOwn {
			return reply{outcome: outcomeInvalid, name: "another service's value " + value}
		}
		got.response.Value = value
	}
	return got
}

// record records the result of an operation.
func (l *Operations) record(o history.Operation, got reply) {
	switch got.outcome {
	case outcomeAnswered:
		l.recorder.Responded(o.ID, got.response)
		l.learn(o, got.response)
	case outcomeRefused:
		l.recorder.Refused(o.ID)
	case outcomeUnknown:
		l.recorder.Unknown(o.ID)
	case outcomeInvalid:
		l.recorder.Unknown(o.ID)
		l.reportInvalid(o.String() + " came back with " + got.name)
	}
	l.counted(o, got.name, got.outcome == outcomeAnswered && got.response.Held && o.Kind != history.Get)
}

func (l *Operations) reportInvalid(what string) {
	select {
	case l.invalid <- what:
	default:
	}
}

func (l *Operations) last(key string) known {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known[key]
}

func (l *Operations) learn(o history.Operation, response history.Response) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case o.Kind == history.Get:
		l.known[o.Key] = known{response.Value, response.Tag}
	case o.Writes() && response.Held:
		l.known[o.Key] = known{o.Value, response.Tag}
	case o.Kind == history.Delete:
		delete(l.known, o.Key)
	}
}
