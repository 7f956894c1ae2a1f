package dataplane

import (
	"net/http"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/internal/processmetrics"
)

// proxyMetrics are the metrics that belong to no service.
type proxyMetrics struct {
	processmetrics.Values
	services       *services
	floatingGained atomic.Uint64
}

func newProxyMetrics(p *Proxy) *proxyMetrics {
	m := &proxyMetrics{Values: processmetrics.Values{Registry: processmetrics.NewRegistry()}, services: &p.services}
	m.registerConfig(p)
	m.registerCertificates(p)
	m.registerClients(p.server, p.settings.initial.SecurityClients.Encrypted() || p.ports.HTTPS != nil)
	m.Counter("stead_proxy_unnamed_connections_total", "Connections from trusted proxies closed because no PROXY header arrived in time.", &p.ports.MissingHeaders)
	m.Counter("stead_proxy_access_log_dropped_total", "Lines of the access log that were dropped because writing failed or did not keep up.", &p.access.dropped)
	m.Counter("stead_proxy_trace_spans_exported_total", "Spans that the collector accepted.", p.tracer.Exported())
	m.Counter("stead_proxy_trace_spans_dropped_total", "Spans that were dropped because too many waited or the collector did not accept them.", p.tracer.Dropped())
	m.Gauge("stead_proxy_bodies_held_bytes", "Bytes of long request bodies that are buffered for retries.", func() float64 {
		return float64(p.dispatcher.BodyBudget().Reserved())
	})
	m.Gauge("stead_proxy_streams_held_bytes", "Bytes that are reserved for the windows of uploads in HTTP/2, and for long gRPC messages.", func() float64 {
		return float64(p.dispatcher.StreamBudget().Reserved())
	})
	m.Counter("stead_proxy_floating_addresses_gained_total", "How often this proxy has got a floating address.", &m.floatingGained)
	return m
}

// handler serves these metrics, and those of the services.
func (m *proxyMetrics) handler() http.Handler {
	return promhttp.HandlerFor(prometheus.GathererFunc(m.gather), promhttp.HandlerOpts{Registry: m.Registry})
}

// gather names the service in its series if there are several.
func (m *proxyMetrics) gather() ([]*dto.MetricFamily, error) {
	all, current := prometheus.Gatherers{m.Registry}, m.services.current.Load()
	for i, running := range current.all {
		own := running.handler.Gatherer()
		if len(current.all) > 1 {
			own = processmetrics.WithLabel(own, "service", current.list.Services[i].Name)
		}
		all = append(all, own)
	}
	return all.Gather()
}

func (m *proxyMetrics) registerConfig(p *Proxy) {
	m.Flag("stead_proxy_alarms_refused", "1 if the proxy refuses the requests of clients for alarms.", func() bool {
		return p.settings.current().RefuseAlarms
	})
	m.Gauge("stead_proxy_config_loaded_timestamp_seconds", "When the current configuration was loaded.", func() float64 {
		return float64(p.settings.status.show().Loaded.Unix())
	})
	m.Flag("stead_proxy_config_reload_refused", "1 while the configuration that was read last is refused and the previous one is active.", func() bool {
		return p.settings.status.show().Refused != ""
	})
}

func (m *proxyMetrics) registerCertificates(p *Proxy) {
	m.MustRegister(processmetrics.Certificate(p.settings.initial.Security.TLS)...)
	if certificate := p.settings.initial.SecurityClients.Certificate; certificate != nil {
		m.Gauge("stead_proxy_client_certificate_expires_timestamp_seconds", "When the certificate for clients expires.", func() float64 {
			return float64(certificate.Expires().Unix())
		})
	}
}

// registerClients registers the metrics of the server for clients.
func (m *proxyMetrics) registerClients(server *inbound.Server, encrypted bool) {
	m.Gauge("stead_proxy_connections", "Open client connections, including idle ones and tunnels.", func() float64 { return float64(server.Clients()) })
	m.Counter("stead_proxy_connections_turned_away_total", "Client connections closed because of the limit --connections.", &server.TurnedAway)
	if encrypted {
		m.Counter("stead_proxy_tls_handshakes_failed_total", "Client connections whose TLS handshake failed.", &server.HandshakesFailed)
	}
}
