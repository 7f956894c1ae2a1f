package dev

import (
	"syscall"

	"github.com/prometheus/procfs"
)

// sysProcAttr puts a process into its own process group, so that Ctrl-C reaches only this process, which then stops the others in
// order. The kernel kills the process when the thread that started it ends, so none is left if this process is killed.
func sysProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// childOf returns the id of a process that another one has started, or 0.
func childOf(parent int) int {
	processes, _ := procfs.AllProcs() // without /proc, no process is known
	for _, process := range processes {
		if stat, err := process.Stat(); err == nil && stat.PPID == parent { // it fails if the process has ended
			return process.PID
		}
	}
	return 0
}
