package setup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// loginCommand runs the first line of its input as root. It means the same in all login shells. Its empty line shows that the
// connection works, however long sudo takes.
const loginCommand = `sh -c 'echo; read -r s; s=$(echo $s | base64 -d); [ $(id -u) = 0 ] && exec sh -c "$s"; exec sudo -n sh -c "$s"'`

const (
	closeWait    = 5 * time.Second
	exitSSHFails = 255
)

var (
	errUnreachable = errors.New("ssh has failed")
	errNotRoot     = errors.New("the user must be root, or have sudo without a password")
)

// shell is a script that runs as root on a machine, through one ssh process.
type shell struct {
	ssh      *exec.Cmd
	requests io.WriteCloser
	output   io.ReadCloser
	stderr   bytes.Buffer // valid after close
}

// startShell starts ssh. The script's output shows whether that has worked.
func startShell(m spec.Machine, script string, options ...string) (s *shell, err error) {
	args := sshArguments(m, append(options, "-T", "-o", "RemoteCommand=none")...)
	s = &shell{ssh: exec.Command("ssh", append(args, loginCommand)...)}
	s.ssh.Stderr, s.ssh.WaitDelay = &s.stderr, time.Second // a ControlMaster may keep stderr open
	if s.requests, err = s.ssh.StdinPipe(); err != nil {
		return nil, err
	}
	if s.output, err = s.ssh.StdoutPipe(); err != nil {
		return nil, err
	}
	if err := s.ssh.Start(); err != nil {
		return nil, fmt.Errorf("cannot run ssh: %w", err)
	}
	fmt.Fprintln(s.requests, encode(script))
	return s, nil
}

// respondsWithin drops the first byte of the login's output. If none arrives in time, it kills ssh.
func (s *shell) respondsWithin(ctx context.Context, patience time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	spare := context.AfterFunc(ctx, s.kill)
	_, err := s.output.Read(make([]byte, 1))
	return spare() && err == nil
}

func (s *shell) kill() { _, _, _ = s.ssh.Process.Kill(), s.requests.Close(), s.output.Close() }

// close may be called again.
func (s *shell) close() {
	_ = s.requests.Close()
	defer time.AfterFunc(closeWait, func() { _ = s.ssh.Process.Kill() }).Stop()
	_ = s.ssh.Wait() // failure says what matters
}

// failure says why a shell has ended that was closed.
func (s *shell) failure(ctx context.Context) error {
	switch said := strings.TrimSpace(strings.ReplaceAll(s.stderr.String(), "\r", "")); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case s.ssh.ProcessState.ExitCode() == exitSSHFails:
		return cmp.Or(refusalIn(said), fmt.Errorf("%w: %s", errUnreachable, cmp.Or(said, "the connection has ended")))
	case s.ssh.ProcessState.ExitCode() != plan.ExitAgain && strings.Contains(said, "sudo"):
		return fmt.Errorf("%w: %s", errNotRoot, said)
	default:
		return errors.New(cmp.Or(said, "the shell has ended"))
	}
}

// sshArguments end with the destination.
func sshArguments(m spec.Machine, options ...string) []string {
	user, host, port := m.Login()
	if port != "" {
		options = append(options, "-p", port)
	}
	return append(options, "--", user+host)
}

func encode(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
