package dataplane

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

func TestNewKey(t *testing.T) {
	t.Parallel()
	echoKey := func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Header.Get(api.HeaderKey)) }
	nodes := startCaches(t, echoKey, nil).ring(t, 1).Table.Nodes
	nodes[1].Status = ring.StatusDown
	proxy, _ := start(t, ringWithRules(t, api.NoKeyNew, []string{"query:sid"}, nodes...), patient)
	seen := map[string]bool{}
	for range 20 {
		response, key := ask(t, proxy, "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n")
		if response.StatusCode != 200 || len(key) != 32 || seen[key] || response.Header["Set-Cookie"] != nil {
			t.Fatalf("the response is %d %q, with %v", response.StatusCode, key, response.Header)
		}
		seen[key] = true
		served(t, proxy, "GET /?sid="+key+" HTTP/1.1\r\nHost: h\r\n\r\n", key)
	}
	refused(t, proxy, "GET "+api.AlarmsPath+" HTTP/1.1\r\nHost: h\r\n\r\n", 400, "no_key")
}

// TestPromptsReachOneCache: the node gets each body whole, also if the proxy has no memory for long bodies.
func TestPromptsReachOneCache(t *testing.T) {
	t.Parallel()
	echo := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(w, "%x %s", sha256.Sum256(body), r.Header.Get(api.HeaderKey))
	}
	view := startCaches(t, echo, echo, echo).ring(t, 1)
	view.Settings.Keys, view.Settings.NoKey = []string{"json:/user", "json-prefix:20:/prompt"}, api.NoKeyReject
	for _, held := range []int64{0, 64 << 20} {
		proxy, _ := start(t, view, patient, func(c *Config) { c.BodiesHeld = held })
		post := func(body string, isChunked bool) (key string) {
			var source io.Reader = strings.NewReader(body)
			if isChunked {
				source = io.MultiReader(source)
			}
			response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Post("http://"+proxy.Addr(), "application/json", source)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			got, _ := io.ReadAll(response.Body)
			key, isWhole := strings.CutPrefix(string(got), fmt.Sprintf("%x ", sha256.Sum256([]byte(body))))
			if !isWhole {
				t.Fatalf("a body of %d bytes gets %d %s", len(body), response.StatusCode, got)
			}
			return key
		}
		prompt := func(size int) string {
			return `{"user":null,"prompt":"You are a careful poet.` + strings.Repeat("x", size) + `"}`
		}
		want := post(prompt(0), false)
		for _, size := range []int{100, 64 << 10, 256 << 10, 5 << 20} {
			for _, isChunked := range []bool{false, true} {
				if got := post(prompt(size), isChunked); got != want || got == "" {
					t.Errorf("a prompt of %d bytes has the key %q, not %q", size, got, want)
				}
			}
		}
		if key := post(`{"user":1.5,`, false); key != "" {
			t.Errorf("an odd body has the key %q", key)
		}
	}
}
