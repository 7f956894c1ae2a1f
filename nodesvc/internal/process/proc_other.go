//go:build unix && !linux

package process

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

var errLinux = errors.New("only Linux can confine a program")

// sysProcAttr puts the command in its own process group.
func sysProcAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// groupRuns reports whether a process group has a process.
func groupRuns(group int) bool { return syscall.Kill(-group, 0) == nil }

// IsEnding reports whether the process has ended.
func (p *Process) IsEnding() bool { return p.HasEnded() }

// Listens returns true.
func (*Process) Listens(int) bool { return true }

// MemoryOf adds nothing.
func MemoryOf(map[int]uint64) {}

func killMarked(string) int { return 0 }

// CheckConfinement returns an error.
func CheckConfinement() error { return errLinux }

func (Confinement) apply(*exec.Cmd) (*os.File, error) { return nil, errLinux }

func execConfined([]string) error { return errLinux }
