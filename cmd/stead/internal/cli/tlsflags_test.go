package cli

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/pki"
)

func TestNodeFindsCertificateOfItsService(t *testing.T) {
	flags := TLSFlags{Dir: t.TempDir()}
	if err := pki.Init(flags.Dir, "test", 1, time.Now()); err != nil {
		t.Fatal(err)
	}
	for _, service := range []string{"", "notes"} {
		if _, err := pki.Issue(flags.Dir, flags.Dir, pki.Request{Role: transport.RoleNode, Name: "n1", Service: service, Days: 1}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	f := func(service, want string) {
		t.Helper()
		loaded, err := flags.LoadFor(transport.Identity{Role: transport.RoleNode, Name: "n1", Service: service}, t.TempDir(), slog.New(slog.DiscardHandler))
		if err != nil || loaded.Identity().Service != want {
			t.Errorf("a node of %q lacks the certificate of %q: %v", service, want, err)
		}
	}
	f("", "")
	f("notes", "notes")
	f("default", "")
}
