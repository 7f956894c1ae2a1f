package controlplane

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/internal/httpapi"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/processmetrics"
)

// listen opens the API for every client that can authenticate, and Raft for other members only. Connections to and between members are
// quiet: otherwise each heartbeat would wake a second thread.
func (m *Member) listen() (err error) {
	clients := transport.ClientPolicy{Optional: m.config.Tokens != nil, OptionalWhile: keptTokens{m}, Renewal: true}
	m.apiListener, err = m.config.Security.ListenFor(m.config.Listen, clients, socket.Quiet)
	if err != nil {
		return err
	}
	m.raftListener, err = m.config.Security.ListenFor(m.config.RaftListen, transport.ClientPolicy{Role: transport.RoleMember}, socket.Quiet)
	return err
}

func dialQuietly(security transport.Security) transport.Security {
	security.DialWrapper = new(transport.ConnWrapper(socket.Quiet))
	return security
}

// keptTokens tells the API's listener whether the cluster keeps tokens. Until it does, clients without a certificate fail in the handshake.
type keptTokens struct{ member *Member }

// AcceptsTokens is called only once the member serves.
func (k keptTokens) AcceptsTokens() bool { return k.member.local.State().Tenants().Tokens().IsUsed }

// memberTransport connects to the API of other members. It accepts any member's certificate, because the names behind the
// addresses in Join are not known yet.
func memberTransport(security transport.Security) *http.Transport {
	via := dialQuietly(security).Transport(transport.Identity{Role: transport.RoleMember})
	via.MaxIdleConnsPerHost = idleConnections
	return via
}

func (m *Member) apiConfig() httpapi.Config {
	config := httpapi.Config{
		Control: m.apiControl(), HTTP: m.http, Collectors: []prometheus.Collector{m.webhooks}, Logger: m.logger, Tokens: m.config.Tokens,
		Replace: m.config.replaceTimes(), Security: m.config.Security, Monitor: m.monitor, Issuer: m.issuer,
		CheckCommit: m.local.checkCommit,
	}
	if m.dns != nil {
		config.Zone = m.config.DNS.Zone
		config.Collectors = append(config.Collectors, m.dns.Collectors()...)
	}
	if certificate := m.config.Security.TLS; certificate != nil {
		config.Identified = true
		config.Collectors = append(config.Collectors, processmetrics.Certificate(certificate)...)
		config.Collectors = append(config.Collectors, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stead_control_renews_certificates", Help: "1 if this member has an intermediate with which it renews certificates.",
		}, func() float64 {
			if certificate.CanRenew() {
				return 1
			}
			return 0
		}))
	}
	return config
}
