package perkey

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
)

const (
	// Programs get ports from portMin up to portEnd, where Linux begins with those of outgoing connections.
	portMin, portEnd = 20_000, 32_768
	portTries        = 100
	// strangersMax is how often a program is started again because something else has taken its port.
	strangersMax = 3

	// The sidecar connects to a program that starts every probeFirst, and after probeFirstFor every probeLater.
	probeFirst    = time.Millisecond
	probeFirstFor = 100 * time.Millisecond
	probeLater    = 5 * time.Millisecond
	// A long start is probed after each probeShare-th part of its time so far, because hundreds of programs may be waiting.
	probeShare = 100
)

var (
	errStranger = errors.New("another process listens on its port")
	errDaemon   = errors.New("it has ended with status 0 before it was ready; it must stay in the foreground, and listen at {port} or {socket}")
)

// badStatus is the error of a health check that has got a response.
type badStatus struct{ error }

// start starts the key's program, and returns when it is ready.
func (a *activation) start() error {
	endTurn, err := a.awaitStartTurn()
	if err != nil {
		return err
	}
	defer endTurn()
	for strangers := 0; ; strangers++ {
		err := a.startOnce()
		if !errors.Is(err, errStranger) || strangers == strangersMax {
			return err
		}
		a.endProgram()
		a.program = nil
	}
}

func (a *activation) startOnce() error {
	output, err := newOutput(a.logLine)
	if err != nil {
		return err
	}
	defer output.writer.Close()
	port, err := a.choosePort()
	if err == nil {
		err = a.launch(port, func(_ *program, child *exec.Cmd) { child.Stdout, child.Stderr = output.writer, output.writer })
	}
	if err != nil {
		output.close()
		return err
	}
	a.keeper.starts.Add(1)
	a.watchCPU(a.program.CPUTime)
	a.program.output = output
	return a.awaitReady()
}

// choosePort returns the port of the key's program, or 0 if it listens on a socket.
func (a *activation) choosePort() (int, error) {
	switch {
	case a.isImage():
		return a.run.Release.ImageSettings().Port, nil
	case a.recipe.mentions(socketPart) && !a.recipe.mentions(portPart):
		return 0, nil
	case a.hasOwnNetwork():
		return ownPort, nil
	default:
		return a.keeper.pickPort()
	}
}

// pickPort returns a port that is free in the machine's network.
func (k *Keeper) pickPort() (int, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for range portTries {
		if port := portMin + rand.IntN(portEnd-portMin); !k.ports[port] && isFree(port) {
			k.ports[port] = true
			return port, nil
		}
	}
	return 0, fmt.Errorf("no port from %d to %d is free", portMin, portEnd-1)
}

// isFree connects to the port. To listen on it would pass the socket to a process that is being forked at that moment.
func isFree(port int) bool {
	conn, err := net.DialTimeout("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), 10*time.Millisecond)
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

func (a *activation) awaitReady() error {
	p, began := a.program, time.Now()
	ctx, cancel := context.WithTimeout(a.stopping, a.config.StartTimeout)
	defer cancel()
	var last error
	for {
		err := a.probe(ctx)
		if errors.As(err, new(badStatus)) || !errors.As(last, new(badStatus)) {
			last = err // a status says more than that the last check has run out of time
		}
		switch {
		case err == nil || errors.Is(err, errStranger):
			return err
		case p.HasEnded() && p.sharesPorts() && !isFree(p.port) && !errors.Is(p.Exit(), process.ErrEndedWell):
			return errStranger
		case p.HasEnded() && errors.Is(p.Exit(), process.ErrEndedWell):
			return errDaemon
		case p.HasEnded():
			return p.Exit()
		case a.stopping.Err() != nil:
			return context.Canceled
		case ctx.Err() != nil:
			return fmt.Errorf("it was not ready at %s within --start-timeout (%v): %v", p.target.Address, a.config.StartTimeout, last)
		case time.Since(began) < probeFirstFor:
			time.Sleep(probeFirst)
		default:
			_ = pace.Sleep(ctx, max(probeLater, time.Since(began)/probeShare))
		}
	}
}

// probe returns nil if the program is ready.
func (a *activation) probe(ctx context.Context) error {
	p := a.program
	conn, err := p.dial(ctx, "", "")
	if err != nil {
		return err
	}
	if _ = conn.Close(); p.HasEnded() || p.sharesPorts() && !p.Listens(p.port) {
		if p.awaitEnd(endDelay); p.HasEnded() && errors.Is(p.Exit(), process.ErrEndedWell) {
			return errDaemon
		}
		return errStranger
	}
	switch {
	case a.recipe.healthPath != "":
		return a.checkHealth(ctx)
	case p.image != nil:
		return a.checkFront(ctx)
	default:
		return nil
	}
}

func (p *program) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if socket, isSocket := strings.CutPrefix(p.target.Address, "unix:"); isSocket {
		return process.DialSocket(ctx, socket)
	}
	if p.hasOwnPort() {
		return p.network.Dial(ctx, p.target.Address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", p.target.Address)
}

// checkHealth returns nil if the program responds to its health check with 2xx.
func (a *activation) checkHealth(ctx context.Context) error {
	status, host, err := a.get(ctx, a.recipe.healthPath)
	if err == nil && status/100 != 2 {
		return badStatus{fmt.Errorf("GET %s for the host %s returned %d %s", a.recipe.healthPath, host, status, http.StatusText(status))}
	}
	return err
}

// get sends the program a request that looks like a proxy's.
func (a *activation) get(ctx context.Context, path string) (status int, host string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
	if err != nil {
		return 0, "", err
	}
	request.Host, request.Header = "", http.Header{api.HeaderKey: {api.EncodeKey(a.key)}}
	a.config.Node.CompleteRequest(request, a.key)
	response, err := (&http.Transport{DialContext: a.program.dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	if a.isImage() { // its path need not be meant for checks, and may be a stream
		defer time.AfterFunc(bodyWait, cancel).Stop()
	}
	_, _ = io.CopyN(io.Discard, response.Body, 64<<10)
	return response.StatusCode, request.Host, nil
}
