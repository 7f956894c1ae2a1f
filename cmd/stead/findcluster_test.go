package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

func TestFindCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(connection.ClusterVariable, "")
	dev := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer dev.Close()
	local := dev.Listener.Addr().String()
	f := func(line, want string) {
		t.Helper()
		command, flags := commandOf(t, "stead "+line)
		var said strings.Builder
		command.SetErr(&said)
		o := &connection.Flags{Control: []string{local}}
		if got := fmt.Sprintln(command.ParseFlags(flags), o.FindCluster(command), o.Control, &said); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", line, got, want)
		}
	}
	const fromFile = "<nil> [127.0.0.9:7400] using the cluster of "
	f("keys create", "<nil> ["+local)
	if err := os.WriteFile(spec.FileName, []byte("[machines]\nm1 = 'root@127.0.0.9'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f("keys create", "two clusters: stead dev at "+local+", and the cluster of ")
	f("keys create --control "+local, "<nil> ["+local)
	for _, line := range connection.ReadingCommands {
		if _, rest := commandOf(t, "stead "+line); len(rest) > 0 {
			t.Errorf("%s is no command", line)
		}
		f(line, fromFile)
	}
	t.Setenv(connection.ClusterVariable, spec.FileName)
	f("keys create", fromFile)
	t.Setenv(connection.ClusterVariable, "elsewhere")
	f("keys", "no such file")
	t.Setenv(connection.ClusterVariable, "")
	dev.Config.Handler = http.NotFoundHandler()
	f("keys create", fromFile)
}
