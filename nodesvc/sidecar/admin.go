package sidecar

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/pageguard"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// adminPort serves the health and the metrics of the sidecar.
type adminPort struct {
	listener net.Listener
	server   *nodesvc.Server // nil before serve
}

func listenAdmin(security transport.Security, address string) (*adminPort, error) {
	listener, err := security.ListenFor(address, transport.ClientPolicy{Internal: true})
	if err != nil {
		return nil, err
	}
	return &adminPort{listener: listener}, nil
}

// withMetricsURL returns the entries of a registration with api.MetaMetrics, for an admin port at an address. The operator's entries
// take precedence, and one entry stays free for the node's kind.
func withMetricsURL(meta map[string]string, scheme, address string) map[string]string {
	if len(meta)+2 > api.MetaEntriesMax {
		return meta
	}
	host, port, _ := net.SplitHostPort(address) // a listener's address is valid
	if net.ParseIP(host).IsUnspecified() {
		address = ":" + port
	}
	all := map[string]string{api.MetaMetrics: scheme + "://" + address + "/metrics"}
	maps.Copy(all, meta)
	return all
}

// serve starts the server. ready is Sidecar.Ready.
func (a *adminPort) serve(env *environment, node *node.Node, ready func() *api.Problem, registry *prometheus.Registry) {
	mux := http.NewServeMux()
	// Probes may have any method: HAProxy checks with OPTIONS.
	mux.HandleFunc("/livez", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "alive\n") })
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		if problem := ready(); problem != nil {
			problem.WriteTo(w)
			return
		}
		_, _ = io.WriteString(w, "ready\n")
	})
	metrics := promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		if !node.Requests.RefuseOtherService(w, r) {
			metrics.ServeHTTP(w, r)
		}
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		api.NewProblem(api.CodeNotFound, "%s %s is not served here", r.Method, api.Truncate(r.URL.Path)).WriteTo(w)
	})
	pages := pageguard.At(env.config.AdminListen, env.config.Node.Advertise)
	a.server = nodesvc.NewServer(pages.Wrap(mux), env.logger)
	env.running.Go(func() {
		if err := a.server.Serve(a.listener); !errors.Is(err, http.ErrServerClosed) {
			env.failure.Set(fmt.Errorf("cannot serve the admin port: %w", err))
		}
	})
}
