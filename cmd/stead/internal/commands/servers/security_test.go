package servers

import (
	"log/slog"
	"testing"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
)

// TestInsecureBeforeDirectory: a process with --insecure needs no files in --tls-dir, which its machine's settings may have.
func TestInsecureBeforeDirectory(t *testing.T) {
	f := serverFlags{insecure: true, tls: cli.TLSFlags{Dir: "nowhere"}}
	node := transport.Identity{Role: transport.RoleNode, Name: "n1"}
	if security, err := f.security(slog.New(slog.DiscardHandler), node, ""); err != nil || security.TLS != nil || !security.Insecure {
		t.Errorf("got %v, %v", security, err)
	}
	f.insecure = false
	if _, err := f.security(slog.New(slog.DiscardHandler), node, ""); err == nil {
		t.Error("a process without its certificate starts")
	}
}
