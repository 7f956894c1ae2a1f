package servers

import (
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/dataplane"
)

// reload reads the configuration file again and applies it. If that fails, nothing changes.
func (a *proxyRunner) reload(proxy *dataplane.Proxy) {
	logger, flags := a.config.Logger, a.command.Flags()
	if a.flags.file == "" {
		if a.config.AccessLog.File == "" {
			logger.Warn("SIGHUP has no effect: neither --config nor --access-log-file is set")
		}
		return
	}
	before := readFlagValues(flags)
	changed, waiting, err := a.reloadFlags(before)
	if err == nil {
		next := a.flags.settings()
		next.Origin = dataplane.Origin{File: a.flags.file, Settings: ListFlags(flags), Waiting: waiting}
		if err = a.flags.trail.complete(&next); err == nil {
			err = a.apply(proxy, next)
		}
	}
	if err != nil {
		flags.VisitAll(before.restore)
		proxy.RecordReloadError(err)
		logger.Error("the configuration is invalid; the previous one stays in use", "file", a.flags.file, "error", err)
		return
	}
	_ = a.flags.server.Level.UnmarshalText([]byte(a.flags.server.LogLevel)) // check has validated it
	logger.Info("configuration reloaded", "file", a.flags.file, "changed", changed)
	if len(waiting) > 0 {
		logger.Warn("some settings change only when the proxy is restarted", "file", a.flags.file, "settings", waiting)
	}
}

// apply applies all settings to the proxy, or none.
func (a *proxyRunner) apply(proxy *dataplane.Proxy, next dataplane.Config) error {
	certificate, err := a.flags.clientTLS.reread(a.config.Logger)
	if err == nil {
		err = proxy.Reload(next)
	}
	if err == nil && certificate != nil {
		a.flags.clientTLS.loaded.ReplaceWith(certificate)
	}
	return err
}

// reloadFlags sets the flags from the file, except those that can only change with a restart. It returns the names of both.
func (a *proxyRunner) reloadFlags(before flagValues) (changed, waiting []string, err error) {
	flags := a.command.Flags()
	flags.VisitAll(a.given.restore)
	if err := readSettings(flags, a.flags.file); err != nil {
		return nil, nil, err
	}
	if err := a.validate(); err != nil {
		return nil, nil, err
	}
	flags.VisitAll(func(flag *pflag.Flag) {
		switch {
		case !before.differs(flag):
		case flag.Annotations[reloadNote] == nil:
			waiting = append(waiting, cli.SettingName(flag))
			before.restore(flag)
		default:
			changed = append(changed, flag.Name)
		}
	})
	return changed, waiting, a.flags.check() // without the waiting ones, the flags may contradict each other
}

// validate returns an error if the proxy could not be started with the current flags. So errors in settings that wait for a
// restart are found before the restart.
func (a *proxyRunner) validate() error {
	if err := a.flags.check(); err != nil {
		return err
	}
	config := a.flags.settings()
	config.Security, config.SecurityClients = a.config.Security, a.config.SecurityClients
	if err := a.flags.trail.complete(&config); err != nil {
		return err
	}
	var err error
	if config.SealKey, err = a.flags.seal.read(); err != nil {
		return err
	}
	return config.Validate()
}
