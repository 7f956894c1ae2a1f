package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/restart"
	"github.com/stead-io/stead/cmd/stead/systemd"
	"github.com/stead-io/stead/dataplane"
)

// proxyRunner runs a proxy. At SIGHUP it reloads the configuration file, at SIGUSR2 it starts a new process that replaces this
// one.
type proxyRunner struct {
	*proxyFlags
	command   *cobra.Command
	config    dataplane.Config // with which the proxy was opened
	given     flagValues       // the flags before the file was read
	inherited *restart.Child   // nil if this process does not replace another one

	// Each signal has its own channel, so that none is lost if both arrive while a process starts.
	reloads, restarts chan os.Signal
}

// run runs the proxy until it is stopped, fails, or is replaced by a new process.
func (f *proxyFlags) run(command *cobra.Command) error {
	a := proxyRunner{proxyFlags: f, command: command, given: readFlagValues(command.Flags()), reloads: make(chan os.Signal, 1), restarts: make(chan os.Signal, 1)}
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
		err = serveWhile(command, &f.serverFlags, a.config, dataplane.Open, a.handleSignals)
	}
	if err != nil && a.inherited != nil {
		a.inherited.Failed(err)
	}
	return err
}

// open reads the configuration, and takes over the id and the sockets of a process that this one replaces.
func (a *proxyRunner) open() (err error) {
	if a.file != "" {
		if err := readSettings(a.command.Flags(), a.file); err != nil {
			return usageError{err}
		}
	}
	if a.config, err = a.complete(a.command); err != nil {
		return err
	}
	a.config.Origin = dataplane.Origin{File: a.file, Settings: listFlags(a.command.Flags())}
	if a.inherited == nil {
		return nil
	}
	if a.id != "" && a.id != a.inherited.ID || a.config.Listen != a.inherited.Listen || a.config.AdminListen != a.inherited.AdminListen {
		return fmt.Errorf("proxy %q at %s and %s cannot replace %q at %s and %s while that one runs: stop it, and start this one",
			a.id, a.config.Listen, a.config.AdminListen, a.inherited.ID, a.inherited.Listen, a.inherited.AdminListen)
	}
	if was := a.inherited.HTTPSListen; was != "" && was != a.config.HTTPSListen {
		return fmt.Errorf("--https-listen must stay %s while the other proxy runs: stop it, and start this one", was)
	}
	a.replaces = true
	a.config.Predecessor = &dataplane.Predecessor{ID: api.ProxyID(a.inherited.ID), Clients: a.inherited.Clients, Admin: a.inherited.Admin, HTTPS: a.inherited.HTTPS}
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

// reload reads the configuration file again and applies it. If that fails, nothing changes.
func (a *proxyRunner) reload(proxy *dataplane.Proxy) {
	logger, flags := a.config.Logger, a.command.Flags()
	if a.file == "" {
		if a.config.AccessLog.File == "" {
			logger.Warn("SIGHUP has no effect: neither --config nor --access-log-file is set")
		}
		return
	}
	before := readFlagValues(flags)
	changed, waiting, err := a.reloadFlags(before)
	if err == nil {
		next := a.settings()
		next.Origin = dataplane.Origin{File: a.file, Settings: listFlags(flags), Waiting: waiting}
		if err = a.trail.complete(&next); err == nil {
			err = a.apply(proxy, next)
		}
	}
	if err != nil {
		flags.VisitAll(before.restore)
		proxy.RecordReloadError(err)
		logger.Error("the configuration is invalid; the previous one stays in use", "file", a.file, "error", err)
		return
	}
	_ = a.level.UnmarshalText([]byte(a.logLevel)) // check has validated it
	logger.Info("configuration reloaded", "file", a.file, "changed", changed)
	if len(waiting) > 0 {
		logger.Warn("some settings change only when the proxy is restarted", "file", a.file, "settings", waiting)
	}
}

// apply applies all settings to the proxy, or none.
func (a *proxyRunner) apply(proxy *dataplane.Proxy, next dataplane.Config) error {
	certificate, err := a.clientTLS.reread(a.config.Logger)
	if err == nil {
		err = proxy.Reload(next)
	}
	if err == nil && certificate != nil {
		a.clientTLS.loaded.ReplaceWith(certificate)
	}
	return err
}

// reloadFlags sets the flags from the file, except those that can only change with a restart. It returns the names of both.
func (a *proxyRunner) reloadFlags(before flagValues) (changed, waiting []string, err error) {
	flags := a.command.Flags()
	flags.VisitAll(a.given.restore)
	if err := readSettings(flags, a.file); err != nil {
		return nil, nil, err
	}
	if err := a.validate(); err != nil {
		return nil, nil, err
	}
	flags.VisitAll(func(flag *pflag.Flag) {
		switch {
		case !before.differs(flag):
		case flag.Annotations[reloadNote] == nil:
			waiting = append(waiting, releasedName(flag))
			before.restore(flag)
		default:
			changed = append(changed, flag.Name)
		}
	})
	return changed, waiting, a.check() // without the waiting ones, the flags may contradict each other
}

// validate returns an error if the proxy could not be started with the current flags. So errors in settings that wait for a
// restart are found before the restart.
func (a *proxyRunner) validate() error {
	if err := a.check(); err != nil {
		return err
	}
	config := a.settings()
	config.Security, config.SecurityClients = a.config.Security, a.config.SecurityClients
	if err := a.trail.complete(&config); err != nil {
		return err
	}
	var err error
	if config.SealKey, err = a.seal.read(); err != nil {
		return err
	}
	return config.Validate()
}

// gracefulRestart starts a new process that replaces this one. If that fails, it returns false and the proxy continues.
func (a *proxyRunner) gracefulRestart(ctx context.Context, proxy *dataplane.Proxy) bool {
	logger := a.config.Logger
	program, err := restart.Executable()
	if err == nil {
		logger.Info("starting a process to replace this one", "program", program)
		var pid int
		if pid, err = a.startSuccessor(ctx, proxy, program); err == nil {
			a.replaced = true
			logger.Info("the new process is ready; this one finishes its requests", "pid", pid)
			return true
		}
	}
	if ctx.Err() != nil {
		logger.Warn("stopped before the new process was ready; this one is not replaced", "error", err)
	} else {
		logger.Error("cannot replace this process; it continues", "error", err)
	}
	return false
}

func (a *proxyRunner) startSuccessor(ctx context.Context, proxy *dataplane.Proxy, program string) (pid int, err error) {
	https, err := proxy.HTTPSListenerFile()
	if err != nil {
		return 0, err
	}
	defer func() { _ = https.Close() }()
	clients, admin, err := proxy.ListenerFiles()
	if err != nil {
		return 0, err
	}
	defer func() { _, _ = clients.Close(), admin.Close() }()
	pid, err = restart.Start(ctx, program, restart.Handoff{
		PID: os.Getpid(), ID: string(proxy.ID()), Listen: a.config.Listen, AdminListen: a.config.AdminListen,
		HTTPSListen: a.config.HTTPSListen, Clients: clients, Admin: admin, HTTPS: https,
	})
	if err != nil {
		proxy.AbortRestart()
		return 0, err
	}
	proxy.FinishRestart()
	return pid, nil
}
