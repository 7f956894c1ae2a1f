package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

// TestURLsAreNoPaths gives a URL to every flag whose name or help text says that it takes a path, and to the arguments that do.
func TestURLsAreNoPaths(t *testing.T) {
	t.Chdir(t.TempDir())
	f := func(args ...string) {
		t.Helper()
		var out strings.Builder
		if code := run(args, &out, &out); code != exit.CodeUsage || !strings.Contains(out.String(), "not a URL") || strings.Contains(out.String(), "secret") {
			t.Errorf("%q: exit code %d\n%s", args, code, &out)
		}
	}
	const url = "s3://ann:secret@bucket/{key}"
	named := regexp.MustCompile(`(^|-)(dir|file|cert|ca|sqlite|config)$|tls-key$`)
	var visit func(*cobra.Command)
	visit = func(command *cobra.Command) {
		command.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			if named.MatchString(flag.Name) && cli.RefuseURLIn(flag, url) == nil {
				t.Errorf("%s --%s takes a URL; its help text must name one of %q", command.CommandPath(), flag.Name, cli.PathValues)
			}
		})
		for _, below := range command.Commands() {
			visit(below)
		}
	}
	root, _ := rootCommand()
	visit(root)
	for _, command := range []string{
		"backup --out", "restore", "restore . --new-cluster --snapshot", "import --sqlite", "export --sqlite", "pki init --dir",
		"snapshot save", "snapshot inspect", "snapshot restore", "ring locate --file",
	} {
		f(append(strings.Fields(command), url)...)
	}
	t.Setenv("STEAD_OUT", url)
	f("backup")
	if left, _ := os.ReadDir("."); len(left) > 0 {
		t.Errorf("%s was created", left[0].Name())
	}
}
