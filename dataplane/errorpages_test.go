package dataplane

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func builtinPages(c *Config) { c.ErrorPages, c.Trail.RequestID = ErrorPagesBuiltin, true }

// refuseByQuery responds as a node that refuses a request, or with ?own as a service whose error looks the same.
func refuseByQuery(w http.ResponseWriter, r *http.Request) {
	problem := api.NewProblem(api.CodeSlotMoving, "node n1").WithNext("stead doctor")
	problem.RetryAfter, problem.Message = 30*time.Second, "<b>&"
	w.Header().Set("X-Kept", "yes")
	if r.URL.RawQuery != "own" {
		w.Header().Set(api.HeaderRefusal, problem.Refusal().Encode())
	}
	if problem.WriteTo(w); r.URL.RawQuery == "stalls" {
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}
}

func TestPagesForRefusalsOfNodes(t *testing.T) {
	t.Parallel()
	for _, mux := range []string{MuxOff, MuxAuto} {
		proxy, _ := start(t, ringOf(t, 1, 1, up("n1", startMuxed(t, refuseByQuery))), builtinPages, func(c *Config) { c.Mux = mux })
		if mux == MuxAuto {
			awaitMux(t, proxy)
		}
		conn := dial(t, proxy) // one for all requests, so that a wrong length shows
		reader := bufio.NewReader(conn)
		f := func(method, query, accept, want string) {
			t.Helper()
			_, _ = io.WriteString(conn, method+" /?"+query+" HTTP/1.1\r\nHost: h\r\nX-Shard-Key: a\r\nAccept: "+accept+"\r\n\r\n")
			response, err := http.ReadResponse(reader, &http.Request{Method: method})
			if err != nil {
				t.Fatal(err)
			}
			content, err := io.ReadAll(response.Body)
			h, body := response.Header, string(content)
			got := strings.Join([]string{h.Get("Content-Type"), h.Get("Vary"), h.Get("Cache-Control"), h.Get("Refresh")}, "|")
			isRight := strings.Contains(body, "node n1")
			if strings.HasPrefix(want, typeHTML) {
				isRight = !isRight && strings.Contains(body, "&lt;b&gt;&amp;") && strings.Contains(body, h.Get("X-Request-Id")) && !strings.Contains(body, "stead")
			}
			if err != nil || got != want || !isRight && method != "HEAD" || response.StatusCode != 503 ||
				h.Get("Retry-After") != "30" || h.Get("X-Kept") != "yes" || h.Get(api.HeaderRefusal) != "" {
				t.Fatalf("mux %s, %s ?%s: %v, want %s: %+v\n%s", mux, method, query, err, want, response, body)
			}
		}
		f("GET", "", "text/html", typeHTML+"|Accept|no-store|30")
		f("HEAD", "", "text/html", typeHTML+"|Accept|no-store|30")
		f("POST", "", "image/png\r\nAccept: text/html", typeHTML+"|Accept|no-store|")
		f("GET", "stalls", "text/html", typeHTML+"|Accept|no-store|30")
		f("GET", "", "text/html\r\nConnection: Upgrade\r\nUpgrade: websocket", typeHTML+"|Accept|no-store|30")
		f("GET", "", "*/*", api.ProblemType+"|Accept||")
		f("GET", "own", "text/html", api.ProblemType+"|||")
	}
}

func TestPagesInHTTP2(t *testing.T) {
	t.Parallel()
	proxy, _, client := startHTTP2(t, resp("HTTP/1.1 404 Not Found\r\nStead-Refusal: code=key_unknown\r\nContent-Encoding: gzip\r\nContent-Length: 2\r\n\r\n{}"), builtinPages)
	for field, status := range map[string]int{"X-Shard-Key: a": 404, "X-No: key": 400} {
		response, body := do(t, client, request(t, proxy, "GET", "/", nil, "Accept: text/html", field))
		if response.StatusCode != status || !strings.Contains(body, "There is nothing here") {
			t.Errorf("%s: %+v\n%s", field, response, body)
		}
	}
}

func TestOwnPagesAreReloaded(t *testing.T) {
	t.Parallel()
	proxy, _ := start(t, ringOf(t, 1, 1))
	f := func(want string) {
		t.Helper()
		if response, body := ask(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\nX-Shard-Key: a\r\nAccept: text/html\r\n\r\n"); response.StatusCode != 503 ||
			response.Header.Get("Retry-After") != "1" || !strings.Contains(body, want) {
			t.Errorf("want %q: %+v\n%s", want, response, body)
		}
	}
	f(string(api.CodeSlotUnassigned))
	config := proxy.settings.initial
	config.ErrorPages = t.TempDir()
	for _, text := range []string{"first", "second", ""} {
		if err := os.WriteFile(filepath.Join(config.ErrorPages, "503.html"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := proxy.Reload(config); (err == nil) != (text != "") {
			t.Errorf("with the page %q: %v", text, err)
		}
	}
	f("second")
	if _, err := open(config, newFakeControl(ringOf(t, 1, 1))); err == nil || !strings.Contains(err.Error(), "503.html") {
		t.Errorf("a proxy with an empty page: %v", err)
	}
}

const typeHTML = "text/html; charset=utf-8"
