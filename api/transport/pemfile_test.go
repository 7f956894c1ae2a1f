package transport_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
)

// TestPEMFilesOfEditors: certificates and keys are the same however an editor saves their files.
func TestPEMFilesOfEditors(t *testing.T) {
	files := authority.New(t).Files(transport.RoleNode, "n1")
	f := func(save func(string) string, problem string) {
		t.Helper()
		saved := files
		for _, path := range []*string{&saved.CA, &saved.Cert, &saved.Key} {
			content, err := os.ReadFile(*path)
			if err != nil {
				t.Fatal(err)
			}
			*path = filepath.Join(t.TempDir(), filepath.Base(*path))
			if err := os.WriteFile(*path, []byte(save(string(content))), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		_, internal := transport.LoadTLS(saved, silent)
		_, public := transport.LoadCertificate(saved.Cert, saved.Key, silent)
		for _, err := range []error{internal, public} {
			if (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) {
				t.Errorf("got %v, want %q", err, problem)
			}
		}
	}
	f(func(text string) string { return "\ufeff" + text }, "")
	f(func(text string) string { return strings.ReplaceAll(text, "\n", "\r") }, "")
	f(func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") }, "")
	f(func(text string) string {
		encoded, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		return encoded
	}, "must be a PEM file in UTF-8")
}
