//go:build e2e && linux

package ordinary

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// meter runs its argument as a script, and outlives SIGTERM. Then it saves its own counters, which include those of its ended children.
const meter = `
	trap : TERM
	sh -c "$0"
	status=$?
	cat /proc/$$/io >$TMPDIR/io
	cat /proc/$$/stat >$TMPDIR/stat
	exit $status`

// alone is a host without Stead. Like a sidecar, it starts the program when a request needs it.
type alone struct {
	t               *testing.T
	health          string
	shared          string
	data, temporary string
	listen          string
	process         *cluster.Process
	log             *logFile
	isServing       bool
	cost            cost // of the scripts that have ended
}

func newAlone(t *testing.T, p program, shared string) *alone {
	dir := t.TempDir()
	a := &alone{
		t:         t,
		health:    p.health,
		shared:    shared,
		data:      filepath.Join(dir, "data"),
		temporary: filepath.Join(dir, "tmp"),
		listen:    cluster.FreeAddress(t),
	}
	a.process = cluster.RunUnprivileged(t, a.data, "alone", "env", "true")
	a.process.Ended()
	a.log = keepLog(t, a.process)
	t.Cleanup(func() { a.signal(syscall.SIGKILL) })
	return a
}

func (a *alone) address() string {
	if !a.isServing {
		a.start(". $SHARED/serve")
		a.isServing = true
		wait.For(a.t, "the program to start without Stead", a.isReady)
	}
	return a.listen
}

func (a *alone) isReady() bool {
	if code, hasEnded := a.process.Exited(); hasEnded {
		a.t.Fatalf("the program has ended without Stead, with exit code %d", code)
	}
	if a.health == "" {
		connection, err := net.Dial("tcp", a.listen)
		if err != nil {
			return false
		}
		return connection.Close() == nil
	}
	prober := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: cluster.Timeout}
	response, err := prober.Get("http://" + a.listen + a.health)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func (a *alone) exec(script string) error {
	a.stop()
	a.start(script)
	code := a.awaitEnd()
	if code != 0 {
		return fmt.Errorf("exit code %d of %s", code, script)
	}
	return nil
}

func (a *alone) execProgram(words ...string) error {
	return a.exec(`"` + strings.Join(words, `" "`) + `"`)
}

func (a *alone) output() string { return a.log.all() }

func (a *alone) start(script string) {
	must(a.t, os.RemoveAll(a.temporary))
	must(a.t, os.Mkdir(a.temporary, 0o700))
	cluster.Give(a.t, a.temporary)
	_, port, err := net.SplitHostPort(a.listen)
	must(a.t, err)
	a.process.Start("--ignore-environment",
		"PATH="+os.Getenv("PATH"),
		"HOME="+a.data,
		"DATA="+a.data,
		"TMPDIR="+a.temporary,
		"SHARED="+a.shared,
		"PORT="+port,
		"sh", "-c", meter, script)
}

func (a *alone) stop() {
	if a.isServing {
		a.isServing = false
		a.signal(syscall.SIGTERM)
		a.awaitEnd()
	}
}

// signal signals the script's process group.
func (a *alone) signal(signal syscall.Signal) {
	if _, hasEnded := a.process.Exited(); !hasEnded {
		_ = syscall.Kill(-a.process.PID(), signal) // it may just have ended
	}
}

func (a *alone) awaitEnd() (exitCode int) {
	exitCode = a.process.Ended()
	a.cost = a.cost.plus(costOfChildren(a.t, a.temporary))
	return exitCode
}
