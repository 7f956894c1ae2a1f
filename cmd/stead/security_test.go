package main

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api/transport"
)

// TestInsecureBeforeDirectory: a process with --insecure needs no files in --tls-dir, which its machine's settings may have.
func TestInsecureBeforeDirectory(t *testing.T) {
	f := serverFlags{insecure: true, tls: tlsFlags{dir: "nowhere"}}
	node := transport.Identity{Role: transport.RoleNode, Name: "n1"}
	if security, err := f.security(slog.New(slog.DiscardHandler), node, ""); err != nil || security.TLS != nil || !security.Insecure {
		t.Errorf("got %v, %v", security, err)
	}
	f.insecure = false
	if _, err := f.security(slog.New(slog.DiscardHandler), node, ""); err == nil {
		t.Error("a process without its certificate starts")
	}
}

// TestReadToken: the token is the same however an editor saves its file.
func TestReadToken(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	f := func(file, want, problem string) {
		t.Helper()
		write(t, path, file)
		token, err := readToken(path, slog.New(slog.DiscardHandler))
		switch {
		case problem != "":
			if err == nil || !strings.Contains(err.Error(), problem) {
				t.Errorf("%q: got %v, want %s", file, err, problem)
			}
		case err != nil || token() != want:
			t.Errorf("%q: got %v, want %s", file, err, want)
		}
	}
	f("a#1\n", "a#1", "")
	f("\ufeff#a\r\n", "#a", "")
	f("\xff\xfea\x00#\x001\x00\r\x00\n\x00", "a#1", "")
	f("a#1 # of ann\n# since May\n", "a#1", "")
	f("'a'", "'a'", "")
	f("a\x00b\x00", "", "not in UTF-8")
	f("a b", "", "has spaces")
	f("\ufeff", "", "the token is empty")
}
