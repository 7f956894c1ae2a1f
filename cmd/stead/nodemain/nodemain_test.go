package nodemain

import (
	"errors"
	"flag"
	"log"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stead-io/stead/nodesvc"
)

// flagVariable makes the test binary a service that defines a flag of that name.
const flagVariable = "TEST_OWN_FLAG"

func TestMain(m *testing.M) {
	name := os.Getenv(flagVariable)
	if name == "" {
		os.Exit(m.Run())
	}
	motto := flag.String(name, "none", "what the service says")
	open := func(config *nodesvc.Config) (nodesvc.Service, error) {
		log.Printf("%s says %s", config.ID, *motto)
		return nil, errors.New("enough")
	}
	Run(open, func(*nodesvc.Node, nodesvc.Service) http.Handler { return nil })
}

// TestOwnFlagsAndLog: a program's flags are parsed with those of the node, and its log has the node's format.
func TestOwnFlagsAndLog(t *testing.T) {
	f := func(variables, args string, wantCode int, want string) {
		t.Helper()
		command := exec.Command(os.Args[0], strings.Fields("--id n1 --store memory --listen 127.0.0.1:0 "+args)...)
		command.Env = append(os.Environ(), strings.Fields(flagVariable+"="+variables)...)
		output, _ := command.CombinedOutput()
		if code := command.ProcessState.ExitCode(); code != wantCode || !strings.Contains(string(output), want) {
			t.Errorf("%s %s ends with %d, want %d and %q:\n%s", variables, args, code, wantCode, want, output)
		}
	}
	f("motto", "", 1, "cannot open the service: enough")
	f("motto", "--motto hello", 1, `level=INFO msg="n1 says hello"`)
	f("motto STEAD_MOTTO=hi STEAD_LOG_FORMAT=json", "", 1, `"level":"INFO","msg":"n1 says hi"`)
	f("motto", "--help", 0, "what the service says")
	f("motto", "--data-dir s3://bucket", 2, "not a URL")
	f("zone", "", 1, "defines the flag --zone")
	f("v", "-v hello", 1, "n1 says hello")
}
