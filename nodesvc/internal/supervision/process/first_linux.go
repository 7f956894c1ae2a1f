package process

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The kernel drops a signal for process 1 that would end any other process. So the sidecar finds out whether the signal has an effect.

const (
	// The time between two looks at a program that stops begins at lookFirst, and doubles up to lookMax.
	lookFirst = time.Millisecond
	lookMax   = 20 * time.Millisecond
	// runningWait is how long to wait for process 1 to enter a system call, which may be one that waits for signals.
	runningWait = 100 * time.Millisecond
	// scriptWait is how long process 1 may keep working after the end of the others. A script then runs its last lines.
	scriptWait = time.Second
)

// raisingRuntime matches the runtimes that have a handler also if the script has none. That handler only removes itself, and raises the
// signal again. For a script's handler, PHP keeps its own, and Node.js writes to a pipe.
var raisingRuntime = regexp.MustCompile(`^(node|php[\d.]*)$`)

// reception is what process 1 does with a signal.
type reception int

const (
	dropped reception = iota
	ignored
	blocked // it may wait for the signal later, or only be in the middle of a fork
	awaited // it sleeps in sigwait, as tini does, or has a signalfd for it, as s6 does
	caught
)

// terminateFirst is Terminate for process 1. If that has no use for its signal, the others get SIGTERM, and it is killed after their end.
func (p *Process) terminateFirst(ctx context.Context, grace time.Duration) (haveEnded bool) {
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	isTaken := p.offerSignal(ctx, p.stopSignal)
	if !isTaken && p.stopSignal != syscall.SIGTERM {
		isTaken = p.offerSignal(ctx, syscall.SIGTERM)
	}
	if isTaken {
		return p.AwaitAll(ctx)
	}
	wantsItsTime := p.receptionOf(ctx, syscall.SIGTERM) == ignored
	hadOthers := p.terminateOthers(ctx)
	if wantsItsTime {
		return p.AwaitAll(ctx)
	}
	if hadOthers {
		script, cancel := context.WithTimeout(ctx, scriptWait)
		defer cancel()
		p.lookUntil(script, p.isFirstIdleAlone)
	}
	if ctx.Err() == nil {
		p.signalFirst(syscall.SIGKILL)
	}
	return p.AwaitAll(ctx)
}

// terminateOthers gives the others SIGTERM, and waits for their end. Process 1 is paused meanwhile: a script may end with its quickest
// child, and the kernel would then kill a server in the middle of saving.
func (p *Process) terminateOthers(ctx context.Context) (hadOthers bool) {
	p.pauseFirst()
	defer p.resumeFirst()
	others := p.others()
	for _, pid := range others {
		_ = syscall.Kill(pid, syscall.SIGTERM) // it may just have ended
	}
	for _, pid := range others {
		for !endsWithin(pid, lookMax) && ctx.Err() == nil {
			p.resumeMissed()
		}
	}
	return len(others) > 0
}

// endsWithin waits for the end of a process that is no child of this one. The kernel says when that is; looks would delay each sleep.
func endsWithin(pid int, limit time.Duration) bool {
	descriptor, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	if err != nil { // it is gone, or the sidecar has no descriptor left
		if isAlive(pid) {
			time.Sleep(limit)
		}
		return !isAlive(pid)
	}
	file := os.NewFile(uintptr(descriptor), "process")
	defer file.Close()
	_ = file.SetReadDeadline(time.Now().Add(limit)) // the runtime can poll such a file
	events, _ := file.SyscallConn()                 // the file is open
	return events.Read(func(uintptr) bool { return !isAlive(pid) }) == nil
}

// isFirstIdleAlone counts the others twice, because process 1 may start one and wait for it between two looks.
func (p *Process) isFirstIdleAlone() bool {
	return len(p.others()) == 0 && p.isFirstIdle() && len(p.others()) == 0
}

// offerSignal sends process 1 a signal. It returns false if the signal has had no effect.
func (p *Process) offerSignal(ctx context.Context, signal syscall.Signal) (isTaken bool) {
	before, writes := p.receptionOf(ctx, signal), p.writeCalls()
	p.signalFirst(signal)
	isDropped := func() bool { return p.receptionOf(ctx, signal) == dropped }
	switch {
	case before == blocked:
		return !p.lookUntil(ctx, isDropped)
	case before == caught && raisingRuntime.MatchString(executableOf(p.pid)):
		return !p.lookUntil(ctx, isDropped) || writes == "" || p.writeCalls() != writes
	default:
		return before == caught || before == awaited
	}
}

func (p *Process) signalFirst(signal syscall.Signal) {
	if p.pid != 0 && !p.HasEnded() {
		_ = syscall.Kill(p.pid, signal) // it may just have ended
	}
}

// receptionOf also looks at the system call of process 1, because sigwait unblocks its signals until the process runs again.
func (p *Process) receptionOf(ctx context.Context, signal syscall.Signal) (r reception) {
	ctx, cancel := context.WithTimeout(ctx, runningWait)
	defer cancel()
	p.lookUntil(ctx, func() bool {
		r = p.maskedReception(signal)
		if r != dropped {
			return true
		}
		call, _, _ := strings.Cut(strings.TrimSpace(string(readProc(p.pid, "syscall"))), " ")
		if call == strconv.Itoa(unix.SYS_RT_SIGTIMEDWAIT) {
			r = awaited
			return true
		}
		r = p.maskedReception(signal) // it may have left sigwait meanwhile
		return r != dropped || call != "running"
	})
	return r
}

func (p *Process) maskedReception(signal syscall.Signal) reception {
	switch text := readProc(p.pid, "status"); {
	case hasSignal(text, "SigCgt", signal):
		return caught
	case hasSignal(text, "SigBlk", signal) && p.hasSignalDescriptor(signal):
		return awaited
	case hasSignal(text, "SigBlk", signal):
		return blocked
	case hasSignal(text, "SigIgn", signal):
		return ignored
	default:
		return dropped
	}
}

// hasSignalDescriptor reports whether process 1 has a signalfd for a signal.
func (p *Process) hasSignalDescriptor(signal syscall.Signal) bool {
	descriptors, _ := namesIn("/proc/" + strconv.Itoa(p.pid) + "/fdinfo") // fails if the process has ended
	return slices.ContainsFunc(descriptors, func(name string) bool { return hasSignal(readProc(p.pid, "fdinfo/"+name), "sigmask", signal) })
}

// writeCalls returns how often the first thread of the process has written, or "" if the kernel does not count that.
func (p *Process) writeCalls() string {
	return strings.Join(fieldOf(readProc(p.pid, "task/"+strconv.Itoa(p.pid)+"/io"), "syscw"), "")
}

// lookUntil reports whether a condition has become true before the end of the process, and of ctx.
func (p *Process) lookUntil(ctx context.Context, condition func() bool) bool {
	for delay := lookFirst; !condition(); delay = min(2*delay, lookMax) {
		select {
		case <-time.After(delay):
		case <-p.ended:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// others returns the members that run, except the command itself.
func (p *Process) others() []int {
	return slices.DeleteFunc(p.members.List(), func(pid int) bool { return pid == p.pid || !isAlive(pid) })
}

// isAlive is also true for a process whose first thread has ended before its others.
func isAlive(pid int) bool {
	s, exists := statusOf(pid)
	return exists && (!s.isZombie || s.threads > 1)
}

// Zombies returns how many members have ended, and wait for process 1 to collect them. It is 0 unless the command is process 1.
func (p *Process) Zombies() (count int) {
	if !p.isFirst {
		return 0
	}
	for _, pid := range p.members.List() {
		if s, _ := statusOf(pid); s.isZombie && s.parent == p.pid {
			count++
		}
	}
	return count
}
