//go:build unix && !linux

package process

import (
	"context"
	"errors"
	"net"
	"os/exec"
	"syscall"
	"time"
)

var errLinux = errors.New("a program for each key needs Linux")

// sysProcAttr puts the command in its own process group.
func sysProcAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// List returns the first process, which stands for all.
func (g group) List() []int { return []int{int(g)} }

func checkReaper() error { return errLinux }

func startTree(*exec.Cmd, Isolation, string) (*Process, error) { return nil, errLinux }

// IsEnding reports whether the process has ended.
func (p *Process) IsEnding() bool { return p.HasEnded() }

func (*Process) heeds(syscall.Signal) bool { return false }

func (*Process) terminateFirst(context.Context, time.Duration) bool { return false }

func (*Process) pauseMembers(syscall.Signal) {}

// Zombies returns 0.
func (*Process) Zombies() int { return 0 }

// Listens returns true.
func (*Process) Listens(int) bool { return true }

// Usage returns nothing.
func (*Process) Usage(uint64) Usage { return Usage{} }

// Executables returns none.
func (*Process) Executables() []string { return nil }

// Names returns none.
func (*Process) Names() []string { return nil }

// MayMap returns true.
func (*Process) MayMap(uint64, string) bool { return true }

// MayWriteMapped returns true.
func (*Process) MayWriteMapped(uint64, string) bool { return true }

// DialSocket returns an error.
func DialSocket(context.Context, string) (net.Conn, error) { return nil, errLinux }

// CPUTime returns 0.
func (*Process) CPUTime() time.Duration { return 0 }

// IsWorking returns true.
func (*Process) IsWorking() bool { return true }

func killMarked(string) int { return 0 }

// CheckConfinement returns an error.
func CheckConfinement() error { return errLinux }

// CheckFileConfinement returns an error.
func CheckFileConfinement() error { return errLinux }

// ConfinesSockets returns false.
func ConfinesSockets() bool { return false }

// CheckOtherUser returns an error.
func CheckOtherUser(Isolation) error { return errLinux }

// CheckSandbox returns an error.
func (*Family) CheckSandbox(Isolation) error { return errLinux }

// CheckRoot returns an error.
func (*Family) CheckRoot(Isolation, bool) error { return errLinux }

// StartGuest returns an error.
func (*Process) StartGuest(context.Context, *exec.Cmd) (*Guest, error) { return nil, errLinux }

// PickedPorts returns an error.
func PickedPorts() (first, last int, err error) { return 0, 0, errLinux }

// DeletedBytes returns 0: only Linux says which files a process has open.
func (*Process) DeletedBytes(string) int64 { return 0 }

// OpenFlags knows none, for the same reason.
func (*Process) OpenFlags(uint64) (flags int, isKnown bool) { return 0, false }

// HasMember returns false: only Linux runs images.
func (*Process) HasMember(int) bool { return false }
