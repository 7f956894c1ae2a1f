package controlplane

import (
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/internal/httpapi"
	"github.com/stead-io/stead/internal/control/fsm"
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
func (k keptTokens) AcceptsTokens() bool {
	return slices.ContainsFunc(k.member.services.Cluster().All(), func(s *fsm.State) bool { return s.Tenants().Tokens().IsUsed })
}

// memberTransport connects to the API of other members. It accepts any member's certificate, because the names behind the
// addresses in Join are not known yet.
func memberTransport(security transport.Security) *http.Transport {
	via := dialQuietly(security).Transport(transport.Identity{Role: transport.RoleMember})
	via.MaxIdleConnsPerHost = idleConnections
	return via
}

// openAPI makes the API of a service.
func (m *Member) openAPI(s *service) {
	config := httpapi.Config{
		Control: s.apiControl(), Services: m.services, HTTP: m.http, Collectors: []prometheus.Collector{s.webhooks}, Logger: s.logger,
		Tokens: m.config.Tokens, Identified: m.config.Security.TLS != nil, Replace: m.config.replaceTimes(), Security: s.config.Security,
		Monitor: s.monitor, Issuer: s.issuer, CheckCommit: s.local.checkCommit,
	}
	if m.dns != nil {
		config.Zone = m.config.DNS.Zone
	}
	if s == m.first {
		config.MemberCollectors = m.collectors()
	} else {
		config.First = m.first.server
	}
	s.server = httpapi.New(config)
}

// collectors returns the metrics of the parts that belong to no service.
func (m *Member) collectors() (collectors []prometheus.Collector) {
	if m.dns != nil {
		collectors = m.dns.Collectors()
	}
	certificate := m.config.Security.TLS
	if certificate == nil {
		return collectors
	}
	return append(append(collectors, processmetrics.Certificate(certificate)...), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "stead_control_renews_certificates", Help: "1 if this member has an intermediate with which it renews certificates.",
	}, func() float64 {
		if certificate.CanRenew() {
			return 1
		}
		return 0
	}))
}
