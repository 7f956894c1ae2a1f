//go:build e2e && linux

package ordinary

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
)

const (
	key      = "acme"
	hostName = key + ".localhost"
	// pollInterval is long, because each poll counts as work of the program or of Stead.
	pollInterval = time.Second
	// stepMax only ends a step that hangs.
	stepMax = 90 * time.Second
)

// host runs one copy of a program.
type host interface {
	// address returns where the next request goes.
	address() string
	// exec stops the program, and runs a script on its directory.
	exec(script string) error
	// execProgram is exec for a host that may have no shell. The words can have $DATA and $SHARED.
	execProgram(words ...string) error
	// output returns a text that contains all lines that the program has printed.
	output() string
}

// client sends requests to a host. It passes each failure to fail, and returns empty results then.
type client struct {
	host   host
	fail   func(error)
	header http.Header // of every request
	traffic
}

// traffic is what a client has sent.
type traffic struct {
	requests  int
	sentBytes int64 // in paths and bodies
	slowest   time.Duration
}

// request is an HTTP request that must get a status of 2xx, or the one in mayGet.
type request struct {
	method, path, body string
	header             []string // pairs of name and value
	mayGet             int
}

// send returns the body of a response with a status of 2xx, and otherwise "".
func (c *client) send(r request) string {
	status, body, err := c.roundTrip(r)
	switch {
	case err != nil:
		c.fail(fmt.Errorf("%s %s: %w", r.method, r.path, err))
	case status < http.StatusMultipleChoices:
		return body
	case status != r.mayGet:
		c.fail(fmt.Errorf("%s %s: %d %.400s", r.method, r.path, status, body))
	}
	return ""
}

func (c *client) roundTrip(r request) (status int, body string, err error) {
	outgoing, err := http.NewRequest(r.method, "http://"+c.host.address()+r.path, strings.NewReader(r.body))
	if err != nil {
		return 0, "", err
	}
	outgoing.Host = hostName
	outgoing.Header = c.header.Clone()
	for pair := range slices.Chunk(r.header, 2) {
		outgoing.Header.Set(pair[0], pair[1])
	}
	c.requests++
	c.sentBytes += int64(len(r.path) + len(r.body))
	began := time.Now()
	defer func() { c.slowest = max(c.slowest, time.Since(began)) }()
	// Each request has its own connection, because net/http hides a failure on a reused one by sending the request again.
	sender := http.Client{Transport: &http.Transport{}, Timeout: cluster.Timeout, CheckRedirect: transport.NoRedirect}
	defer sender.CloseIdleConnections()
	response, err := sender.Do(outgoing)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	return response.StatusCode, string(content), err
}

func (c *client) get(path string) string {
	return c.send(request{method: http.MethodGet, path: path})
}

// find is get for something that may not exist.
func (c *client) find(path string) string {
	return c.send(request{method: http.MethodGet, path: path, mayGet: http.StatusNotFound})
}

func (c *client) put(path, body string) string {
	return c.send(request{method: http.MethodPut, path: path, body: body})
}

func (c *client) delete(path string) {
	c.send(request{method: http.MethodDelete, path: path})
}

// object is an object of JSON.
type object map[string]any

func (c *client) postJSON(path string, body object) string {
	text, err := json.Marshal(body)
	if err != nil {
		c.fail(err)
	}
	return c.send(request{method: http.MethodPost, path: path, body: string(text), header: contentType("application/json")})
}

func (c *client) postForm(path string, form url.Values) string {
	return c.send(request{
		method: http.MethodPost,
		path:   path,
		body:   form.Encode(),
		header: contentType("application/x-www-form-urlencoded"),
		mayGet: http.StatusFound,
	})
}

func contentType(value string) []string { return []string{"Content-Type", value} }

// decode parses a response of JSON. An empty response leaves the value as it is.
func (c *client) decode(response string, value any) {
	if response == "" {
		return
	}
	if err := json.Unmarshal([]byte(response), value); err != nil {
		c.fail(fmt.Errorf("cannot decode %.200q: %w", response, err))
	}
}

// exec runs a script in the program's directory. The script ends at the first command that fails.
func (c *client) exec(script string) {
	if err := c.host.exec("set -e; cd $DATA\n" + script); err != nil {
		c.fail(err)
	}
}

func (c *client) await(what string, reached func() bool) {
	deadline := time.Now().Add(stepMax)
	for !reached() {
		if time.Now().After(deadline) {
			c.fail(fmt.Errorf("waited %v for %s", stepMax, what))
			return
		}
		time.Sleep(pollInterval)
	}
}

// awaitLine starts some work in the background, and waits without requests until the program prints a text once more.
func (c *client) awaitLine(text string, start func()) {
	before := strings.Count(c.host.output(), text)
	start()
	c.await("the line "+text, func() bool { return strings.Count(c.host.output(), text) > before })
}
