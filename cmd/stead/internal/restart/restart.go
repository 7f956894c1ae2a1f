// Package restart replaces a process with a new one, which may run another binary and takes over the sockets. If the new process
// does not report within a time limit that it is ready, it is killed and the old one continues.
package restart

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// Timeout is the time limit for a new process to become ready.
const Timeout = 20 * time.Second

// mark is the environment variable that has the Handoff as JSON. Old and new binaries share it, so it must not change.
const mark = "_STEAD_WILL"

// File descriptors that the new process inherits.
const (
	fdClients = 3 + iota
	fdAdmin
	fdResult // a pipe to the old process
	fdHTTPS  // only with Handoff.HTTPSListen
	fdTCP    // only with Handoff.TCPListen
)

// ready is the result of a process that is ready. Any other result is an error message.
const ready = "ready"

// resultMax is the maximum length of a result in bytes.
const resultMax = 4 << 10

// Handoff is what the old process passes to the new one.
type Handoff struct {
	PID         int    `json:"pid"`
	ID          string `json:"id"`
	Listen      string `json:"listen"` // as configured, not as resolved
	AdminListen string `json:"admin_listen"`
	HTTPSListen string `json:"https_listen,omitempty"`
	TCPListen   string `json:"tcp_listen,omitempty"`

	Clients, Admin, HTTPS, TCP *os.File `json:"-"`
}

// Executable returns the path from which this process was started. The binary there may be a newer one now.
func Executable() (string, error) {
	if path, err := exec.LookPath(os.Args[0]); err == nil {
		return path, nil
	}
	return os.Executable()
}

// Start starts a program with this process's arguments and waits until it is ready. If that fails, it kills the new process and
// returns why. The caller has to close the files in handoff.
func Start(ctx context.Context, program string, handoff Handoff) (pid int, err error) {
	content, err := json.Marshal(handoff)
	if err != nil {
		return 0, err
	}
	result, theirs, err := os.Pipe()
	if err != nil {
		return 0, err
	}
	defer func() { _ = result.Close() }()
	command := exec.Command(program, os.Args[1:]...)
	command.Args[0] = os.Args[0]
	command.Env = append(os.Environ(), mark+"="+string(content))
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	command.ExtraFiles = []*os.File{handoff.Clients, handoff.Admin, theirs, handoff.HTTPS, handoff.TCP} // from fdClients on
	err = command.Start()
	_ = theirs.Close()
	if err != nil {
		return 0, err
	}
	if err := awaitReady(ctx, result); err != nil {
		_ = command.Process.Kill()
		_ = command.Wait()
		return 0, fmt.Errorf("%s (pid %d): %w", program, command.Process.Pid, err)
	}
	pid = command.Process.Pid
	return pid, command.Process.Release()
}

// awaitReady reads the result of a new process.
func awaitReady(ctx context.Context, from *os.File) error {
	_ = from.SetReadDeadline(time.Now().Add(Timeout))
	defer context.AfterFunc(ctx, func() { _ = from.SetReadDeadline(time.Unix(1, 0)) })()
	raw, err := io.ReadAll(io.LimitReader(from, resultMax))
	switch result := strings.TrimSpace(string(raw)); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("it was not ready within %v", Timeout)
	case err != nil:
		return err
	case result == "":
		return errors.New("it ended before it was ready; see its output on stderr")
	case result != ready:
		return errors.New(result)
	}
	return nil
}

// Child is the new process's side of a restart.
type Child struct {
	Handoff
	result *os.File
}

// FromParent returns the Child if this process replaces another one, otherwise nil.
func FromParent() (*Child, error) {
	content, found := os.LookupEnv(mark)
	if !found {
		return nil, nil
	}
	if err := os.Unsetenv(mark); err != nil { // child processes must not inherit it
		return nil, err
	}
	for fd := fdClients; fd <= fdResult; fd++ {
		syscall.CloseOnExec(fd)
	}
	c := &Child{result: os.NewFile(fdResult, "result")}
	if err := json.Unmarshal([]byte(content), &c.Handoff); err != nil {
		return nil, fmt.Errorf("cannot read the handoff of the previous process: %w", err)
	}
	c.Clients, c.Admin = os.NewFile(fdClients, "clients"), os.NewFile(fdAdmin, "admin")
	if c.HTTPSListen != "" {
		syscall.CloseOnExec(fdHTTPS)
		c.HTTPS = os.NewFile(fdHTTPS, "https")
	}
	if c.TCPListen != "" {
		syscall.CloseOnExec(fdTCP)
		c.TCP = os.NewFile(fdTCP, "tcp")
	}
	return c, nil
}

// Ready reports to the old process that this one is ready. The old one then stops.
func (c *Child) Ready() error { return c.report(ready) }

// Failed reports to the old process why this one cannot replace it.
func (c *Child) Failed(why error) { _ = c.report(why.Error()) }

func (c *Child) report(result string) error {
	_, err := io.WriteString(c.result, result)
	if err = errors.Join(err, c.result.Close()); err != nil {
		return fmt.Errorf("cannot report to the previous process: %w", err)
	}
	return nil
}
