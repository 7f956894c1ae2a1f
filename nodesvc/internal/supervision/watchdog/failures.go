package watchdog

import (
	"context"
	"errors"
	"log/slog"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
	"github.com/stead-io/stead/nodesvc/internal/supervision/suspects"
)

const (
	// After a request has broken, the sidecar connects to the service with pauses that double from probeDelayMin to probeDelayMax. A
	// process that ends may close its connections before its port.
	probeDelayMin = 10 * time.Millisecond
	probeDelayMax = 320 * time.Millisecond
	// exitDelay is how long a command may take to end after its port has closed. After that, something in it restarts the service.
	exitDelay = 500 * time.Millisecond
	// suspectsTimeout limits the report of suspects. A sidecar whose command has ended keeps its slots for that long.
	suspectsTimeout = 3 * time.Second
	// suspectsLogged is how many suspects the log names.
	suspectsLogged = 16
)

// FailureWatch notices that the service has died or frozen by itself, and reports the keys that were in progress.
type FailureWatch struct {
	node     *node.Node
	checker  *Checker
	command  *Command // nil: the service runs by itself
	stopping <-chan struct{}
	logger   *slog.Logger
	tracker  *suspects.Tracker
	frozen   chan api.SuspectReport
	done     chan struct{} // closed when Run has returned

	// Only the health checker uses these.
	silences    int       // checks in a row without a response
	silentSince time.Time // when the first of them began
}

// WatchFailures returns a FailureWatch, whose Tracker must get the requests to the service. The checker does not run yet. command is nil
// if the service runs by itself. stopping is closed when the sidecar begins to stop.
func WatchFailures(node *node.Node, checker *Checker, command *Command, stopping <-chan struct{}) *FailureWatch {
	w := &FailureWatch{
		node: node, checker: checker, command: command, stopping: stopping, logger: checker.logger,
		tracker: suspects.New(node.Restrictions), frozen: make(chan api.SuspectReport, 1), done: make(chan struct{}),
	}
	checker.checked = w.checked
	return w
}

// Tracker returns what has the keys in progress.
func (w *FailureWatch) Tracker() *suspects.Tracker { return w.tracker }

// Wait returns when Run has returned.
func (w *FailureWatch) Wait() { <-w.done }

// checked gets the result of each health check, except while the sidecar restarts the service.
func (w *FailureWatch) checked(began time.Time, err error) {
	if err == nil {
		w.tracker.Alive(began)
	}
	if !errors.Is(err, errNoResponse) {
		w.silences = 0
		return
	}
	if w.silences++; w.silences == 1 {
		w.silentSince = began
	}
	if w.silences < w.checker.failures {
		return
	}
	if report := w.tracker.Froze(w.silentSince, began); len(report.Keys) > 0 {
		report.Detail = "the service has frozen: " + err.Error()
		select {
		case w.frozen <- report:
		default: // an earlier freeze is being reported
		}
	}
}

// Run returns when ctx ends, or when the command has ended and its suspects are reported.
func (w *FailureWatch) Run(ctx context.Context) {
	defer close(w.done)
	var ended <-chan struct{}
	if w.command != nil {
		ended = w.command.Ended()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-ended:
			if failure, byItself := failureOf(w.command.Exit()); byItself {
				w.reportDeath(ctx, failure, w.command.Exit().Error())
			}
			return
		case report := <-w.frozen:
			w.report(ctx, report)
		case <-w.tracker.Broke():
			w.probe(ctx, ended)
		}
	}
}

// probe finds out whether the service has died although no command has ended: it runs by itself, or in a command that restarts it.
func (w *FailureWatch) probe(ctx context.Context, ended <-chan struct{}) {
	pauses := w.checker.pauseCount()
	for delay := probeDelayMin; !w.isRefused(ctx); delay *= 2 {
		if delay > probeDelayMax || !passes(ctx, delay, ended) {
			return
		}
	}
	if pauses%2 == 1 || pauses != w.checker.pauseCount() { // the sidecar restarts the service
		w.tracker.Forget()
	} else if ended == nil || passes(ctx, exitDelay, ended) {
		w.reportDeath(ctx, api.ServiceKilled, "the service has ended: it broke off a request, and refuses connections")
	}
}

func (w *FailureWatch) isRefused(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, probeDelayMax)
	defer cancel()
	connection, err := w.checker.service.Dial(ctx)
	if err == nil {
		_ = connection.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ENOENT)
}

// passes waits for a time. It returns false if ctx ends or event is closed before.
func passes(ctx context.Context, wait time.Duration, event <-chan struct{}) bool {
	select {
	case <-time.After(wait):
		return true
	case <-event:
	case <-ctx.Done():
	}
	return false
}

// failureOf returns how a command has failed. byItself is false if it was told to end, or has not started.
func failureOf(err error) (failure api.ServiceFailure, byItself bool) {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return api.ServiceUnclear, errors.Is(err, process.ErrEndedWell) || errors.Is(err, exec.ErrWaitDelay)
	}
	signal := syscall.Signal(exit.ExitCode() - 128) // as shells pass it on
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		signal = status.Signal()
	}
	switch signal {
	case syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT:
		return "", false
	case syscall.SIGKILL:
		return api.ServiceKilled, true
	default:
		return api.ServiceCrashed, true
	}
}

func (w *FailureWatch) reportDeath(ctx context.Context, failure api.ServiceFailure, detail string) {
	report := w.tracker.Died(failure)
	report.Detail = detail
	w.report(ctx, report)
}

// report returns when all nodes know the suspects. A sidecar that stops reports none: its service may have been told to stop, too.
func (w *FailureWatch) report(ctx context.Context, report api.SuspectReport) {
	select {
	case <-w.stopping:
		return
	default:
	}
	view := w.node.View()
	isCache := view != nil && view.Settings.Cache // its hottest key is always in progress, and proxies send no request to more than two
	if len(report.Keys) == 0 || isCache {
		return
	}
	w.logger.Warn("the service has failed while keys were in progress", "error", report.Detail,
		"keys", strings.Join(report.Keys[:min(len(report.Keys), suspectsLogged)], " "), "count", len(report.Keys))
	ctx, cancel := context.WithTimeout(ctx, suspectsTimeout)
	defer cancel()
	if err := w.node.Cluster.ReportSuspects(ctx, report); err != nil {
		w.logger.Warn("cannot report these keys, so they may make the service fail again", "error", err)
	}
}
