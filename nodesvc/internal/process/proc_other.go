//go:build unix && !linux

package process

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

var errLinux = errors.New("a program for each key needs Linux")

// sysProcAttr puts the command in its own process group.
func sysProcAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// list returns the first process, which stands for all.
func (g group) list() []int { return []int{int(g)} }

func checkReaper() error { return errLinux }

func startTree(*exec.Cmd, string) (*Process, error) { return nil, errLinux }

// IsEnding reports whether the process has ended.
func (p *Process) IsEnding() bool { return p.HasEnded() }

// Listens returns true.
func (*Process) Listens(int) bool { return true }

// Memory returns 0.
func (*Process) Memory() uint64 { return 0 }

func killMarked(string) int { return 0 }

// CheckConfinement returns an error.
func CheckConfinement() error { return errLinux }

func (Confinement) apply(*exec.Cmd) (*os.File, error) { return nil, errLinux }

func execConfined([]string) error { return errLinux }
