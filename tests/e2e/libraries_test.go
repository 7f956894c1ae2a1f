//go:build e2e

package e2e

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// libraryServices take the steps of libraryCases, each with another framework. A command gets the port as its last argument.
var libraryServices = map[string]func(*testing.T) []string{
	"WSGI":    pythonService("withwsgi.py"),
	"Flask":   pythonService("withflask.py"),
	"Django":  pythonService("withdjango.py"),
	"ASGI":    pythonService("withasgi.py"),
	"FastAPI": pythonService("withfastapi.py"),

	"node:http":                nodeService("withhttp.mjs"),
	"Express":                  nodeService("withexpress.mjs"),
	"Express with compression": nodeService("withexpress.mjs", "compression"),
}

// packagesPython returns the interpreter that has the frameworks.
func packagesPython() string { return cmp.Or(os.Getenv("PYTHON"), "python3") }

func pythonService(file string) func(*testing.T) []string {
	return func(*testing.T) []string {
		return []string{"env", "PYTHONPATH=../../api/python", packagesPython(), "-B", "testdata/libraries/" + file}
	}
}

func nodeService(file string, args ...string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		nodeModules(t)
		return append([]string{"node", "testdata/libraries/" + file}, args...)
	}
}

// TestLibraries runs libraryCases against each service. It reads each key from the service's memory, and again after the node was killed.
func TestLibraries(t *testing.T) {
	t.Parallel()
	for name, command := range libraryServices {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testLibrary(t, command(t))
		})
	}
}

func testLibrary(t *testing.T, command []string) {
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "path:/{key}/", "--no-key", "any", "--slots", "256", "--plan-delay", "100ms"},
	})
	primary := startStateful(t, c, "l1", command...)
	startStateful(t, c, "l2", command...)
	c.Settle()

	proxy, nextKey := "http://"+c.ProxyAddrs[0], keysOfPrimary(t, c, "l1")
	var checks []func(when string)
	for _, test := range libraryCases {
		for _, kind := range []string{"whole", "records"} {
			if test.kind == "" || test.kind == kind {
				checks = append(checks, test.run(t, proxy+"/"+nextKey()+"/"+kind+"/"))
			}
		}
	}
	if status, body := askLibrary(t, http.MethodGet, proxy+"/"); status != http.StatusOK || body != "no key" {
		t.Errorf("a request without a key: %d %q", status, body)
	}
	primary.Kill()
	awaitTakenOver(t, c, "l1")
	for _, check := range checks {
		check("after a failover")
	}
}

// keysOfPrimary returns a function that returns another key of the node at each call.
func keysOfPrimary(t *testing.T, c *cluster.Cluster, node api.NodeID) func() string {
	number := 0
	return func() string {
		for {
			number++
			key := fmt.Sprint("k", number)
			at, err := c.Client.Locate(t.Context(), []byte(key))
			if err != nil {
				t.Fatal(err)
			}
			if at.Replicas[0].ID == node {
				return key
			}
		}
	}
}

// run sends the case's request for a new key, and checks the state. It returns the check, for the caller to repeat.
func (test libraryCase) run(t *testing.T, base string) (check func(when string)) {
	name := test.method + " " + base + test.steps
	if status, body := askLibrary(t, http.MethodPost, base+"pay"); status != http.StatusOK || body != "1" {
		t.Fatalf("before %s: %d %.300q", name, status, body)
	}
	status, body := askLibrary(t, test.method, base+test.steps)
	hasFailed := status == anyFailure || status >= http.StatusBadRequest
	switch {
	case test.status == eitherWay && hasFailed:
		test.status, test.paid = status, "1"
	case test.status == eitherWay:
		test.status = http.StatusOK
	case test.status == anyFailure && hasFailed:
		test.status = status
	}
	if status != test.status {
		t.Errorf("%s: %d %.300q, want the status %d", name, status, body, test.status)
	}
	check = func(when string) {
		for _, steps := range []string{"200", "read"} {
			if status, body := askLibrary(t, http.MethodGet, base+steps); status != http.StatusOK || body != test.paid {
				t.Errorf("%s: %s, GET %s returns %d %.300q, want %s", name, when, steps, status, body, test.paid)
			}
		}
	}
	check("next")
	return check
}

// askLibrary returns a response's status and body. The status is anyFailure if the response breaks off. No case may wait for a timeout of
// the sidecar, which takes 30 s.
func askLibrary(t *testing.T, method, url string) (status int, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	client := http.Client{Timeout: 25 * time.Second, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	var text []byte
	response, err := client.Do(request)
	if err == nil {
		defer response.Body.Close()
		text, err = io.ReadAll(response.Body)
	}
	if os.IsTimeout(err) {
		t.Errorf("%s %s: %v", method, url, err)
	}
	if err != nil {
		return anyFailure, err.Error()
	}
	return response.StatusCode, string(text)
}
