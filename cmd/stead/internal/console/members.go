package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// Limits of requests to members.
const (
	bodyMax      = 1 << 20 // bytes, as in the control API
	refusalMax   = 64 << 10
	bufferSize   = 32 << 10
	readTimeout  = 5 * time.Second  // until a member responds to a read; then the next one is tried
	writeTimeout = 15 * time.Second // until a member responds to a write, which may wait for a plan
	pollTimeout  = 60 * time.Second // until a member responds to a long-poll, or has listed keys

	// A response ends if nothing arrives for this long. GET /v1/overview has an event at least every 5 s, GET /v1/events every 15 s.
	overviewSilenceMax = 12 * time.Second
	silenceMax         = 20 * time.Second
)

const overviewPath = "/v1/overview"

// requestHeaders are the headers that are forwarded. Others could make a member believe that someone else sends the request.
var requestHeaders = []string{"Accept", "Accept-Encoding", "Content-Type", "If-Match", "If-None-Match", "Last-Event-ID", api.HeaderIdempotencyKey}

// responseHeaders are the headers of responses that the pages get.
var responseHeaders = []string{
	"Allow", "Content-Encoding", "Content-Type", "ETag", "Retry-After", "Vary",
	api.HeaderCluster, api.HeaderIndex, api.HeaderLeader, api.HeaderForwarded, api.HeaderReplayed,
}

// members sends requests to control-plane members: to the one that responded last, and to the others if that fails.
type members struct {
	bases         []string                 // as the person has given them
	known         atomic.Pointer[[]member] // bases, and then those that a member has listed
	preferred     atomic.Int64
	http          *http.Client
	closeResolver func()
	token         func() string
	actor         string
}

func newMembers(config Config) *members {
	security, closeResolver := config.Security.WithResolver()
	via := security.Transport(transport.Identity{Role: transport.RoleMember})
	via.DisableCompression = true // the browser decompresses responses
	m := &members{
		bases: config.Members, http: &http.Client{Transport: via, CheckRedirect: transport.NoRedirect}, closeResolver: closeResolver,
		token: config.Token, actor: config.Actor,
	}
	m.know(nil)
	return m
}

func (m *members) close() {
	m.http.CloseIdleConnections()
	m.closeResolver()
}

// forward sends a request to a member and relays the response. path is that of the control API.
func (m *members) forward(w http.ResponseWriter, r *http.Request, path string) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, bodyMax))
	if err != nil {
		api.NewProblem(api.CodeTooLarge, "the body exceeds %d bytes, or has ended early", bodyMax).WriteTo(w)
		return
	}
	known, first := *m.known.Load(), int(m.preferred.Load())
	var failure error
	for i := range known {
		index := (first + i) % len(known)
		response, next, err := m.try(r, known[index], path, body)
		if err != nil {
			failure = err
			m.preferred.CompareAndSwap(int64(index), int64((index+1)%len(known)))
		}
		if response != nil && (!next || i == len(known)-1) {
			m.preferred.Store(int64(index))
			relay(w, response)
			return
		}
		if response != nil {
			response.close()
		}
		if !next {
			api.NewProblem(api.CodeAmbiguous, "the connection to %s was lost before it responded", known[index].base).WriteTo(w)
			return
		}
	}
	api.NewProblem(api.CodeNoLeader, "no member of the control plane responds: %v", failure).WriteTo(w)
}

// response is a member's response. Reading its body ends after silenceMax without data.
type response struct {
	*http.Response
	body       io.Reader
	silence    *time.Timer // cancels the request
	silenceMax time.Duration
	cancel     context.CancelFunc
}

func (r *response) close() {
	r.silence.Stop()
	r.cancel()
	_ = r.Body.Close()
}

// try sends a request to one member. next reports whether another member may get the request: it had no effect, and another one may
// respond with something better.
func (m *members) try(r *http.Request, to member, path string, body []byte) (got *response, next bool, err error) {
	service, apiPath := splitService(path)
	if to, err = m.forService(r.Context(), to, service); err != nil {
		return nil, true, err
	}
	ctx, cancel := context.WithCancel(r.Context())
	silence := time.AfterFunc(timeout(r, apiPath), cancel)
	abandon := func() { silence.Stop(); cancel() }
	request, err := http.NewRequestWithContext(ctx, r.Method, to.base+path, bytes.NewReader(body))
	if err != nil {
		abandon()
		return nil, true, err
	}
	request.URL.RawQuery = r.URL.RawQuery
	m.setHeaders(request.Header, r.Header)
	if to.cluster != "" {
		request.Header.Set(api.HeaderCluster, string(to.cluster))
	}
	answer, err := m.http.Do(request)
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if err != nil {
		abandon()
		var operation *net.OpError
		unsent := errors.As(err, &operation) && operation.Op == "dial" || transport.IsCertificateRejected(err)
		return nil, reads || unsent, fmt.Errorf("%s: %w", to.base, err)
	}
	if found := api.ClusterID(answer.Header.Get(api.HeaderCluster)); to.cluster != "" && found != "" && found != to.cluster {
		_ = answer.Body.Close()
		abandon()
		return nil, true, fmt.Errorf("%s is a member of another cluster", to.base)
	}
	got = &response{Response: answer, body: answer.Body, silence: silence, silenceMax: silenceMax, cancel: cancel}
	if apiPath == overviewPath {
		got.silenceMax = overviewSilenceMax
	}
	silence.Reset(got.silenceMax)
	if answer.StatusCode != http.StatusServiceUnavailable {
		return got, false, nil
	}
	refusal, err := io.ReadAll(io.LimitReader(answer.Body, refusalMax))
	got.body = bytes.NewReader(refusal)
	var problem api.Problem
	return got, err == nil && (reads || json.Unmarshal(refusal, &problem) == nil && problem.Code == api.CodeNoLeader), nil
}

func timeout(r *http.Request, path string) time.Duration {
	switch {
	case r.URL.Query().Has("after") || path == "/v1/keys" || path == "/v1/keys/usage" || path == "/v1/keys/releases" || path == "/v1/archive/history":
		return pollTimeout
	case path == "/v1/keys/show" || path == "/v1/keys/logs" || strings.HasSuffix(path, "/failures"): // the member asks nodes
		return writeTimeout
	case r.Method == http.MethodGet:
		return readTimeout
	default:
		return writeTimeout
	}
}

func (m *members) setHeaders(to, from http.Header) {
	for _, name := range requestHeaders {
		if values := from.Values(name); len(values) > 0 {
			to[http.CanonicalHeaderKey(name)] = values
		}
	}
	to.Set(api.HeaderActor, m.actor)
	if m.token != nil {
		to.Set("Authorization", "Bearer "+m.token())
	}
}

// relay writes a response, each part as soon as it arrives.
func relay(w http.ResponseWriter, from *response) {
	defer from.close()
	header := w.Header()
	for _, name := range responseHeaders {
		if values := from.Header.Values(name); len(values) > 0 {
			header[http.CanonicalHeaderKey(name)] = values
		}
	}
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	w.WriteHeader(from.StatusCode)
	controller := http.NewResponseController(w)
	buffer := make([]byte, bufferSize)
	for {
		size, err := from.body.Read(buffer)
		from.silence.Reset(from.silenceMax)
		if size > 0 {
			if _, failed := w.Write(buffer[:size]); failed != nil || controller.Flush() != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}
