package pageguard

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

const browser = "Accept-Language: en"

// request returns a request that has arrived at a local IP address. line is a method and a URL.
func request(local, line string, headers ...string) *http.Request {
	method, target, _ := strings.Cut(line, " ")
	ctx := context.WithValue(context.Background(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(local)})
	r := httptest.NewRequestWithContext(ctx, method, target, nil)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	return r
}

func TestWhoIsABrowser(t *testing.T) {
	f := func(isRefused bool, headers ...string) {
		t.Helper()
		if problem := (Guard{}).Check(request("127.0.0.1", "GET http://other.example/v1/ring", headers...)); (problem != nil) != isRefused {
			t.Errorf("%q: %v", headers, problem)
		}
	}
	f(true, browser)
	f(true, "Accept-Language: ", "User-Agent: curl/8.14.1") // all that a page can change
	f(true, "Accept-Language: *", "User-Agent: node")
	f(true, "Origin: http://other.example")
	f(true, "Sec-Fetch-Site: same-origin", "Sec-Fetch-Mode: cors")
	f(true, "User-Agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) HeadlessChrome/110.0 Safari/537.36")

	f(false)
	f(false, "User-Agent: kube-probe/1.35", "Accept: */*")
	f(false, "User-Agent: Prometheus/3.5.0")
	f(false, "User-Agent: node", "Accept-Language: *", "Sec-Fetch-Mode: cors")
	f(false, "User-Agent: Go-http-client/1.1", "Referer: http://n1.example:7501/.stead/key")
	f(false, "User-Agent: Mozilla/5.0 (Windows NT 10.0; en-US) PowerShell/7.5.0")
}

func TestNames(t *testing.T) {
	guard := At("http://M1.example.com:7400", "n1.example.com:7501", ":8081", "")
	f := func(local string, isRefused bool, hosts ...string) {
		t.Helper()
		for _, host := range hosts {
			if problem := guard.Check(request(local, "GET http://"+host+"/v1/ring", browser)); (problem != nil) != isRefused {
				t.Errorf("%s at %s: %v", host, local, problem)
			}
		}
	}
	machine, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	private := []string{"stead-control:7400", "m2.internal", "m2.local.", "stead-control.stead.svc", "stead.stead.svc.cluster.local:7400"}
	for _, local := range []string{"127.0.0.1", "::1", "10.0.0.1"} {
		f(local, false, "127.0.0.1:9400", "10.9.9.9", "[2001:db8::1]:7400", "localhost:9400", "LOCALHOST.", "prod.localhost:9400", machine)
		f(local, false, "m1.example.com:9400", "N1.example.com.")
		f(local, true, "other.test:7400", "example.com", "a.m1.example.com", "localhost.example.com", "127.0.0.1.example.com", "a.nolocalhost", "a.milan")
		f(local, local != "10.0.0.1", private...)
	}
}

// TestProofInPlaceOfName: TLS or a token permits any name, but no page of another server.
func TestProofInPlaceOfName(t *testing.T) {
	guard := Guard{HasToken: func(r *http.Request) bool { return r.Header.Get("Authorization") == "valid" }}
	f := func(isRefused bool, state *tls.ConnectionState, header string) {
		t.Helper()
		r := request("127.0.0.1", "GET http://stead.example.com/v1/ring", browser, header)
		r.TLS = state
		if problem := guard.Check(r); (problem != nil) != isRefused {
			t.Errorf("%q with TLS %t: %v", header, state != nil, problem)
		}
	}
	f(false, nil, "Authorization: valid")
	f(true, nil, "Authorization: other")
	f(false, &tls.ConnectionState{}, "Sec-Fetch-Site: same-origin")
	f(true, &tls.ConnectionState{}, "Sec-Fetch-Site: cross-site")
}

func TestSenders(t *testing.T) {
	f := func(isRefused bool, line string, headers ...string) {
		t.Helper()
		r := request("10.0.0.1", strings.Replace(line, " ", " http://10.0.0.1:7400", 1), append(headers, browser)...)
		if problem := (Guard{}).Check(r); (problem != nil) != isRefused {
			t.Errorf("%s with %q: %v", line, headers, problem)
		}
	}
	const actor, other, window = "Stead-Actor: console", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: document"
	for _, line := range []string{"GET /v1/snapshot", "HEAD /metrics", "POST /v1/keys/delete", "OPTIONS /readyz"} {
		f(false, line, "Sec-Fetch-Site: none")
		f(false, line, "Sec-Fetch-Site: same-origin", "Origin: https://gateway.example.com")
		f(false, line, actor, "Origin: http://10.0.0.1:7400")
		f(true, line, actor, other)
		f(true, line, actor, other, window)
		f(true, line, actor, "Sec-Fetch-Site: same-site")
		f(true, line, actor, "Origin: http://10.0.0.1:8080")
		f(true, line, actor, "Origin: null")
		f(true, line, actor, "Referer: http://other.example/")
	}

	f(false, "GET /v1/nodes") // typed, or of a page that cannot read the response
	for _, line := range []string{"GET /v1/keys", "GET /v1/%6beys/show?key=a", "GET /v1/jobs", "GET /v1/archive/history"} {
		f(true, line)
		f(false, line, actor)
	}

	for _, line := range []string{"GET /", "GET /ui/", "GET /metrics"} {
		f(false, line, other, window)
		f(false, line, "Referer: http://prometheus.example/", "Accept: text/html,*/*")
		f(true, line, other, "Sec-Fetch-Dest: iframe", "Accept: text/html,*/*")
		f(true, line, other, "Sec-Fetch-Dest: script")
	}
	f(true, "GET /ui/..%2fv1/config", other, window)
}
