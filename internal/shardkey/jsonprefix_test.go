package shardkey

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// cacheRules returns rules as a service of caches has them.
func cacheRules(t testing.TB, texts ...string) []api.KeyRule {
	t.Helper()
	parsed, problem := api.Settings{Keys: texts, NoKey: api.NoKeyReject, Cache: true}.KeyRules()
	if problem != nil {
		t.Fatal(problem)
	}
	return parsed
}

func TestJSONPrefix(t *testing.T) {
	f := func(body string, isCut bool, prefix string) {
		t.Helper()
		request, want := jsonRequest(body), "no_key"
		if request.IsCut = isCut; isCut {
			request.Length = 5 << 20
		}
		if prefix != "" {
			want = fmt.Sprintf("0:%x", sha256.Sum256([]byte(prefix)))[:2+32]
		}
		if got := extract(cacheRules(t, "json-prefix:12:/a/0"), request); got != want {
			t.Errorf("%.80s: got %q, want the key of %q", body, got, prefix)
		}
	}
	f(`{"a":["You are a poet."]}`, false, `"You are a p`)
	f(` {"b":{"a":[1]},"a":[ "You are a pilot, and`, true, `"You are a p`)
	f(`{"a":[{"role":"user"}],"a":[]} and more`, false, `{"role":"use`)
	f(`{"a":["0123456789\u00fc"]}`, false, `"0123456789\`)
	f(`{"a":["hi",2]}`, false, `"hi"`)
	f(`{"a":[1.5]}`, false, `1.5`)
	f(`{"a":["You are`, true, "")
	f(`{"a":[null]}`, false, "")
	f(`{"a":[]}`, false, "")
	f(`{"b":,"a":["x"]}`, false, "")
	f(`{"b":"`+strings.Repeat("x", BodyMax)+`","a":["x"]}`, false, "")
}

func TestCachesRefuseNoBody(t *testing.T) {
	lenient := cacheRules(t, "json:/id", "host:{key...}")
	compressed, cut := jsonRequest(`{"id":"a"}`), jsonRequest(`{"id":"a"}`)
	compressed.Headers, cut.IsCut = append(compressed.Headers.(HeaderList), [2]string{"Content-Encoding", "gzip"}), true
	for _, request := range []*Request{
		jsonRequest(`{`), jsonRequest(`{"id":1.5}`), jsonRequest(`{"id":""}`), jsonRequest(`{"id":"a","id":"b"}`), compressed, cut,
		jsonRequest(`{"id":"a"}` + strings.Repeat(" ", BodyMax)),
	} {
		if got := extract(lenient, request); got != "1:h" {
			t.Errorf("%.40s: got %q, want the next rule's key", request.Body, got)
		}
	}
}

// FuzzJSONPrefix: what follows the bytes that the rule takes never changes the key.
func FuzzJSONPrefix(f *testing.F) {
	f.Add(`{"a":"0123456789abcdef"}`, `"}`)
	f.Add(`{"b":[1,{"a":2}],"a":["\u00fc\u00`, `x`)
	f.Fuzz(func(t *testing.T, body, more string) {
		prefix := cacheRules(t, "json-prefix:8:/a")
		short, long := jsonRequest(body), jsonRequest(body+more)
		endsInNumber := body != "" && '0' <= body[len(body)-1] && body[len(body)-1] <= '9'
		if got := extract(prefix, short); got != "no_key" && !endsInNumber && extract(prefix, long) != got {
			t.Errorf("%q and %q have different keys", body, body+more)
		}
	})
}
