package servers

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

// serverFlags are the flags of all commands that run a server.
type serverFlags struct {
	logLevel    string
	level       slog.LevelVar // logLevel, which may change while the process runs
	logFormat   string
	insecure    bool
	tls         cli.TLSFlags
	tokenFile   string
	stopTimeout time.Duration
	health      string // address for probes
	dataDir     string // the process starts when the disk of this directory has space; "": it needs none
	renewal     renewal
	log         *slog.Logger
	replaces    bool // this process replaces another one, which is still running
	replaced    bool // another process serves, and this one only finishes its requests
}

// forServers is the annotation of commands that run a server.
const forServers = "serves"

// IsServer reports whether a command runs a server.
func IsServer(command *cobra.Command) bool { return command.Annotations[forServers] != "" }

func (f *serverFlags) add(command *cobra.Command) {
	command.Annotations = map[string]string{forServers: "yes"}
	flags := command.Flags()
	addLogFlags(command, &f.logLevel, &f.logFormat)
	flags.BoolVar(&f.insecure, "insecure", false,
		"listen on other addresses than loopback without TLS: everyone who can reach the port controls the cluster")
	f.tls.Add(flags)
	flags.StringVar(&f.health, "health-listen", "", "`address` for probes without a certificate: it serves only /livez and /readyz, in plain HTTP")
	flags.DurationVar(&f.stopTimeout, "stop-timeout", stopTimeoutDefault, "time limit for stopping cleanly")
}

// addTokenFlag adds --token-file for processes that send a token. For members the flag has another meaning.
func (f *serverFlags) addTokenFlag(command *cobra.Command) {
	command.Flags().StringVar(&f.tokenFile, "token-file", "", "`file` with the token for the control plane")
}

// security loads the certificate of the process with that identity.
func (f *serverFlags) security(logger *slog.Logger, of transport.Identity, dataDir string) (transport.Security, error) {
	if f.insecure && f.tls.Files == (transport.Files{}) {
		return transport.Security{Insecure: true}, nil // whether there is a --tls-dir or not
	}
	loaded, err := f.tls.LoadFor(of, dataDir, logger)
	if err == nil && loaded != nil && f.insecure {
		err = exit.Usage("--insecure means without TLS, so it cannot be used with the --tls flags")
	}
	return transport.Security{Insecure: f.insecure, TLS: loaded}, err
}

func (f *serverFlags) logger(command *cobra.Command) (*slog.Logger, error) {
	if err := f.level.UnmarshalText([]byte(f.logLevel)); err != nil {
		return nil, exit.Usage(levelUsage, f.logLevel)
	}
	var err error
	f.log, err = newLoggerAt(command.ErrOrStderr(), &f.level, f.logFormat)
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

// serve opens a service, waits until it fails or the command's context ends, and closes it within --stop-timeout.
func serve[C config, S service](command *cobra.Command, f *serverFlags, configuration C, open func(C) (S, error)) error {
	return serveWhile(command, f, configuration, open, func(ctx context.Context, running S) {
		select {
		case <-ctx.Done():
		case <-running.Done():
		}
	})
}

// serveWhile is like serve, but closes the service when attend returns.
func serveWhile[C config, S service](command *cobra.Command, f *serverFlags, configuration C, open func(C) (S, error), attend func(context.Context, S)) (err error) {
	defer func() { err = markFinal(err) }()
	if err := configuration.Validate(); err != nil {
		return exit.AsUsage(err)
	}
	defer ignoreBrokenPipe()()
	defer systemd.KeepAlive()()
	defer runtime.KeepAlive(heapfloor.New())
	health, err := openHealthPort(f.health, f.replaces, f.log)
	if err != nil {
		return err
	}
	defer health.close()
	starting := func() *api.Problem { return startingProblem(f.dataDir) }
	health.ready.Store(&starting)
	defer f.renewal.start()()
	if !f.renewal.awaitValid(command.Context()) {
		return nil
	}
	running, err := openWithSpace(command.Context(), f, func() (S, error) { return open(configuration) })
	if errors.Is(err, errStopped) {
		return nil
	}
	if err != nil {
		return err
	}
	ready := running.Ready
	health.ready.Store(&ready)
	attend(command.Context(), running)
	if health.ready.Store(nil); f.replaced {
		health.close() // probes ask the other process
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(command.Context()), f.stopTimeout)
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
