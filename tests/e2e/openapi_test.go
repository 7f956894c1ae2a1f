//go:build e2e && linux

package e2e

import (
	"bytes"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/contract"
)

// inspector passes requests on to a member, and checks them and their responses against openapi.json.
type inspector struct {
	doc *contract.Document

	mu     sync.Mutex
	faults map[string]string // by endpoint; empty for one that has had no fault
}

// startInspector returns the address that clients use in place of a member's.
func startInspector(t *testing.T, member string) string {
	raw, err := os.ReadFile("../../docs/reference/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	i := &inspector{faults: map[string]string{}}
	if i.doc, err = contract.Parse(raw); err != nil {
		t.Fatal(err)
	}
	upstream := &http.Transport{}
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: member})
			r.Out.Header.Del(api.HeaderMembers) // clients would learn the member's own address
			r.Out.Header.Del("Accept-Encoding") // so that the transport decompresses
		},
		Transport: inspectedTransport{i, upstream}, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0),
	})
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		upstream.CloseIdleConnections()
		t.Logf("%d endpoints were used: %s", len(i.faults), strings.Join(slices.Sorted(maps.Keys(i.faults)), ", "))
		for endpoint, fault := range i.faults {
			if fault != "" {
				t.Errorf("%s: %s", endpoint, fault)
			}
		}
	})
	return server.Listener.Addr().String()
}

func (i *inspector) note(r *http.Request, what string, body []byte, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	endpoint := i.doc.Endpoint(r)
	if err != nil {
		i.faults[endpoint] = r.URL.Path + ": " + what + ": " + err.Error() + "\n" + api.Truncate(string(body))
	} else if i.faults[endpoint] == "" {
		i.faults[endpoint] = ""
	}
}

type inspectedTransport struct {
	*inspector
	next http.RoundTripper
}

func (t inspectedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	var asked []byte
	if r.Body != nil {
		var err error
		if asked, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
		r.Body = io.NopCloser(bytes.NewReader(asked))
	}
	response, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode < http.StatusBadRequest {
		t.note(r, "the request", asked, t.doc.CheckRequest(r, asked))
	}
	response.Body = &inspectedBody{ReadCloser: response.Body, atEnd: func(body []byte) {
		t.note(r, "the response", body, t.doc.CheckResponse(response, body))
	}}
	return response, nil
}

// inspectedBody calls atEnd if the body is read to its end. A client that leaves breaks it off.
type inspectedBody struct {
	io.ReadCloser
	read  []byte
	atEnd func(body []byte)
}

func (b *inspectedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.read = append(b.read, p[:n]...)
	if err == io.EOF {
		b.atEnd(b.read)
	}
	return n, err
}

// TestRealTrafficKeepsToOpenAPI checks what sidecars, a proxy and commands exchange with a member. In tests/openapi, nodes are fakes.
func TestRealTrafficKeepsToOpenAPI(t *testing.T) {
	t.Parallel()
	a, seal := newTestArchive(t), sealKeyFlag(t)
	options := cluster.Options{
		Members: 1, State: api.StateManaged, Replicas: 2, NodeArgs: append(a.nodeArgs(), "--ttl", "20s"),
		ControlArgs: append([]string{"--keys", "path:/{key}/", "--slots", "256", seal}, planAtOnce...),
	}
	c := &releaseCluster{Cluster: cluster.Start(t, options), t: t, options: options}
	c.APIs[0] = startInspector(t, c.APIs[0])
	c.addSidecar()
	c.addSidecar()
	c.AddProxy("--https-listen", cluster.FreeAddress(t), seal)
	c.Settle()
	a.enable(t, c.Cluster, "--every", "100ms")
	c.run(firstRelease)
	certificate, key := authority.SelfSigned(t, 90*24*time.Hour, "acme.test")
	for _, command := range []string{
		"keys create acme --program notes --env PLAN=pro --host acme.test --rate none --concurrency none --bytes none --memory none --processes none",
		"keys create é --program notes",
		"keys limit --default --rate 1000000000/h --bytes 1PiB --memory 1PiB --processes 4096",
		"domains add acme.test --cert " + secretFile(t, certificate) + " --cert-key " + secretFile(t, key),
		"tokens create form --role tenants --expires 90d",
	} {
		c.run(command)
	}
	c.want("acme/add/a", "1|1|a|")
	c.conditions("acme", "%C3%A9", "none")
	for _, command := range []string{"keys copy acme copy", "keys suspend copy", "keys pin acme --node n1", "keys delete é --yes"} {
		c.run(command)
	}
	for path := range strings.FieldsSeq(`alarms archive archive/history?key=acme cluster domains domains/status jobs keys keys/erased keys/erasures
		keys/limits keys/logs?key=acme keys/pins keys/releases keys/show?key=acme keys/show?key=copy keys/suspended keys/usage load members nodes nodes/n1
		overview programs proxies ring ring/changes ring/diff?from=1 ring/locate?key=acme ring/moves?key=acme ring/primaries ring/primaries?version=1
		ring/timeline ring/versions roster slots tokens traffic whoami`) {
		must(t, http.MethodGet, "http://"+c.APIs[0]+"/v1/"+path, nil)
	}
}
