package cli

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestReadToken: the token is the same however an editor saves its file.
func TestReadToken(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	f := func(file, want, problem string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		token, err := ReadToken(path, slog.New(slog.DiscardHandler))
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
