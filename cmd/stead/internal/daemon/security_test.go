package daemon

import (
	"log/slog"
	"testing"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
)

// TestInsecureBeforeDirectory: a process with --insecure needs no files in --tls-dir, which its machine's settings may have.
func TestInsecureBeforeDirectory(t *testing.T) {
	f := Flags{Insecure: true, TLS: cli.TLSFlags{Dir: "nowhere"}}
	node := transport.Identity{Role: transport.RoleNode, Name: "n1"}
	if security, err := f.Security(slog.New(slog.DiscardHandler), node, ""); err != nil || security.TLS != nil || !security.Insecure {
		t.Errorf("got %v, %v", security, err)
	}
	f.Insecure = false
	if _, err := f.Security(slog.New(slog.DiscardHandler), node, ""); err == nil {
		t.Error("a process without its certificate starts")
	}
}
