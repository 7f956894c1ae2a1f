//go:build unix && !linux

package sidecar

import "syscall"

// sysProcAttr puts the command in its own process group.
func sysProcAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// groupRuns reports whether a process group has a process.
func groupRuns(group int) bool { return syscall.Kill(-group, 0) == nil }
