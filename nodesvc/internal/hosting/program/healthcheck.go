package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

const (
	// checkTimeoutDefault is how long one run of an image's HEALTHCHECK may take, unless the image says otherwise. It is Docker's default.
	checkTimeoutDefault = 30 * time.Second
	// checkOutputMax is how many bytes of a check's last line an error has. That line may be a whole page.
	checkOutputMax = 200
)

// Statuses of a shell whose command cannot be executed, or is missing.
const statusNotExecutable, statusNotFound = 126, 127

// errNoCheck says that the image's check cannot tell anything.
var errNoCheck = errors.New("the image's HEALTHCHECK cannot be used")

var (
	// lacksCommand matches what a shell says of a missing command. A check that ends with "|| exit 1" hides statusNotFound.
	lacksCommand = regexp.MustCompile(`^\S*sh: .*: (command )?not found$`)
	// killingCommand matches a check that ends its container after a failure. Docker runs a first check only when the start is long over.
	killingCommand = regexp.MustCompile(`\|\|.*\b(p?kill|killall5?)\b`)
)

// checkImage returns nil if the image's HEALTHCHECK succeeds. If that cannot be used, checkFront decides from then on.
func (p *Program) checkImage(ctx context.Context) error {
	if err := p.awaitApplication(ctx); err != nil {
		return err
	}
	p.image.hasRunCheck = true
	err := p.runCheck(ctx)
	if errors.Is(err, errNoCheck) {
		p.image.healthCheck = nil
		p.launcher.Recorder.WarnOnce("HEALTHCHECK", fmt.Sprintf("%v; the program counts as ready when GET / responds, unless you deploy with --health PATH", err))
		return p.checkFront(ctx)
	}
	if err != nil {
		p.restAfterCheck(ctx)
	}
	return err
}

// awaitApplication returns an error while the image's web server does not reach the application behind it. Docker runs a first check only
// after 30 s, so a check may ask only whether the web server runs. After half of the start's time, the check alone decides.
func (p *Program) awaitApplication(ctx context.Context) error {
	first, cancel := context.WithDeadline(ctx, p.Started.Add(p.launcher.host.config.StartTimeout/2))
	defer cancel()
	if p.image.hasRunCheck {
		return nil
	}
	status, _, err := p.get(first, "/")
	if status == http.StatusBadGateway || status == http.StatusGatewayTimeout {
		err = badStatus{fmt.Errorf("GET / returned %d %s", status, http.StatusText(status))}
	}
	if err == nil || first.Err() != nil {
		return nil
	}
	p.restAfterCheck(ctx)
	return err
}

// restAfterCheck delays the next check of an image.
func (p *Program) restAfterCheck(ctx context.Context) {
	_ = pace.Sleep(ctx, max(probeLater, time.Since(p.Started)/frontShare))
}

// runCheck runs the check once, beside the program. Its output goes only into the error, because most checks fail a few times.
func (p *Program) runCheck(ctx context.Context) error {
	if killingCommand.MatchString(strings.Join(p.image.healthCheck, " ")) {
		return fmt.Errorf("%w: it would kill a program that is still starting", errNoCheck)
	}
	output, err := newOutput(func(string) {})
	if err != nil {
		return err
	}
	err = p.awaitCheck(ctx, output.writer)
	_ = output.writer.Close()
	output.close()
	if err == nil {
		return nil
	}
	line := output.lastLines(1)
	if lacksCommand.MatchString(line) {
		err = errNoCheck
	}
	if line != "" {
		err = fmt.Errorf("%w: %q", err, line[:min(len(line), checkOutputMax)])
	}
	if errors.Is(err, errNoCheck) || ctx.Err() != nil {
		return err
	}
	return badStatus{fmt.Errorf("%w; to do without that check, deploy with --health PATH", err)}
}

func (p *Program) awaitCheck(ctx context.Context, output *os.File) error {
	input, empty, err := os.Pipe()
	if err != nil {
		return err
	}
	defer input.Close()
	_ = empty.Close()
	child := p.launcher.command(p, p.launcher.Recipe)
	child.Path, child.Args = p.image.healthCheck[0], p.image.healthCheck
	child.Stdin, child.Stdout, child.Stderr = input, output, output
	timeout := cmp.Or(time.Duration(p.launcher.Run.Release.Image.HealthCheckTimeout), checkTimeoutDefault)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	guest, err := p.StartGuest(ctx, child)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOEXEC) {
		return fmt.Errorf("%w: %w", errNoCheck, err)
	} else if err != nil {
		return err
	}
	defer guest.Kill()
	select {
	case <-guest.Ended():
	case <-ctx.Done():
		return errors.New("the image's HEALTHCHECK has not ended in time")
	}
	exit, hasFailed := errors.AsType[process.ExitError](guest.Err())
	switch {
	case !hasFailed:
		return nil
	case exit.ExitCode() == statusNotExecutable || exit.ExitCode() == statusNotFound:
		return errNoCheck
	default:
		return fmt.Errorf("the image's HEALTHCHECK has failed with %v", exit)
	}
}
