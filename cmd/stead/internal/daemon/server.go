// Package daemon owns the process around a member, proxy or node: the flags that all of them have, logs, probes, the start on a full
// disk, the stop, and the exit code. Services in Go get it through package nodemain, so it imports neither the other planes nor the sidecar.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/heapfloor"
	"github.com/stead-io/stead/cmd/stead/internal/systemd"
)

// stopTimeoutDefault is long enough for a node to hand over its slots, and for a proxy to finish its longest request.
const stopTimeoutDefault = 30 * time.Second

// Flags are the flags of all commands that run a server, and what the command has concluded from them.
type Flags struct {
	LogLevel    string
	Level       slog.LevelVar // LogLevel, which may change while the process runs
	Insecure    bool
	TLS         cli.TLSFlags
	TokenFile   string
	StopTimeout time.Duration
	DataDir     string // the process starts when the disk of this directory has space; "": it needs none
	Final       error  // a failure of this kind of server after which it must not be restarted; may be nil
	Replaces    bool   // this process replaces another one, which is still running
	IsReplaced  bool   // another process serves, and this one only finishes its requests

	logFormat string
	health    string // address for probes
	renewal   renewal
	log       *slog.Logger
}

// forServers is the annotation of commands that run a server.
const forServers = "serves"

// IsServer reports whether a command runs a server.
func IsServer(command *cobra.Command) bool { return command.Annotations[forServers] != "" }

// Add adds the flags to a command, and marks it as a server.
func (f *Flags) Add(command *cobra.Command) {
	command.Annotations = map[string]string{forServers: "yes"}
	flags := command.Flags()
	AddLogFlags(command, &f.LogLevel, &f.logFormat)
	flags.BoolVar(&f.Insecure, "insecure", false,
		"listen on other addresses than loopback without TLS: everyone who can reach the port controls the cluster")
	f.TLS.Add(flags)
	flags.StringVar(&f.health, "health-listen", "", "`address` for probes without a certificate: it serves only /livez and /readyz, in plain HTTP")
	flags.DurationVar(&f.StopTimeout, "stop-timeout", stopTimeoutDefault, "time limit for stopping cleanly")
}

// AddTokenFlag adds --token-file for processes that send a token. For members the flag has another meaning.
func (f *Flags) AddTokenFlag(command *cobra.Command) {
	command.Flags().StringVar(&f.TokenFile, "token-file", "", "`file` with the token for the control plane")
}

// Security loads the certificate of the process with that identity.
func (f *Flags) Security(logger *slog.Logger, of transport.Identity, dataDir string) (transport.Security, error) {
	if f.Insecure && f.TLS.Files == (transport.Files{}) {
		return transport.Security{Insecure: true}, nil // whether there is a --tls-dir or not
	}
	loaded, err := f.TLS.LoadFor(of, dataDir, logger)
	if err == nil && loaded != nil && f.Insecure {
		err = exit.Usage("--insecure means without TLS, so it cannot be used with the --tls flags")
	}
	return transport.Security{Insecure: f.Insecure, TLS: loaded}, err
}

// Logger returns the logger of the process. It must be called before Serve.
func (f *Flags) Logger(command *cobra.Command) (*slog.Logger, error) {
	if err := f.Level.UnmarshalText([]byte(f.LogLevel)); err != nil {
		return nil, exit.Usage(LevelUsage, f.LogLevel)
	}
	var err error
	f.log, err = newLoggerAt(command.ErrOrStderr(), &f.Level, f.logFormat)
	return f.log, err
}

// service is a running member, proxy, node or sidecar.
type service interface {
	Close(ctx context.Context) error
	Done() <-chan struct{}
	Err() error
	Ready() *api.Problem // returns why requests should not be sent to the process now, or nil
}

// config is the configuration of a service.
type config interface{ Validate() error }

// Serve opens a service, waits until it fails or the command's context ends, and closes it within --stop-timeout.
func Serve[C config, S service](command *cobra.Command, f *Flags, configuration C, open func(C) (S, error)) error {
	return ServeWhile(command, f, configuration, open, func(ctx context.Context, running S) {
		select {
		case <-ctx.Done():
		case <-running.Done():
		}
	})
}

// ServeWhile is like Serve, but closes the service when attend returns.
func ServeWhile[C config, S service](command *cobra.Command, f *Flags, configuration C, open func(C) (S, error), attend func(context.Context, S)) (err error) {
	defer func() { err = markFinal(err, f.Final) }()
	if err := configuration.Validate(); err != nil {
		return exit.AsUsage(err)
	}
	defer ignoreBrokenPipe()()
	defer systemd.KeepAlive()()
	defer runtime.KeepAlive(heapfloor.New())
	health, err := openHealthPort(f.health, f.Replaces, f.log)
	if err != nil {
		return err
	}
	defer health.close()
	starting := func() *api.Problem { return startingProblem(f.DataDir) }
	health.ready.Store(&starting)
	defer f.renewal.start()()
	if !f.renewal.awaitValid(command.Context()) {
		return nil
	}
	running, err := openWithSpace(command.Context(), f, func() (S, error) { return open(configuration) })
	if errors.Is(err, ErrStopped) {
		return nil
	}
	if err != nil {
		return err
	}
	ready := running.Ready
	health.ready.Store(&ready)
	attend(command.Context(), running)
	health.ready.Store(nil)
	if f.IsReplaced {
		health.close() // probes ask the other process
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(command.Context()), f.StopTimeout)
	defer cancel()
	if err := running.Close(ctx); err != nil {
		err = fmt.Errorf("cannot stop cleanly: %w", err)
		return errors.Join(running.Err(), err)
	}
	return running.Err()
}

// ignoreBrokenPipe keeps the process running when the reader of its stdout or stderr exits, for example a log collector that
// is restarted. Without it, SIGPIPE would end the process. The signal is caught instead of ignored, because child processes
// inherit ignored signals.
func ignoreBrokenPipe() (stop func()) {
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	return func() { signal.Stop(broken) }
}
