package dataplane

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/dataplane/internal/inbound"
)

// Origin says where a configuration came from. The proxy only shows it.
type Origin struct {
	// File is the configuration file; empty: there is none.
	File string `json:"file,omitempty"`
	// Settings are all settings, by name.
	Settings []Setting `json:"settings,omitempty"`
	// Waiting names the settings whose values in the file take effect only after a restart.
	Waiting []string `json:"waiting,omitempty"`
}

// Setting is one current setting, as written on the command line.
type Setting struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source"` // flag, environment, file or default
}

// configReport is the response to GET /v1/config of the admin port: the current configuration.
type configReport struct {
	Origin
	PID    int       `json:"pid"` // of this process
	Loaded time.Time `json:"loaded"`
	// Refused is why the configuration that was read last is not the current one; empty if it is.
	Refused string `json:"refused,omitempty"`
}

// configStatus is the origin of the current configuration, and the error of the last reload.
type configStatus struct {
	mu      sync.Mutex
	origin  Origin
	loaded  time.Time
	refused error
}

func (c *configStatus) setLoaded(origin Origin) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.origin, c.loaded, c.refused = origin, time.Now(), nil
}

func (c *configStatus) show() configReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	shown := configReport{Origin: c.origin, PID: os.Getpid(), Loaded: c.loaded.UTC()}
	if c.refused != nil {
		shown.Refused = c.refused.Error()
	}
	return shown
}

// settings has the configuration of a running proxy.
type settings struct {
	initial  Config                 // for settings that Reload does not change
	reloaded atomic.Pointer[Config] // nil before the first Reload; see current
	status   configStatus
}

// current returns the current configuration, which is immutable. A caller that needs values that belong together must
// call it only once.
func (s *settings) current() *Config {
	if reloaded := s.reloaded.Load(); reloaded != nil {
		return reloaded
	}
	return &s.initial
}

// Reload applies the settings that can change while the proxy runs: Deadline, BodyMax, HeadMax, HeadTimeout,
// IdleTimeout, StreamTimeout, LongRunningTimeout, LongRunningPaths, HealthPath, RefuseAlarms, AllowAlarms, ErrorPages, RateMin, Connections,
// ConnectionsPerAddress, HTTP2Streams, DrainDelay and, if it has a format, AccessLog. All others are ignored. A request in flight may see a mix
// of old and new values. Clients beyond a lower limit stay connected. If the configuration is invalid, nothing is applied.
func (p *Proxy) Reload(config Config) error {
	next := p.settings.initial
	next.AccessLog = p.settings.current().AccessLog
	if changed := config.AccessLog; changed.Format != "" {
		next.AccessLog.Format, next.AccessLog.File = changed.Format, changed.File
		next.AccessLog.Sample, next.AccessLog.Keys = changed.Sample, changed.Keys
	}
	next.Deadline, next.BodyMax, next.HeadTimeout = config.Deadline, config.BodyMax, config.HeadTimeout
	next.HeadMax, next.IdleTimeout, next.StreamTimeout = config.HeadMax, config.IdleTimeout, config.StreamTimeout
	next.LongRunningTimeout, next.LongRunningPaths = config.LongRunningTimeout, config.LongRunningPaths
	next.HealthPath, next.ErrorPages = config.HealthPath, config.ErrorPages
	next.RefuseAlarms, next.AllowAlarms = config.RefuseAlarms, config.AllowAlarms
	next.Connections, next.ConnectionsPerAddress = config.Connections, config.ConnectionsPerAddress
	next.RateMin, next.DrainDelay, next.HTTP2Streams = config.RateMin, config.DrainDelay, config.HTTP2Streams
	if err := errors.Join(next.Validate(), next.readFiles()); err != nil {
		return fmt.Errorf("cannot reload configuration: %w", err)
	}
	replaceLog, err := p.access.replace(p.settings.current().AccessLog, next.AccessLog, p.logger)
	if err != nil {
		return fmt.Errorf("cannot reload configuration: %w", err)
	}
	previous := p.settings.current().Connections
	p.settings.reloaded.Store(&next)
	p.dispatcher.Reload(next.limits())
	if replaceLog != nil {
		replaceLog()
	}
	if next.Connections != previous {
		p.checkOpenFiles(next.Connections)
	}
	p.server.Reload(p.inbound(&next))
	p.settings.status.setLoaded(config.Origin)
	return nil
}

// checkOpenFiles warns if the process cannot have as many files open as clients may connect. Each client takes one;
// connections to nodes come on top of that and are not counted here.
func (p *Proxy) checkOpenFiles(connections int) {
	if limit, known := openFilesMax(); known && uint64(connections) >= limit {
		p.logger.Warn("the limit on open files is too low for the limit on connections: raise it (LimitNOFILE in systemd, ulimit -Hn in a shell) "+
			"to at least twice the connections, or lower the connections", "connections", connections, "open_files", limit)
	}
}

// RecordReloadError records that a configuration could not be loaded, for GET /v1/config and metrics.
func (p *Proxy) RecordReloadError(why error) {
	p.settings.status.mu.Lock()
	defer p.settings.status.mu.Unlock()
	p.settings.status.refused = why
}

// inbound returns the settings of the server for clients.
func (p *Proxy) inbound(config *Config) inbound.Config {
	return inbound.Config{
		HeadMax: config.HeadMax, BodyMax: config.BodyMax, HeadTimeout: config.HeadTimeout, IdleTimeout: config.IdleTimeout,
		StreamTimeout: config.StreamTimeout, RateMin: config.RateMin, Connections: config.Connections,
		ConnectionsPerAddress: config.ConnectionsPerAddress, AllowTrailer: p.dispatcher.AllowsTrailer,
		StreamsMax: config.HTTP2Streams, StreamBudget: p.dispatcher.StreamBudget(),
		CertifiedNames: p.certifiedNames, Handler: p.dispatcher, Logger: p.logger,
	}
}

// limits returns the settings of requests that Reload can change.
func (c *Config) limits() forward.Limits {
	return forward.Limits{
		Deadline: c.Deadline, LongRunningTimeout: c.LongRunningTimeout, StreamTimeout: c.StreamTimeout, HeadTimeout: c.HeadTimeout,
		BodyMax: c.BodyMax, HeadMax: c.HeadMax, Connections: c.Connections, LongRunningPaths: c.LongRunningPaths, HealthPath: c.HealthPath,
		RefuseAlarms: c.RefuseAlarms, AllowAlarms: c.AllowAlarms, Pages: c.pages,
	}
}
