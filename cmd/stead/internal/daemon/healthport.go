package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/pageguard"
	"github.com/stead-io/stead/internal/proxyproto"
)

const (
	healthTimeout = 5 * time.Second // for a whole request
	// healthRetry is the time between attempts to listen while the process that this one replaces still does.
	healthRetry = 100 * time.Millisecond
)

// healthPort says whether the process is ready, in plain HTTP: most probes have no certificate. It takes any method, because
// HAProxy checks with OPTIONS.
type healthPort struct {
	http    *http.Server
	logger  *slog.Logger
	ready   atomic.Pointer[func() *api.Problem] // nil: the process is stopping
	stopped context.Context                     // ends with close
	stop    context.CancelFunc
}

// openHealthPort listens at an address; it does nothing if that is "". If the process replaces another one, the port may still be in use.
func openHealthPort(address string, replaces bool, logger *slog.Logger) (*healthPort, error) {
	p := &healthPort{logger: logger}
	p.stopped, p.stop = context.WithCancel(context.Background())
	mux := http.NewServeMux()
	mux.HandleFunc("/livez", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok\n") })
	mux.HandleFunc("/readyz", p.serveReady)
	p.http = &http.Server{
		Handler: pageguard.At(address).Wrap(mux), ReadTimeout: healthTimeout, WriteTimeout: healthTimeout,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
	}
	if address == "" {
		return p, nil
	}
	listener, err := net.Listen("tcp", address)
	if err != nil && !(replaces && errors.Is(err, syscall.EADDRINUSE)) {
		return nil, fmt.Errorf("cannot listen on --health-listen: %w", err)
	}
	go p.serve(listener, address)
	return p, nil
}

// serve serves until close. listener is nil while another process has the port.
func (p *healthPort) serve(listener net.Listener, address string) {
	for listener == nil {
		select {
		case <-p.stopped.Done():
			return
		case <-time.After(healthRetry):
		}
		listener, _ = net.Listen("tcp", address) // nil if it fails
	}
	if err := p.http.Serve(proxyproto.Skip(listener)); !errors.Is(err, http.ErrServerClosed) {
		p.logger.Error("probes get no response any more", "address", address, "error", err)
	}
}

func (p *healthPort) serveReady(w http.ResponseWriter, _ *http.Request) {
	ready := p.ready.Load()
	if ready == nil {
		api.NewProblem(api.CodeDraining, "the process is stopping").WriteTo(w)
		return
	}
	if problem := (*ready)(); problem != nil {
		problem.WriteTo(w)
		return
	}
	_, _ = io.WriteString(w, "ok\n")
}

// close frees the port. It can be called again.
func (p *healthPort) close() {
	p.stop()
	_ = p.http.Close()
}
