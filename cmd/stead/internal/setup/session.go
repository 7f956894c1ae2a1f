package setup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

//go:embed session.sh
var sessionScript string

// loginCommand runs the first line of its input as root. It means the same in all login shells.
const loginCommand = `sh -c 'read -r s; s=$(echo $s | base64 -d); [ $(id -u) = 0 ] && exec sh -c "$s"; exec sudo -n sh -c "$s"'`

const (
	lockWaitMax  = 2 * time.Minute // for the last script of an interrupted apply
	closeWait    = 5 * time.Second
	responseMax  = 16 << 20 // bytes
	exitSSHFails = 255
)

// errUnreachable means that ssh itself has failed.
var errUnreachable = errors.New("ssh has failed")

// session is a root shell on a machine, through one ssh process. It holds the machine's lock.
type session struct {
	ssh       *exec.Cmd
	requests  io.WriteCloser
	output    io.ReadCloser
	responses *bufio.Scanner // of output
	stderr    bytes.Buffer   // valid after close
	said      string         // by the last script, to stderr
}

// scriptError is the failure of a script.
type scriptError struct {
	code   int
	stderr string
}

func (e scriptError) Error() string { return cmp.Or(e.stderr, fmt.Sprint("exit code ", e.code)) }

func exitCode(err error) int {
	var failed scriptError
	errors.As(err, &failed)
	return failed.code
}

// gist returns the last line of an error, before any advice.
func gist(err error) string {
	text, _, _ := strings.Cut(err.Error(), "\nnext:")
	return strings.TrimPrefix(text[strings.LastIndexByte(text, '\n')+1:], "stead: ")
}

// sshArguments end with the destination.
func sshArguments(m spec.Machine, options ...string) []string {
	user, host, port := m.Login()
	if port != "" {
		options = append(options, "-p", port)
	}
	return append(options, "--", user+host)
}

// HostOf returns the host name for which a login stands in the user's ssh configuration, or "". It contacts no machine.
func HostOf(ctx context.Context, m spec.Machine) string {
	settings, _ := exec.CommandContext(ctx, "ssh", sshArguments(m, "-G")...).Output()
	_, rest, _ := strings.Cut("\n"+string(settings), "\nhostname ")
	host, _, _ := strings.Cut(rest, "\n")
	return host
}

// openSession starts ssh. The first script shows whether that has worked.
func openSession(m spec.Machine, lockWait time.Duration) (s *session, err error) {
	args := sshArguments(m, "-T", "-o", "ConnectTimeout=15", "-o", "ServerAliveInterval=15", "-o", "RemoteCommand=none")
	s = &session{ssh: exec.Command("ssh", append(args, loginCommand)...)}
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
	s.responses = bufio.NewScanner(s.output)
	s.responses.Buffer(nil, responseMax)
	fmt.Fprintln(s.requests, encode(fmt.Sprintf("lock_wait=%.0f\n%s", lockWait.Seconds(), sessionScript)))
	return s, nil
}

// run runs a script and returns its output, also with a scriptError. After any other error the session is closed.
func (s *session) run(ctx context.Context, script string, input []byte) (string, error) {
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	defer context.AfterFunc(ctx, func() { _, _, _ = s.ssh.Process.Kill(), s.requests.Close(), s.output.Close() })()
	fmt.Fprintln(s.requests, len(input), encode(plan.Library+script))
	_, _ = s.requests.Write(input) // if ssh has ended, no response follows
	for s.responses.Scan() {
		fields := strings.Split(s.responses.Text(), ":")
		if len(fields) != 4 || fields[0] != "stead-setup" {
			continue // login scripts may print anything
		}
		code, errCode := strconv.Atoi(fields[1])
		stdout, errOut := base64.StdEncoding.DecodeString(fields[2])
		stderr, errErr := base64.StdEncoding.DecodeString(fields[3])
		if cmp.Or(errCode, errOut, errErr) != nil {
			break
		}
		if s.said = strings.TrimSpace(string(stderr)); code != 0 {
			return string(stdout), scriptError{code, s.said}
		}
		return string(stdout), nil
	}
	s.close()
	switch said := strings.TrimSpace(strings.ReplaceAll(s.stderr.String(), "\r", "")); {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case s.ssh.ProcessState.ExitCode() == exitSSHFails:
		return "", fmt.Errorf("%w: %s", errUnreachable, said)
	case s.ssh.ProcessState.ExitCode() != plan.ExitAgain && strings.Contains(said, "sudo"):
		return "", fmt.Errorf("the user must be root, or have sudo without a password: %s", said)
	default:
		return "", errors.New(cmp.Or(said, "the shell has ended"))
	}
}

// close may be called again.
func (s *session) close() {
	_ = s.requests.Close()
	defer time.AfterFunc(closeWait, func() { _ = s.ssh.Process.Kill() }).Stop()
	_ = s.ssh.Wait() // run has reported what matters
}

func encode(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
