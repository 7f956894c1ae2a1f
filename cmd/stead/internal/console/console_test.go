package console

import (
	"bufio"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// browser is a client with cookies of a console in front of members.
type browser struct {
	t       *testing.T
	console *Console
	base    string // of the console's port
	client  *http.Client
}

func open(t *testing.T, members ...http.HandlerFunc) browser {
	t.Helper()
	config := Config{Actor: "ann@desk", Token: func() string { return "secret" }}
	for _, member := range members {
		server := httptest.NewServer(member)
		t.Cleanup(server.Close)
		config.Members = append(config.Members, server.URL)
	}
	c := New(config)
	t.Cleanup(c.Close)
	server := httptest.NewServer(c)
	t.Cleanup(server.Close)
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	b := browser{t, c, server.URL, server.Client()}
	b.client.Jar = jar
	if response, body := b.send("GET", c.entrance, ""); response.StatusCode != http.StatusOK || !strings.Contains(body, "<html") {
		t.Fatalf("the printed address leads to %s %q", response.Status, body)
	}
	return b
}

func (b browser) send(method, path, body string, headers ...string) (*http.Response, string) {
	b.t.Helper()
	request, err := http.NewRequest(method, b.base+path, strings.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
		if name == "Host" {
			request.Host = value
		}
	}
	response, err := b.client.Do(request)
	if err != nil {
		b.t.Fatal(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	return response, string(content)
}

// TestForward: the member gets the person's token and name, and nothing that a page could use to appear as someone else.
func TestForward(t *testing.T) {
	b := open(t, func(w http.ResponseWriter, r *http.Request) {
		for _, name := range []string{"Cookie", "Origin", "Stead-Caller", "Stead-Forwarded", "Stead-Node"} {
			if r.Header.Get(name) != "" {
				t.Errorf("the member gets %s", name)
			}
		}
		if r.Header.Get("Authorization") != "Bearer secret" || r.Header.Get(api.HeaderActor) != "ann@desk" || r.Header.Get("Idempotency-Key") != "a" {
			t.Errorf("the member gets %v", r.Header)
		}
		w.Header().Set("Set-Cookie", "a=b")
		w.Header().Set("ETag", `"1"`)
		w.WriteHeader(http.StatusAccepted)
		_, _ = io.WriteString(w, r.Method+" "+r.URL.RequestURI()+" ")
		_, _ = io.Copy(w, r.Body)
	})
	response, body := b.send("POST", b.console.prefix+"/v1/nodes/n1/drain?a=%2F", "{}", "Stead-Actor: bob", "Stead-Caller: operator bob", "Stead-Forwarded: c1",
		"Stead-Node: n1", "Authorization: Bearer other", "Idempotency-Key: a", "Origin: "+b.base, "Sec-Fetch-Site: same-origin")
	if body != "POST /v1/nodes/n1/drain?a=%2F {}" || response.StatusCode != http.StatusAccepted || response.Header.Get("ETag") != `"1"` || response.Header.Get("Set-Cookie") != "" {
		t.Errorf("got %d %v %q", response.StatusCode, response.Header, body)
	}
}

// TestRefused: only pages of the console, in a browser that was opened with the printed address, reach the API.
func TestRefused(t *testing.T) {
	var reached atomic.Int64
	b := open(t, func(http.ResponseWriter, *http.Request) { reached.Add(1) })
	f := func(path string, status int, headers ...string) {
		t.Helper()
		before := reached.Load()
		response, body := b.send("GET", path, "", headers...)
		if response.StatusCode != status || (reached.Load() > before) != (status == http.StatusOK) {
			t.Errorf("%s with %q: %d %q, want %d", path, headers, response.StatusCode, body, status)
		}
	}
	cluster := b.console.prefix + "/v1/cluster"
	f(cluster, 200)
	f(cluster, 200, "Host: localhost:9", "Cookie: stead-console="+b.console.cookie)
	f(cluster, 200, "Host: [::1]:9", "Cookie: stead-console="+b.console.cookie)
	f(cluster, 403, "Host: console.example.com")
	f(cluster, 403, "Host: console.local")
	f(b.console.entrance, 403, "Host: console.example.com")
	f(cluster, 403, "Origin: http://example.com")
	f(cluster, 403, "Origin: null")
	f(cluster, 403, "Origin: http://127.0.0.1:1")
	f(cluster, 403, "Sec-Fetch-Site: cross-site")
	f(cluster, 403, "Sec-Fetch-Site: same-site")
	f("/v1/cluster", 403)
	f("/", 403)
	f(b.console.prefix+"/metrics", 404)
	b.client.Jar = nil
	f(cluster, 401)
	f(cluster, 401, "Cookie: stead-console=x")
}

// TestOtherMembers: a request goes to another member if the first one has not received it, or cannot serve it.
func TestOtherMembers(t *testing.T) {
	var failing atomic.Value
	failing.Store("")
	first := func(w http.ResponseWriter, _ *http.Request) {
		switch code := failing.Load().(string); code {
		case "":
			_, _ = io.WriteString(w, "first")
		case "hangup":
			panic(http.ErrAbortHandler)
		default:
			api.NewProblem(api.Code(code), "no").WriteTo(w)
		}
	}
	second := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "second") }
	b := open(t, first, second)
	f := func(method, fault string, status int, want string) {
		t.Helper()
		b.console.api.preferred.Store(0)
		failing.Store(fault)
		if response, body := b.send(method, b.console.prefix+"/v1/cluster", ""); response.StatusCode != status || !strings.Contains(body, want) {
			t.Errorf("%s with %q: %d %q, want %d %q", method, fault, response.StatusCode, body, status, want)
		}
	}
	f("GET", "", 200, "first")
	f("GET", "no_leader", 200, "second")
	f("GET", "hangup", 200, "second")
	f("GET", "node_unknown", 404, "node_unknown")
	f("POST", "no_leader", 200, "second")
	f("POST", "ambiguous", 503, "ambiguous")
	f("POST", "hangup", 503, "ambiguous")
	if b.console.api.preferred.Load() != 1 {
		t.Error("the next request goes to the member that has failed")
	}
}

func TestNoMember(t *testing.T) {
	b := open(t)
	b.console.api.bases = []string{"http://127.0.0.1:1"}
	b.console.api.know(nil)
	if response, body := b.send("GET", b.console.prefix+"/v1/cluster", ""); response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(body, "no member of the control plane responds") {
		t.Errorf("got %d %q", response.StatusCode, body)
	}
}

// TestStream: events arrive one by one.
func TestStream(t *testing.T) {
	proceed := make(chan struct{})
	b := open(t, func(w http.ResponseWriter, _ *http.Request) {
		for range 2 {
			_, _ = io.WriteString(w, "data: {}\n\n")
			_ = http.NewResponseController(w).Flush()
			<-proceed
		}
	})
	response, err := b.client.Get(b.base + b.console.prefix + "/v1/overview")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	for range 2 {
		if !lines.Scan() || lines.Text() != "data: {}" || !lines.Scan() {
			t.Fatalf("got %q, %v", lines.Text(), lines.Err())
		}
		proceed <- struct{}{}
	}
}

// TestOpenBrowser: the secret address is in a file that only the person can read, not in a command line.
func TestOpenBrowser(t *testing.T) {
	dir := t.TempDir()
	shown := filepath.Join(dir, "shown")
	script := "#!/bin/sh\n{ stat -c %a \"$1\"; cat \"$1\"; } > " + shown + ".new; echo \"$1\" >> " + shown + ".new; mv " + shown + ".new " + shown + "\n"
	for _, name := range []string{"xdg-open", "open"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("XDG_RUNTIME_DIR", dir)
	remove, err := OpenBrowser("http://127.0.0.1:9/SECRET")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(remove)
	var content []byte
	wait.NoError(t, func() (err error) {
		content, err = os.ReadFile(shown)
		return err
	})
	mode, page, _ := strings.Cut(string(content), "\n")
	page, name, _ := strings.Cut(page, "</a>\n")
	if mode != "600" || !strings.Contains(page, `url=http://127.0.0.1:9/SECRET"`) || strings.Contains(name, "SECRET") {
		t.Errorf("the browser gets %q", content)
	}
	t.Setenv("PATH", t.TempDir())
	if _, err := OpenBrowser("x"); err == nil {
		t.Error("a browser has opened that does not exist")
	}
}
