//go:build e2e

package e2e

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/internal/conformance"
)

// echo is what a request looked like when it arrived at a node.
type echo struct {
	Node, Method, Target, Host string
	Key, For                   string // headers of the proxy, or of the library
	Odd, Other                 string // a header, and how many more are like those of Stead
	Body                       string // its length and hash
}

// echoService starts a service that responds with what it got, and returns its address. ?respond= asks for another response, and ?together=
// has the service wait until so many requests have arrived.
func echoService(t *testing.T, name string) string {
	t.Helper()
	var together gathering
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the request was cut short
		}
		together.await(r)
		w.Header().Set("X-Service", name)
		switch respond := r.URL.Query().Get("respond"); respond {
		case "":
			w.Header().Set("Content-Type", api.TypeJSON)
			_ = json.NewEncoder(w).Encode(echo{
				Node: name, Method: r.Method, Target: r.RequestURI, Host: r.Host,
				Key: r.Header.Get(api.HeaderKey), For: r.Header.Get(api.HeaderNode), Odd: r.Header.Get("X-Odd"), Other: similarHeaders(r.Header),
				Body: fmt.Sprintf("%d bytes, %x", len(body), sha256.Sum256(body)),
			})
		case "long":
			_, _ = w.Write(bytes.Repeat([]byte("stead"), 1e6))
		case "repeated":
			w.Header().Add("X-Twice", "a")
			w.Header().Add("X-Twice", "b, c")
			w.Header().Add("X-Empty", "")
			w.Header().Add("Set-Cookie", "a=1; Path=/")
			w.Header().Add("Set-Cookie", "b=2; Expires=Thu, 01 Jan 2099 00:00:00 GMT")
			w.Header().Add("Stead-Forged", "x")
		default:
			var status int
			_, _ = fmt.Sscan(respond, &status)
			w.Header().Set("Etag", `"1"`)
			w.Header().Set("Location", "/kv/elsewhere")
			w.WriteHeader(status)
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// gathering lets requests wait for each other.
type gathering struct {
	mu      sync.Mutex
	waiting int
	all     chan struct{} // closed when enough are there
}

func (g *gathering) await(r *http.Request) {
	var enough int
	if _, err := fmt.Sscan(r.URL.Query().Get("together"), &enough); err != nil {
		return
	}
	g.mu.Lock()
	if g.waiting == 0 {
		g.all = make(chan struct{})
	}
	all := g.all
	if g.waiting++; g.waiting == enough {
		g.waiting = 0
		close(all)
	}
	g.mu.Unlock()
	select {
	case <-all:
	case <-r.Context().Done():
	}
}

// similarHeaders lists headers that a service could mistake for those of Stead.
func similarHeaders(header http.Header) (names string) {
	for name := range header {
		if lower := strings.ToLower(name); strings.HasPrefix(lower, "stead_") || strings.HasPrefix(lower, "stead.") {
			names += name
		}
	}
	return names
}

func echoed(t *testing.T, response conformance.Response) (got echo) {
	t.Helper()
	if err := json.Unmarshal(response.Body, &got); err != nil {
		t.Errorf("%v: %s", err, response.Body)
	}
	return got
}
