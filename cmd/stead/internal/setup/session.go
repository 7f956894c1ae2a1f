package setup

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

//go:embed session.sh
var sessionScript string

const (
	lockWaitMax = 2 * time.Minute // for the last script of an interrupted apply
	responseMax = 16 << 20        // bytes
)

// session is a shell that runs the scripts of an apply. It holds the machine's lock.
type session struct {
	*shell
	responses *bufio.Scanner // of output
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

// openSession starts ssh. The first script shows whether that has worked. The history has the actor's name for the scripts' commands.
func openSession(ctx context.Context, m spec.Machine, actor string, lockWait time.Duration) (*session, error) {
	script := fmt.Sprintf("lock_wait=%.0f actor=%s%s", lockWait.Seconds(), plan.Call(actor), sessionScript)
	started, err := startShell(m, script, readSSHConfig(ctx, m).defaults()...)
	if err != nil {
		return nil, err
	}
	s := &session{shell: started, responses: bufio.NewScanner(started.output)}
	s.responses.Buffer(nil, responseMax)
	return s, nil
}

// run runs a script and returns its output, also with a scriptError. After any other error the session is closed.
func (s *session) run(ctx context.Context, script string, input []byte) (string, error) {
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	defer context.AfterFunc(ctx, s.kill)()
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
	return "", s.failure(ctx)
}
