//go:build e2e && linux

package damage

import (
	"os"
	"strings"

	"github.com/stead-io/stead/tests/cluster"
)

const (
	exitForOperator = 78 // RestartPreventExitStatus of the units
	failuresMax     = 3  // systemd would go on, but an operator has to act
)

// unit supervises a process, as the units in docs/systemd do.
type unit struct {
	*cluster.Process
	logPath string // "" if the process's Output has all

	isStopped bool // by the test
	hasFailed bool // it stays down
	failures  int
	lastWords string // what it has written before it ended by itself
	read      int    // the length of the log at the last start
}

func supervised(p *cluster.Process, logPath string) *unit {
	p.Supervised, p.MayDiffer = true, true
	return &unit{Process: p, logPath: logPath}
}

// supervise restarts the process if it has ended.
func (u *unit) supervise() {
	code, hasEnded := u.Exited()
	if !hasEnded || u.isStopped || u.hasFailed {
		return
	}
	u.noteEnd(code)
	if !u.hasFailed {
		u.start()
	}
}

func (u *unit) noteEnd(code int) {
	u.failures++
	u.hasFailed = code == exitForOperator || u.failures >= failuresMax
	log := u.log()
	u.lastWords += complaints(log[min(u.read, len(log)):])
}

func (u *unit) start() {
	u.isStopped = false
	if _, hasEnded := u.Exited(); hasEnded && !u.hasFailed {
		u.read = len(u.log())
		u.Start()
	}
}

func (u *unit) stop() {
	if u.isStopped || u.hasFailed {
		return
	}
	u.isStopped = true
	u.StopOrKill()
	if code, _ := u.Exited(); code > 0 {
		u.noteEnd(code)
	}
}

func (u *unit) kill() {
	u.isStopped = true
	u.Kill()
}

func (u *unit) log() string {
	if u.logPath == "" {
		return u.Output()
	}
	content, _ := os.ReadFile(u.logPath) // the process may not have made it yet
	return string(content)
}

// complaints returns the lines of a log that are above the level info, and those without a level.
func complaints(log string) string {
	var kept strings.Builder
	for line := range strings.Lines(log) {
		if !strings.Contains(line, " level=INFO ") {
			kept.WriteString(line)
		}
	}
	return kept.String()
}
