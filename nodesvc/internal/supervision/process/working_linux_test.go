package process

import (
	"os/exec"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

func TestIsWorking(t *testing.T) {
	f := func(script string, want bool) {
		t.Helper()
		p, err := Start(exec.Command("sh", "-c", script))
		if err != nil {
			t.Fatal(err)
		}
		defer p.Kill()
		wait.For(t, script, func() bool { return len(p.members.List()) == 2 && p.IsWorking() == want })
	}
	f("sleep 600 & wait", false)
	f("while :; do :; done & wait", true)
}
