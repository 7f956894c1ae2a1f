package sidecar

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// sysProcAttr puts the command in its own process group. It has the kernel kill the command if the sidecar is killed: otherwise the
// command would keep its port, and the next sidecar could not start it again.
func sysProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// groupRuns reports whether a process group has a process that has not ended. Zombies do not count: in a container, no process may
// collect them.
func groupRuns(group int) bool {
	if syscall.Kill(-group, 0) != nil {
		return false
	}
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file)                    // fails if the process has ended
		rest := text[bytes.LastIndexByte(text, ')')+1:] // after the program's name, which may contain anything
		var state string
		var parent, id int
		if _, err := fmt.Sscan(string(rest), &state, &parent, &id); err == nil && id == group && state != "Z" {
			return true
		}
	}
	return false
}
