package openapi

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/internal/contract"
)

// stageKind is the kind of cluster that the requests of an operation need.
type stageKind int

const (
	stagePlain stageKind = iota
	stageManaged
	stageProxied
	stageWithNode
	stageCaches
)

func (o operation) stageKind() stageKind {
	switch {
	case o.managed:
		return stageManaged
	case o.caches:
		return stageCaches
	case o.proxy:
		return stageProxied
	case o.node != nil:
		return stageWithNode
	}
	return stagePlain
}

func (o operation) method() string { return strings.Fields(o.endpoint)[0] }
func (o operation) path() string   { return strings.Fields(o.endpoint)[1] }

// stage is a running cluster of one kind.
type stage struct {
	member
	session api.SessionID // of n1, in stageManaged
	node    *fakeNode     // in stageWithNode
}

func startStage(t *testing.T, kind stageKind) (s stage) {
	switch kind {
	case stagePlain:
		s.member = start(t)
	case stageCaches:
		s.member = start(t)
		s.await("/v1/cluster", func(status int, _ []byte) bool { return status == http.StatusOK })
		s.send(http.MethodPatch, apiRequest{path: "/v1/cluster", body: `{"cache":true}`})
	case stageManaged:
		s.member, s.session = startManaged(t)
	case stageProxied:
		s.member = startProxied(t)
	case stageWithNode:
		s.node = startFakeNode(t)
		s.member = s.node.member
	}
	return s
}

// perform sends a request of an operation, with the present values of its placeholders.
func (s stage) perform(o operation, request apiRequest) exchange {
	s.t.Helper()
	if request.path == "" {
		request.path = o.path()
	}
	if strings.Contains(request.path, "{") {
		s.t.Fatalf("%s: a request needs a path without parameters", o.endpoint)
	}
	if o.node != nil {
		s.node.respondWith(o.node)
	}
	version := func() string { version, _ := s.position(); return version }
	request.path = fill(request.path, map[string]func() string{
		"CHANGE": s.newestChange, "STRANDED": s.stranded,
		"VERSION": version,
		"CURSOR":  func() string { _, cursor := s.position(); return cursor },
	})
	inBody := map[string]func() string{"ARCHIVE": s.prepareArchiver, `"at":"1-9"`: func() string { return `"at":"` + version() + `"` }}
	if o.managed {
		inBody[`"9-9"`] = func() string { return strconv.Quote(string(s.session)) }
	} else if o.node != nil {
		inBody[`"change":0`] = func() string { return `"change":` + s.newestChange() }
	}
	request.body = fill(request.body, inBody)
	response, body := s.send(o.method(), request)
	return exchange{request, response, body}
}

// fill replaces placeholders. It asks only for the values of those that a text has.
func fill(text string, values map[string]func() string) string {
	for placeholder, value := range values {
		if strings.Contains(text, placeholder) {
			text = strings.ReplaceAll(text, placeholder, value())
		}
	}
	return text
}

// exchange is a request with its response.
type exchange struct {
	request  apiRequest
	response *http.Response
	body     []byte
}

func (e exchange) status() int      { return e.response.StatusCode }
func (e exchange) isAccepted() bool { return e.status() < http.StatusBadRequest }

func (e exchange) String() string {
	return fmt.Sprintf("%s %.200s %.400s: %d %.200s", e.response.Request.Method, e.request.path, e.request.body, e.status(), strings.TrimSpace(string(e.body)))
}

// check checks the response, and the request if the member has accepted it.
func (e exchange) check(doc *contract.Document) error {
	if err := e.checkRequest(doc); err != nil && e.isAccepted() {
		return fmt.Errorf("the document refuses the request: %w", err)
	}
	return e.checkResponse(doc)
}

func (e exchange) checkRequest(doc *contract.Document) error {
	return doc.CheckRequest(e.response.Request, []byte(e.request.body))
}

func (e exchange) checkResponse(doc *contract.Document) error {
	if e.status() == http.StatusInternalServerError {
		return fmt.Errorf("the member has failed: %s", e.body)
	}
	if err := doc.CheckResponse(e.response, e.body); err != nil {
		return fmt.Errorf("the document refuses the response: %w", err)
	}
	return nil
}
