package wait

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// ForStop returns when a process that has got SIGSTOP runs no more, on Linux. The signal reaches one thread, and the others go on until
// that one gets a CPU.
func ForStop(t testing.TB, pid int) {
	t.Helper()
	For(t, fmt.Sprintf("the process %d to stop", pid), func() bool { return HasStopped(pid) })
}

// HasStopped reports whether all threads of a process have stopped, on Linux.
func HasStopped(pid int) bool {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil || len(threads) == 0 {
		return false
	}
	for _, thread := range threads {
		content, err := os.ReadFile(thread)
		if err != nil {
			continue // it has exited
		}
		_, state, found := bytes.Cut(content, []byte(") "))
		if found && state[0] != 'T' {
			return false
		}
	}
	return true
}
