package process

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// exitingFlag is PF_EXITING, among the flags of a process.
const exitingFlag = 0x4

// sysProcAttr puts the command in its own process group. It has the kernel kill the command if the sidecar is killed: otherwise the
// command would keep its port, and the next sidecar could not start it again.
func sysProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// status is what /proc says about a process.
type status struct {
	isZombie bool
	isPaused bool
	flags    uint64
	parent   int
	threads  int
}

// readProc returns a file of a process. This package does not use prometheus/procfs, which knows neither the sets of signals nor Pss_Anon,
// and reads all of /proc/net/tcp. For stat and status, which are read for every program, it allocates 3 and 8 times as often.
func readProc(pid int, name string) []byte {
	text, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/" + name) // fails if the process has ended
	return text
}

func statusOf(pid int) (s status, exists bool) {
	text := readProc(pid, "stat")
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])) // after the program's name, which may contain anything
	if len(fields) < 18 {
		return s, false
	}
	s.isZombie = fields[0] == "Z"
	s.isPaused = fields[0] == "T"
	s.parent, _ = strconv.Atoi(fields[1])
	s.flags, _ = strconv.ParseUint(fields[6], 10, 64)
	s.threads, _ = strconv.Atoi(fields[17])
	return s, true
}

func namesIn(dir string) ([]string, error) {
	file, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return file.Readdirnames(0)
}

func allPIDs() (pids []int) {
	names, _ := namesIn("/proc") // without it, no process is known
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// List returns the processes that have not ended. Zombies do not count: in a container, no process may collect them.
func (g group) List() []int {
	return slices.DeleteFunc(allPIDs(), func(pid int) bool {
		if id, err := syscall.Getpgid(pid); err != nil || id != int(g) {
			return true
		}
		s, exists := statusOf(pid)
		return !exists || s.isZombie
	})
}

// IsEnding reports whether the process has ended or is about to. Its files are closed a moment before Ended says so.
func (p *Process) IsEnding() bool {
	s, exists := statusOf(p.pid)
	return !exists || s.isZombie || s.flags&exitingFlag != 0 || p.HasEnded()
}

// heeds reports whether the process runs, and would not ignore a signal. A shell around a server ignores SIGWINCH, and bash also SIGQUIT.
func (p *Process) heeds(signal syscall.Signal) bool {
	text := readProc(p.pid, "status")
	isIgnored := hasSignal(text, "SigIgn", signal) || signal == syscall.SIGWINCH && !hasSignal(text, "SigCgt", signal)
	return len(text) > 0 && !p.HasEnded() && !isIgnored
}

// hasSignal reports whether a signal is in a set of a process's file status.
func hasSignal(status []byte, field string, signal syscall.Signal) bool {
	set, _ := strconv.ParseUint(append(fieldOf(status, field), "0")[0], 16, 64)
	return set&(1<<(signal-1)) != 0
}

// Listens reports whether the socket that listens on a TCP port is open in a member. It is also true if /proc does not say.
func (p *Process) Listens(port int) bool {
	sockets := listenersIn("/proc/net/tcp", port)
	if len(sockets) == 0 {
		sockets = listenersIn("/proc/net/tcp6", port)
	}
	hasOne := func(pid int) bool {
		dir := "/proc/" + strconv.Itoa(pid) + "/fd/"
		names, err := namesIn(dir)
		return errors.Is(err, fs.ErrPermission) || slices.ContainsFunc(names, func(name string) bool {
			target, err := os.Readlink(dir + name)
			return errors.Is(err, fs.ErrPermission) || slices.Contains(sockets, target)
		})
	}
	return len(sockets) == 0 || hasOne(p.pid) || slices.ContainsFunc(p.members.List(), hasOne)
}

// listenersIn returns the sockets in a table that listen on a port. They come first, and reading the others takes long.
func listenersIn(table string, port int) (sockets []string) {
	const listening, lineMax = "0A", 256
	file, err := os.Open(table)
	if err != nil {
		return nil
	}
	defer file.Close()
	lines, suffix := bufio.NewScanner(file), fmt.Sprintf(":%04X", port)
	lines.Buffer(make([]byte, lineMax), 4*lineMax) // the kernel looks for as many lines as are asked for
	for lines.Scan(); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if len(fields) < 10 || fields[3] != listening {
			break
		}
		if strings.HasSuffix(fields[1], suffix) {
			sockets = append(sockets, "socket:["+fields[9]+"]")
		}
	}
	return sockets
}

// DialSocket connects to a Unix socket of a program, which must not be a symbolic link: that could lead to one out of the program's reach.
func DialSocket(ctx context.Context, path string) (net.Conn, error) {
	descriptor, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "unix", Addr: &net.UnixAddr{Name: path}, Err: err}
	}
	defer unix.Close(descriptor)
	return new(net.Dialer).DialContext(ctx, "unix", "/proc/self/fd/"+strconv.Itoa(descriptor))
}

// killMarked kills the processes whose variable markVariable begins with prefix, and returns how many there were when they have ended.
func killMarked(prefix string) (count int) {
	wanted := []byte("\x00" + markVariable + "=" + prefix)
	for deadline := time.Now().Add(killDelay); ; time.Sleep(groupInterval) {
		found := 0
		for _, pid := range allPIDs() {
			if pid != os.Getpid() && bytes.Contains(append([]byte{0}, readProc(pid, "environ")...), wanted) {
				found++
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
		if count = max(count, found); found == 0 || time.Now().After(deadline) {
			return count
		}
	}
}
