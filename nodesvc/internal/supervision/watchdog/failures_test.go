package watchdog

import (
	"os/exec"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

func TestFailureOf(t *testing.T) {
	f := func(script string, want api.ServiceFailure) {
		t.Helper()
		ended, err := process.Start(exec.Command("sh", "-c", script))
		if err != nil {
			t.Fatal(err)
		}
		<-ended.Ended()
		if got, byItself := failureOf(ended.Exit()); byItself != (want != "") || got != want {
			t.Errorf("%s: got %q, %v, want %q", script, got, byItself, want)
		}
	}
	f("exit 1", api.ServiceCrashed)
	f("ulimit -c 0; kill -SEGV $$", api.ServiceCrashed)
	f("kill -KILL $$", api.ServiceKilled)
	f("exit 137", api.ServiceKilled)
	f("exit 0", api.ServiceUnclear)
	f("kill -TERM $$", "")
	f("exit 143", "")
}
