package s3

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Kind is what a request does.
type Kind string

// The kinds of requests. Get includes HEAD.
const (
	Put    Kind = "put"
	Get    Kind = "get"
	List   Kind = "list"
	Delete Kind = "delete"
)

// Fault is what the proxy does to a request.
type Fault string

// The faults. With Lose and Truncate, the server has carried out the request.
const (
	None     Fault = ""
	Fail     Fault = "fail"       // 500 InternalError
	Throttle Fault = "throttle"   // 503 SlowDown
	Refuse   Fault = "refuse"     // 403 AccessDenied
	FailInOK Fault = "fail in ok" // 200 with InternalError in the body
	Away     Fault = "away"       // the connection is closed
	Hang     Fault = "hang"       // no response until the client gives up
	Lose     Fault = "lose"       // the connection is closed instead of the response
	Truncate Fault = "truncate"   // the connection is closed after half of the response's body
	Stall    Fault = "stall"      // half of the response's body, then nothing until the client gives up
	Damage   Fault = "damage"     // a bit of the request's body is flipped
)

// Request describes a request.
type Request struct {
	Kind Kind
	Name string // of the object in the bucket, or the prefix of a listing
	Body []byte
}

// Counts are the numbers of requests by kind, including those with faults.
type Counts map[Kind]int

// Total returns the number of all requests.
func (c Counts) Total() int { return c[Put] + c[Get] + c[List] + c[Delete] }

// Proxy is the server as clients see it. Its methods are safe for concurrent use.
type Proxy struct {
	origin *origin

	mu      sync.Mutex
	delay   time.Duration
	choose  func(Request) Fault
	observe func(Request)
	counts  Counts
}

// SetDelay delays each request.
func (p *Proxy) SetDelay(delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = delay
}

// SetFault gives all requests one fault. None ends that.
func (p *Proxy) SetFault(fault Fault) { p.SetFaults(func(Request) Fault { return fault }) }

// SetFaults lets a function choose the fault of each request. It is called for one at a time, and must not call the proxy.
func (p *Proxy) SetFaults(choose func(Request) Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.choose = choose
}

// Observe sets a function that gets each request after the server has carried it out. It is called concurrently.
func (p *Proxy) Observe(observe func(Request)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.observe = observe
}

// Counts returns the requests since the start or since ResetCounts.
func (p *Proxy) Counts() Counts {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.counts)
}

// ResetCounts sets the counts to 0.
func (p *Proxy) ResetCounts() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts = nil
}

// ServeHTTP implements http.Handler.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	request := describe(r, body)
	fault, delay, observe := p.admit(request)
	select {
	case <-time.After(delay):
	case <-r.Context().Done():
		return
	}
	if intercept(w, r, fault, body) {
		return
	}
	response, body, err := p.origin.forward(request.Kind, r, body)
	if err == nil && response.StatusCode/100 == 2 && observe != nil {
		observe(request)
	}
	if err != nil || fault == Lose || len(body) == 0 && (fault == Truncate || fault == Stall) {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), response.Header)
	if len(body) > 0 {
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	}
	w.WriteHeader(response.StatusCode)
	if fault != Truncate && fault != Stall {
		_, _ = w.Write(body)
		return
	}
	_, _ = w.Write(body[:len(body)/2])
	_ = http.NewResponseController(w).Flush()
	if fault == Stall {
		<-r.Context().Done()
	}
	panic(http.ErrAbortHandler)
}

func describe(r *http.Request, body []byte) Request {
	_, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch query := r.URL.Query(); {
	case r.Method == http.MethodDelete || query.Has("delete"):
		return Request{Delete, name, body}
	case r.Method == http.MethodPut || r.Method == http.MethodPost:
		return Request{Put, name, body}
	case name == "":
		return Request{List, query.Get("prefix"), body}
	}
	return Request{Get, name, body}
}

func (p *Proxy) admit(request Request) (fault Fault, delay time.Duration, observe func(Request)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.counts == nil {
		p.counts = make(Counts)
	}
	p.counts[request.Kind]++
	if p.choose != nil {
		fault = p.choose(request)
	}
	return fault, p.delay, p.observe
}

// intercept applies the faults that come before the server, and reports whether the request is over.
func intercept(w http.ResponseWriter, r *http.Request, fault Fault, body []byte) (isOver bool) {
	status, code := 0, ""
	switch fault {
	case Fail:
		status = http.StatusInternalServerError
	case FailInOK:
		status = http.StatusOK
	case Throttle:
		status, code = http.StatusServiceUnavailable, "SlowDown"
	case Refuse:
		status, code = http.StatusForbidden, "AccessDenied"
	case Hang:
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	case Away:
		panic(http.ErrAbortHandler)
	case Damage:
		if len(body) > 0 {
			body[len(body)/2] ^= 1
		}
	}
	if status == 0 {
		return false
	}
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, `<?xml version="1.0" encoding="UTF-8"?><Error><Code>%s</Code><Message>injected</Message></Error>`,
		cmp.Or(code, "InternalError"))
	return true
}
