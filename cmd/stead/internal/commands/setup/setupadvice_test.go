package setup

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/setup"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

func TestAdviceNamesTheFile(t *testing.T) {
	s, err := spec.Parse([]byte("[machines]\nm1 = '127.0.0.1'\n[node]\nstart-timeout = '1s'\nsandbox = false\n[services.notes]\n"))
	if err != nil {
		t.Fatal(err)
	}
	command := &cobra.Command{}
	command.Flags().String("health", "", "")
	f := func(message, advice, want string) {
		t.Helper()
		if got := AdviceInSetup(command, message, advice); got != want {
			t.Errorf("%q, %q: got %q, want %q", message, advice, got, want)
		}
	}
	f("", "start the sidecars with --allow-exec", "start the sidecars with --allow-exec")
	connection.RememberSetup(command, &setup.Directory{Spec: s})
	f("", "start the sidecars with --allow-exec", "set allow-exec = true below [node] in stead.toml, and run stead setup apply")
	f("", "start all sidecars with --sandbox; or else", "set sandbox = true in line 5 of stead.toml, and run stead setup apply; or else")
	f("not ready within --start-timeout (1s)", "", "for --start-timeout, set start-timeout in line 4 of stead.toml, and run stead setup apply")
	f("", "give the members --acme-email", "give the members --acme-email; for --acme-email, set acme-email below [control] in stead.toml, and run stead setup apply")
	f("", "stead keys set acme --env A=1", "stead keys set acme --env A=1")
	f("--health is no path", "", "")
	f("an empty --data-dir", "", "")
	f("it has ended; its last lines:\nunknown flag --idle", "", "")

	command.Flags().String("service", "notes", "")
	f("", "start all sidecars with --sandbox", "set sandbox = true below [services.notes] in stead.toml, and run stead setup apply")
	f("needs --acme-email", "", "for --acme-email, set acme-email below [control] in stead.toml, and run stead setup apply")
}
