package forward

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/traffic"
	"github.com/stead-io/stead/internal/http/tunnel"
	"github.com/stead-io/stead/internal/processmetrics"
)

// tcpMetrics are the metrics of the TCP port. Its connections also count as tunnels.
type tcpMetrics struct {
	connections        *prometheus.CounterVec
	passed             prometheus.Counter // the connections without a problem
	toClients, toNodes atomic.Uint64      // bytes
}

func newTCPMetrics(m processmetrics.Values) *tcpMetrics {
	t := &tcpMetrics{connections: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stead_proxy_tcp_connections_total",
		Help: "Connections at --tcp-listen, by the problem code with which the proxy refused them; without one, they reached a node.",
	}, []string{"problem"})}
	t.passed = t.connections.WithLabelValues("")
	m.MustRegister(t.connections)
	m.Counter("stead_proxy_tcp_to_clients_bytes_total", "Bytes passed to the clients of --tcp-listen.", &t.toClients)
	m.Counter("stead_proxy_tcp_to_nodes_bytes_total", "Bytes passed to nodes from the clients of --tcp-listen, with PROXY headers.", &t.toNodes)
	return t
}

// count counts a connection that has reached its node, or has a problem. To the control plane, it is one request.
func (c *tcpConn) count(problem *api.Problem) {
	outcome := traffic.Served
	if problem == nil {
		c.to.handler.metrics.tcp.passed.Inc()
	} else {
		c.to.handler.metrics.tcp.connections.WithLabelValues(string(problem.Code)).Inc()
		outcome = outcomeOf(problem.Code)
	}
	c.to.countTraffic(nil, outcome)
}

func (c *tcpConn) logTunnel(ended *tunnel.Tunnel, reason tunnel.CloseReason) {
	toClient, toNode := ended.Sent()
	c.log(accesslog.Entry{Status: http.StatusOK, In: toNode, Out: toClient, BodyOut: toClient, Ended: reason.Reason})
}

func (c *tcpConn) logProblem(problem *api.Problem) {
	c.log(accesslog.Entry{Status: problem.Status, In: int64(len(c.client.Received)), Problem: string(problem.Code), Ended: problem.Detail})
}

// log completes an entry, and writes it to the access log. The server name is the target; like any key, it is hidden by default.
func (c *tcpConn) log(entry accesslog.Entry) {
	c.to.handler.writeLog(entry.Status, func(to *accesslog.Log) bool {
		entry.Time, entry.Duration, entry.Client = c.started, time.Since(c.started), c.client.Ends.Source.Addr()
		entry.TCP, entry.Method, entry.Target = true, []byte(http.MethodConnect), []byte("-")
		if to.Keys() && len(c.client.ServerName) > 0 {
			entry.Target = c.client.ServerName
		}
		entry.Node, entry.HasKey, entry.Slot, entry.Retries = string(c.to.node.ID), c.to.headers.Key != nil, uint16(c.to.headers.Slot), c.retries
		entry.Service = c.chosen.service()
		return to.Add(to.Append(nil, &entry))
	})
}
