package sidecar

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// openWithDatabases opens a sidecar that replicates databases, and waits until it serves. They are in directory.
func openWithDatabases(t *testing.T, directory string) *Sidecar {
	t.Helper()
	upstream := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(upstream.Close)
	config := testConfig(nil, strings.TrimPrefix(upstream.URL, "http://"))
	config.Node.ControlPlane, config.Node.DataDir, config.SQLite = solo.NewStateful(api.StateManaged), t.TempDir(), filepath.Join(directory, "{key}.db")
	config.Caches = new(false)
	sidecar := openSidecar(t, config)
	awaitSlots(t, sidecar)
	wait.For(t, "the sidecar to serve", func() bool { return get(t, sidecar.Addr(), "/ready").status == http.StatusOK })
	return sidecar
}

// databaseOf returns a file with some pages that looks like a database, and its digest.
func databaseOf(t *testing.T, text string) (content []byte, digest string) {
	t.Helper()
	content = make([]byte, 3*4096)
	copy(content, "SQLite format 3\x00\x10\x00\x02\x02\x00\x40\x20\x20")
	copy(content[2*4096:], text)
	path := filepath.Join(t.TempDir(), "x.db")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	whole, err := dbformat.NewWholeFile(file)
	if err != nil {
		t.Fatal(err)
	}
	of, err := dbformat.DigestOf(whole, nil)
	if err != nil {
		t.Fatal(err)
	}
	return content, of.String()
}

// Operators replace and read databases. No other caller can, and nothing is replaced by accident.
func TestOperatorsMoveDatabases(t *testing.T) {
	t.Parallel()
	directory := t.TempDir()
	sidecar := openWithDatabases(t, directory)
	first, firstDigest := databaseOf(t, "first")
	second, secondDigest := databaseOf(t, "second")
	send := func(method, target string, body []byte, header ...string) response {
		t.Helper()
		request, err := http.NewRequest(method, "http://"+sidecar.Addr()+target, bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range header {
			name, value, _ := strings.Cut(line, ": ")
			request.Header.Set(name, value)
		}
		got, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		defer got.Body.Close()
		content, err := io.ReadAll(got.Body)
		if err != nil {
			t.Fatal(err)
		}
		if digest := got.Trailer.Get(nodecall.HeaderDigest); digest != "" {
			got.Header.Set(nodecall.HeaderDigest, digest)
		}
		return response{status: got.StatusCode, header: got.Header, body: string(content)}
	}
	expect := func(what string, got response, code api.Code) {
		t.Helper()
		if got.status != api.Codes[code].Status || !strings.Contains(got.body, string(code)) {
			t.Errorf("%s: %+v, want %s", what, got, code)
		}
	}
	const actor, path = "Stead-Actor: ann", "/.stead/database?key=zoe"
	ofFirst, ofSecond := "Stead-Digest: "+firstDigest, "Stead-Digest: "+secondDigest

	expect("without a name", send("PUT", path, first, ofFirst), api.CodeForbidden)
	expect("through a proxy", send("PUT", path, first, ofFirst, actor, "Stead-Key: zoe"), api.CodeForbidden)
	expect("reading through a proxy", send("GET", path, nil, actor, "Stead-Key: zoe"), api.CodeForbidden)
	expect("without a digest", send("PUT", path, first, actor), api.CodeInvalid)
	expect("damaged on its way", send("PUT", path, second, actor, ofFirst), api.CodeInvalid)
	expect("no database", send("PUT", path, []byte("hello"), actor, ofFirst), api.CodeInvalid)
	expect("half a page", send("PUT", path, first[:5000], actor, ofFirst), api.CodeInvalid)
	expect("without a key", send("PUT", "/.stead/database", first, actor, ofFirst), api.CodeInvalid)
	expect("a key that is no name", send("PUT", "/.stead/database?key=..", first, actor, ofFirst), api.CodeBadKey)
	expect("one of several files", send("PUT", path+"&file=notes", first, actor, ofFirst), api.CodeInvalid)
	expect("absent", send("GET", path, nil, actor), api.CodeNotFound)
	expect("a slot that does not exist", send("GET", "/.stead/databases?slot=99999", nil, actor), api.CodeInvalid)

	const ifNone = "If-None-Match: *"
	if got := send("PUT", path, first, actor, ofFirst, ifNone); got.status != http.StatusOK || got.header.Get(nodecall.HeaderDigest) != firstDigest {
		t.Fatalf("%+v", got)
	}
	if got := send("PUT", path, first, actor, ofFirst, ifNone); got.status != http.StatusOK {
		t.Errorf("the same again: %+v", got)
	}
	expect("another one", send("PUT", path, second, actor, ofSecond, ifNone), api.CodePrecondition)
	if file, err := os.ReadFile(filepath.Join(directory, "zoe.db")); err != nil || !bytes.Equal(file[4096:], first[4096:]) {
		t.Errorf("the service finds another database: %v", err)
	}
	if got := send("PUT", path, second, actor, ofSecond); got.status != http.StatusOK {
		t.Errorf("replace: %+v", got)
	}
	got := send("GET", path, nil, actor)
	if got.status != http.StatusOK || got.body[4096:] != string(second[4096:]) || got.header.Get(nodecall.HeaderDigest) != secondDigest {
		t.Errorf("%d, %d bytes, %s", got.status, len(got.body), got.header)
	}
	if got := send("HEAD", path, nil, actor); got.status != http.StatusOK || got.header.Get(nodecall.HeaderDigest) != secondDigest {
		t.Errorf("%+v", got)
	}
}
