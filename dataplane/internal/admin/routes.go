package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/valyala/fasthttp"
	"github.com/valyala/fasthttp/fasthttpadaptor"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/routetable"
)

// consentPath is where another proxy asks whether it may keep a floating address while the control plane is away.
const consentPath = "/v1/addresses/consent"

// ConsentURL returns the URL for asking a proxy, by the address of its admin port.
func ConsentURL(scheme, admin, address string) string {
	return scheme + "://" + admin + consentPath + "?address=" + url.QueryEscape(address)
}

// Consent is the response.
type Consent struct {
	Consent bool `json:"consent"`
}

// newRoutes returns the handlers by path. All are for GET and HEAD.
func (s *Server) newRoutes() map[string]fasthttp.RequestHandler {
	return map[string]fasthttp.RequestHandler{
		"/livez":     func(ctx *fasthttp.RequestCtx) { ctx.SetBodyString("ok\n") },
		"/readyz":    s.serveReady,
		"/metrics":   fasthttpadaptor.NewFastHTTPHandler(s.config.Metrics),
		"/v1/route":  s.serveRoute,
		"/v1/ring":   s.serveRing,
		"/v1/config": func(ctx *fasthttp.RequestCtx) { writeJSON(ctx, s.config.Settings()) },
	}
}

// handle serves a request. A panic in a handler would end the process: fasthttp recovers none.
func (s *Server) handle(ctx *fasthttp.RequestCtx) {
	defer func() {
		if fault := recover(); fault != nil {
			s.config.Logger.Error("admin request handler panicked", "path", string(ctx.Path()), "panic", fault)
			ctx.Response.Reset()
			writeProblem(ctx, api.NewProblem(api.CodeInternal, "the request handler failed"))
		}
	}()
	if s.conns.closing.Load() {
		ctx.SetConnectionClose()
	}
	if !ctx.Request.Header.IsHTTP11() { // the status line as net/http's server writes it, for health checks that compare it
		ctx.Response.Header.SetProtocol([]byte("HTTP/1.0"))
	}
	if problem := s.checkPage(ctx); problem != nil {
		writeProblem(ctx, problem)
		return
	}
	if ctx.IsPost() && string(ctx.Path()) == consentPath {
		s.serveConsent(ctx)
		return
	}
	_, path := cutService(string(ctx.Path()))
	route, known := s.routes[path]
	isProbe := path == "/readyz" || path == "/livez" // HAProxy checks with OPTIONS
	isRead := ctx.IsGet() || ctx.IsHead() || ctx.IsOptions() && isProbe
	if !known || !isRead {
		writeProblem(ctx, api.NewProblem(api.CodeNotFound, "%s %s is not served here", ctx.Method(), api.Truncate(string(ctx.Path()))))
		return
	}
	route(ctx)
}

// cutService splits /services/NAME from the paths that each service has. It returns any other path whole.
func cutService(whole string) (service, path string) {
	if service, path = routetable.CutService(whole); path == "/v1/ring" || path == "/v1/route" {
		return service, path
	}
	return "", whole
}

// checkPage returns why a request may be that of another site's page, or nil.
func (s *Server) checkPage(ctx *fasthttp.RequestCtx) *api.Problem {
	var r http.Request
	err := fasthttpadaptor.ConvertRequest(ctx, &r, true)
	if err != nil {
		return api.NewProblem(api.CodeBadRequest, "%s is not a valid path", api.Truncate(string(ctx.RequestURI())))
	}
	return s.config.Pages.Check(r.WithContext(context.WithValue(context.Background(), http.LocalAddrContextKey, ctx.LocalAddr())))
}

// serveConsent is the only handler that changes something: a proxy that consents gives the address up.
func (s *Server) serveConsent(ctx *fasthttp.RequestCtx) {
	state := ctx.TLSConnectionState()
	if caller, _ := transport.PeerIdentity(state); state != nil && caller.Role != transport.RoleProxy {
		writeProblem(ctx, api.NewProblem(api.CodeForbidden, "%s is only for other proxies", consentPath))
		return
	}
	writeJSON(ctx, Consent{s.config.Consent(string(ctx.QueryArgs().Peek("address")))})
}

// serveReady reports whether clients should be sent to this proxy.
func (s *Server) serveReady(ctx *fasthttp.RequestCtx) {
	if problem := s.config.Ready(); problem != nil {
		writeProblem(ctx, problem)
		return
	}
	ctx.SetBodyString("ok\n")

}

// serveRoute serves GET /v1/route?key= or ?key_hex=: which node a request with that key would go to now.
func (s *Server) serveRoute(ctx *fasthttp.RequestCtx) {
	service, _ := cutService(string(ctx.Path()))
	ring, problem := s.config.Ring(service)
	if problem != nil {
		writeProblem(ctx, problem)
		return
	}
	query, _ := url.ParseQuery(string(ctx.URI().QueryString()))
	key, problem := api.LookupKey(query)
	if problem != nil {
		writeProblem(ctx, problem)
		return
	}
	writeJSON(ctx, ring.View.Location(key))
}

// serveRing serves GET /v1/ring: the ring that the proxy routes by.
func (s *Server) serveRing(ctx *fasthttp.RequestCtx) {
	service, _ := cutService(string(ctx.Path()))
	ring, problem := s.config.Ring(service)
	if problem != nil {
		writeProblem(ctx, problem)
		return
	}
	ctx.Response.Header.Set(fasthttp.HeaderETag, ring.Version().ETag())
	writeJSON(ctx, ring.View.JSON())
}

func writeJSON(ctx *fasthttp.RequestCtx, response any) {
	body, err := json.Marshal(response)
	if err != nil {
		writeProblem(ctx, api.NewProblem(api.CodeInternal, "%v", err))
		return
	}
	ctx.SetContentType(api.TypeJSON)
	ctx.SetBody(append(body, '\n'))
}

func writeProblem(ctx *fasthttp.RequestCtx, problem *api.Problem) {
	body, err := json.Marshal(problem)
	if err != nil {
		body = []byte(`{"status":500,"code":"internal"}`)
	}
	ctx.SetStatusCode(problem.Status)
	ctx.SetContentType(api.ProblemType)
	if problem.RetryAfter > 0 {
		ctx.Response.Header.Set(fasthttp.HeaderRetryAfter, api.RetryAfterSeconds(problem.RetryAfter))
	}
	ctx.SetBody(append(body, '\n'))
}
