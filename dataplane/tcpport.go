package dataplane

import (
	"errors"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/dataplane/internal/ports"
	"github.com/stead-io/stead/internal/routing"
)

// serveTCP begins to serve Config.TCP, if there is such a port.
func (p *Proxy) serveTCP() {
	if p.ports.TCP == nil {
		return
	}
	config := p.settings.initial.TCP
	p.dispatcher.ServeTCP(p.server, p.ports.TCP, config)
	p.logger.Info("proxy is serving TCP", "address", p.TCPAddr(), "key", config.Key)
	isSingle := p.Ready() == nil && !p.services.isSeveral()
	if config.Key == ports.TCPKeyServerName && isSingle && p.first.hosts.Table().IsEmpty() && !hasKeysForNames(p.first.routes.Ring()) {
		p.logger.Warn("no server name has a key, so the proxy refuses all TCP connections: " +
			"give the cluster a key rule such as host:{key}.example.com, or list hosts with stead domains add")
	}
}

// hasKeysForNames reports whether a server name that is not a listed host can lead to a node.
func hasKeysForNames(ring *routing.Ring) bool {
	isOnHost := func(rule api.KeyRule) bool { return rule.Source == api.KeyFromHost }
	return ring.View.Settings.NoKey != api.NoKeyReject || slices.ContainsFunc(ring.Rules, isOnHost)
}

// checkTCP returns an error if the proxy has a TCP port, and its only service's ring is known not to allow one.
func (p *Proxy) checkTCP() error {
	ring := p.first.routes.Ring()
	if p.ports.TCP == nil || ring == nil || forward.AllowsTCP(ring) || p.services.isSeveral() {
		return nil
	}
	return errors.New(forward.TcpNeedsModeNone)
}
