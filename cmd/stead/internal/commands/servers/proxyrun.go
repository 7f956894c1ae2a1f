package servers

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/daemon"
	"github.com/stead-io/stead/cmd/stead/internal/restart"
	"github.com/stead-io/stead/cmd/stead/internal/systemd"
	"github.com/stead-io/stead/dataplane"
)

// proxyRunner runs a proxy. At SIGHUP it reloads the configuration file, at SIGUSR2 it starts a new process that replaces this
// one.
type proxyRunner struct {
	flags     *proxyFlags
	command   *cobra.Command
	config    dataplane.Config // with which the proxy was opened
	given     flagValues       // the flags before the file was read
	inherited *restart.Child   // nil if this process does not replace another one

	// Each signal has its own channel, so that none is lost if both arrive while a process starts.
	reloads, restarts chan os.Signal
}

// run runs the proxy until it is stopped, fails, or is replaced by a new process.
func (f *proxyFlags) run(command *cobra.Command) error {
	a := proxyRunner{flags: f, command: command, given: readFlagValues(command.Flags()), reloads: make(chan os.Signal, 1), restarts: make(chan os.Signal, 1)}
	signal.Notify(a.reloads, syscall.SIGHUP) // before the proxy opens: without a handler, both signals end the process
	defer signal.Stop(a.reloads)
	signal.Notify(a.restarts, syscall.SIGUSR2)
	defer signal.Stop(a.restarts)
	var err error
	if a.inherited, err = restart.FromParent(); err != nil {
		return err
	}
	if err = a.open(); err == nil {
		a.config.IsBehindBalancer = os.Getenv("KUBERNETES_SERVICE_HOST") != "" // clients reach a pod through a Service
		err = daemon.ServeWhile(command, &f.server, a.config, dataplane.Open, a.handleSignals)
	}
	if err != nil && a.inherited != nil {
		a.inherited.Failed(err)
	}
	return err
}

// open reads the configuration, and takes over the id and the sockets of a process that this one replaces.
func (a *proxyRunner) open() (err error) {
	if a.flags.file != "" {
		if err := readSettings(a.command.Flags(), a.flags.file); err != nil {
			return exit.AsUsage(err)
		}
	}
	if a.config, err = a.flags.complete(a.command); err != nil {
		return err
	}
	a.config.Origin = dataplane.Origin{File: a.flags.file, Settings: ListFlags(a.command.Flags())}
	if a.inherited == nil {
		return nil
	}
	if a.flags.id != "" && a.flags.id != a.inherited.ID || a.config.Listen != a.inherited.Listen || a.config.AdminListen != a.inherited.AdminListen {
		return fmt.Errorf("proxy %q at %s and %s cannot replace %q at %s and %s while that one runs: stop it, and start this one",
			a.flags.id, a.config.Listen, a.config.AdminListen, a.inherited.ID, a.inherited.Listen, a.inherited.AdminListen)
	}
	if was := a.inherited.HTTPSListen; was != "" && was != a.config.HTTPSListen {
		return fmt.Errorf("--https-listen must stay %s while the other proxy runs: stop it, and start this one", was)
	}
	if was := a.inherited.TCPListen; was != "" && was != a.config.TCP.Listen {
		return fmt.Errorf("--tcp-listen must stay %s while the other proxy runs: stop it, and start this one", was)
	}
	a.flags.server.Replaces = true
	a.config.Predecessor = &dataplane.Predecessor{
		ID: api.ProxyID(a.inherited.ID), Clients: a.inherited.Clients, Admin: a.inherited.Admin, HTTPS: a.inherited.HTTPS, TCP: a.inherited.TCP,
	}
	return nil
}

func (a *proxyRunner) handleSignals(ctx context.Context, proxy *dataplane.Proxy) {
	a.notifyReady()
	for {
		select {
		case <-ctx.Done():
			return
		case <-proxy.Done():
			return
		case <-a.reloads:
			a.reopen(proxy)
			a.reload(proxy)
		case <-a.restarts:
			if a.gracefulRestart(ctx, proxy) {
				return
			}
		}
	}
}

// notifyReady reports to systemd, and to the process that this one replaces, that the proxy is ready.
func (a *proxyRunner) notifyReady() {
	if err := systemd.Ready(); err != nil {
		a.config.Logger.Warn("cannot notify systemd that the proxy is ready", "error", err)
	}
	if a.inherited == nil {
		return
	}
	if err := a.inherited.Ready(); err != nil {
		a.config.Logger.Warn("cannot notify the previous process that this one is ready; it may continue to serve", "pid", a.inherited.PID, "error", err)
	}
	a.inherited = nil
}

// reopen reopens the access log, after a log rotation has renamed its file.
func (a *proxyRunner) reopen(proxy *dataplane.Proxy) {
	if err := proxy.ReopenLogs(); err != nil {
		a.config.Logger.Error("cannot reopen the access log; the old file stays in use", "error", err)
	}
}
