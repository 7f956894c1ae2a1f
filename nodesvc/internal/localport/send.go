package localport

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/nodesvc"
)

// sendPrefix precedes the path of a request that the service sends to another key.
const sendPrefix = "/send/"

// keySender is a proxy for the service: it sends each request to the node of its key, with the node's certificate.
type keySender struct {
	config  nodesvc.Config
	members func() []string
	logger  *slog.Logger

	mu        sync.Mutex
	transport *client.Transport // nil before the first request: most services send none
	isClosed  bool
}

// ServeHTTP does not clean the path, as a ServeMux would.
func (s *keySender) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	target, err := url.ParseRequestURI(strings.TrimPrefix(r.URL.RequestURI(), strings.TrimSuffix(sendPrefix, "/")))
	if err != nil || api.IsReservedPath(target.Path) && !isAlarmsPath(target.Path) {
		api.NewProblem(api.CodeBadRequest, "after %s comes a path of the service, or one below %s", sendPrefix, api.AlarmsPath).WriteTo(w)
		return
	}
	transport, err := s.open()
	if err != nil {
		api.NewProblem(api.CodeNoRing, "%v", err).WriteTo(w)
		return
	}
	proxy := httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1, ErrorLog: slog.NewLogLogger(s.logger.Handler(), slog.LevelDebug), ErrorHandler: refuseUnsent,
		Rewrite: func(r *httputil.ProxyRequest) {
			target.Scheme, target.Host = "http", r.In.Host
			r.Out.URL, r.Out.Host = target, r.In.Host
		},
	}
	_ = http.NewResponseController(w).EnableFullDuplex() // the other key may respond before it has read the body
	proxy.ServeHTTP(w, r)
}

func isAlarmsPath(path string) bool {
	return path == api.AlarmsPath || strings.HasPrefix(path, api.AlarmsPath+"/") && !strings.Contains(path, "/..")
}

func refuseUnsent(w http.ResponseWriter, _ *http.Request, err error) {
	if !errors.Is(err, context.Canceled) {
		api.NewProblem(api.CodeOwnerFailed, "the key's node has not responded, and may have got the request: %v", err).WriteTo(w)
	}
}

func (s *keySender) open() (_ *client.Transport, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return nil, io.ErrClosedPipe
	}
	if s.transport == nil {
		s.transport, err = client.NewTransport(client.TransportConfig{Config: client.Config{
			Members: s.members(), Service: s.config.ServiceName, Security: s.config.Security, Token: s.config.Token, Logger: s.logger,
		}})
	}
	return s.transport, err
}

func (s *keySender) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed = true; s.transport != nil {
		s.transport.Close()
	}
}
