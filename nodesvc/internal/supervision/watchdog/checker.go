package watchdog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api/transport"
)

const (
	// drainMax is how many bytes of a body are read so that its connection can be used again.
	drainMax = 4 << 10
	// firstInterval is the time between the first two checks. It grows by a quarter up to the configured interval, so that a node
	// registers soon after its service has started.
	firstInterval = 50 * time.Millisecond
	// startMax is how long a service that is restarted may take to pass a check. Until then its node counts as healthy.
	startMax = 30 * time.Second
)

var (
	errNotChecked = errors.New("the service has not passed a health check yet")
	errNoResponse = errors.New("no response to the health check")
	errNoPath     = errors.New("the health check returned 404, so the service has no such path: set --health to one that it has, or to '' to only check that it accepts connections")
)

// Service is the service that a sidecar stands in front of.
type Service interface {
	http.RoundTripper
	Dial(context.Context) (net.Conn, error)
	Address() string
	Host() string // for requests of the sidecar itself
}

// Checks say how the health of a service is checked.
type Checks struct {
	Path     string        // empty: the service is healthy if it accepts connections
	Interval time.Duration // between checks, and the timeout of each
	Failures int           // how many checks in a row must fail before the service is unhealthy
}

// Checker checks the service's health at intervals.
type Checker struct {
	// Complete is node.Node.AlarmSender.CompleteRequest. It is set before the first check.
	Complete func(r *http.Request, key []byte)

	service  Service
	path     string
	interval time.Duration
	failures int
	client   *http.Client
	logger   *slog.Logger
	passed   chan struct{} // closed after the first success
	// checked gets the result of each check, unless the service is being restarted. It may be nil.
	checked func(began time.Time, err error)
	// usesDomain says that the service has refused its own address in Host, and accepted the host of clients.
	usesDomain atomic.Bool

	mu      sync.Mutex
	problem error // nil: the service is healthy
	pauses  int   // how often Pause and Resume were called: odd while the service is being restarted
	warned  bool  // about a service that has not been healthy yet
}

// NewChecker returns a Checker whose service is unhealthy until it has passed a check.
func NewChecker(service Service, checks Checks, logger *slog.Logger) *Checker {
	return &Checker{
		service: service, path: checks.Path, interval: checks.Interval, failures: checks.Failures,
		client: &http.Client{Transport: service, CheckRedirect: transport.NoRedirect},
		logger: logger, passed: make(chan struct{}), problem: errNotChecked,
	}
}

// Passed returns a channel that is closed when the service has passed its first check.
func (c *Checker) Passed() <-chan struct{} { return c.passed }

// Run checks the service until ctx ends.
func (c *Checker) Run(ctx context.Context) {
	interval := min(firstInterval, c.interval)
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	failed := 0
	for {
		pauses, began := c.pauseCount(), time.Now()
		err := c.check(ctx)
		if ctx.Err() != nil {
			return
		}
		restarts := pauses%2 == 1 || pauses != c.pauseCount()
		if c.checked != nil && !restarts {
			c.checked(began, err)
		}
		switch {
		case err == nil || restarts:
			failed = 0
		case interval == c.interval: // before that, the service is still starting
			failed++
		}
		c.recordResult(err, failed)
		if next := min(interval+interval/4, c.interval); next != interval {
			interval = next
			ticker.Reset(interval)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

func (c *Checker) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.interval)
	defer cancel()
	if c.path == "" {
		connection, err := c.service.Dial(ctx)
		if err != nil {
			return err
		}
		return connection.Close()
	}
	usesDomain := c.usesDomain.Load()
	status, err := c.get(ctx, usesDomain)
	if status/100 == 3 || status/100 == 4 { // the service may allow only some hosts
		if status, other := c.get(ctx, !usesDomain); other == nil || status/100 == 5 {
			c.usesDomain.Store(!usesDomain)
			return other
		}
	}
	return err
}

// get returns an error unless the status is 2xx.
func (c *Checker) get(ctx context.Context, usesDomain bool) (status int, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.service.Host()+c.path, nil)
	if err != nil {
		return 0, err
	}
	c.setHeaders(request, usesDomain)
	response, err := c.client.Do(request)
	if err != nil {
		return 0, c.explain(ctx, err)
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, drainMax)
	if status = response.StatusCode; status == http.StatusNotFound {
		err = errNoPath
	} else if status/100 != 2 {
		err = fmt.Errorf("the health check returned %d %s", status, http.StatusText(status))
	}
	return status, err
}

// setHeaders replaces all headers of a check.
func (c *Checker) setHeaders(r *http.Request, usesDomain bool) {
	if r.Host, r.Header = c.service.Host(), make(http.Header); usesDomain {
		r.Host = ""
	}
	c.Complete(r, nil)
}

// explain makes the error of a health check short enough for a heartbeat.
func (c *Checker) explain(ctx context.Context, err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	var dial *net.OpError
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("%w within %v", errNoResponse, c.interval)
	case errors.As(err, &dial) && dial.Op == "dial":
		return fmt.Errorf("cannot connect to %s: %w", c.service.Address(), dial.Err)
	}
	return err
}

// recordResult records the result of a check. failures is how many have failed in a row, with this one.
func (c *Checker) recordResult(err error, failures int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil && c.problem != nil:
		c.logger.Info("the service is healthy")
		if errors.Is(c.problem, errNotChecked) {
			close(c.passed)
		}
		c.problem = nil
	case errors.Is(c.problem, errNotChecked) && !c.warned && (failures >= c.failures || errors.Is(err, errNoPath)):
		c.warned = true
		c.logger.Warn("the service is not healthy yet; the node will register when it is", "address", c.service.Address(), "path", c.path, "error", err)
	case err != nil && c.problem == nil && failures >= c.failures:
		c.logger.Warn("the service is unhealthy", "error", err, "failures", failures)
		c.problem = err
	}
}

// Pause has failed checks not count until Resume is called.
func (c *Checker) Pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pauses++
}

func (c *Checker) pauseCount() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pauses
}

// Resume returns when a service that has just started passes a check. If it has not after startMax, it is unhealthy. Resume
// also returns when ended is closed.
func (c *Checker) Resume(ctx context.Context, ended <-chan struct{}) {
	defer c.Pause() // makes the count even
	timeout := time.After(startMax)
	for {
		err := c.check(ctx)
		if err == nil {
			c.recordResult(nil, 0)
			return
		}
		select {
		case <-time.After(firstInterval):
			continue
		case <-timeout:
			c.recordResult(err, c.failures)
		case <-ended:
		case <-ctx.Done():
		}
		return
	}
}

// Pass counts as a check that has succeeded.
func (c *Checker) Pass() { c.recordResult(nil, 0) }

// SetProblem makes the service unhealthy until the next check succeeds. With nil it makes the service healthy, and logs nothing.
func (c *Checker) SetProblem(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.problem = err
}

// Healthy returns why the service is unhealthy, or nil.
func (c *Checker) Healthy(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.problem
}
