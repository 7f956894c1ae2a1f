package servers

import (
	"context"
	"os"

	"github.com/stead-io/stead/cmd/stead/internal/restart"
	"github.com/stead-io/stead/dataplane"
)

// gracefulRestart starts a new process that replaces this one. If that fails, it returns false and the proxy continues.
func (a *proxyRunner) gracefulRestart(ctx context.Context, proxy *dataplane.Proxy) bool {
	logger := a.config.Logger
	program, err := restart.Executable()
	if err == nil {
		logger.Info("starting a process to replace this one", "program", program)
		var pid int
		if pid, err = a.startSuccessor(ctx, proxy, program); err == nil {
			a.flags.server.IsReplaced = true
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
	tcp, err := proxy.TCPListenerFile()
	if err != nil {
		return 0, err
	}
	defer func() { _ = tcp.Close() }()
	clients, admin, err := proxy.ListenerFiles()
	if err != nil {
		return 0, err
	}
	defer func() { _, _ = clients.Close(), admin.Close() }()
	pid, err = restart.Start(ctx, program, restart.Handoff{
		PID: os.Getpid(), ID: string(proxy.ID()), Listen: a.config.Listen, AdminListen: a.config.AdminListen,
		HTTPSListen: a.config.HTTPSListen, TCPListen: a.config.TCP.Listen, Clients: clients, Admin: admin, HTTPS: https, TCP: tcp,
	})
	if err != nil {
		proxy.AbortRestart()
		return 0, err
	}
	proxy.FinishRestart()
	return pid, nil
}
