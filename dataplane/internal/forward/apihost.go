package forward

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/http/forwarded"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/routetable"
	"github.com/stead-io/stead/internal/tokens"
)

// Limits of requests for a host of the control API. Anyone can send these, and only the leader knows whether their tokens are valid.
const (
	// Limit (security): the body of a request to the control API's public host.
	apiBodyMax = 128 << 10
	// Limit (security): the requests to the control API's public host that one proxy serves at once.
	APIRequestsMax    = 64
	idempotencyKeyMax = 255 // bytes, as the members have it
)

// isForAPI reports whether the request is for a host that leads to the control API. Such a request never reaches a node.
func (l *listedHost) isForAPI() bool { return l.match.Exact != nil && l.match.Exact.API }

// respondForAPI passes a request on to the control API, or refuses it. It reports false for any other host.
func (l *listedHost) respondForAPI() bool {
	if !l.isForAPI() {
		return false
	}
	response, problem := l.handler.api.relay(l.client)
	l.response.added = "Cache-Control: no-store\r\n"
	if problem != nil {
		l.refuseForAPI(problem)
		return true
	}
	if response.Replayed {
		l.response.added += api.HeaderReplayed + ": true\r\n"
	}
	l.response.writeOwn(response.Status, api.TypeJSON, 0, response.Body)
	l.handler.metrics.countResponse(response.Status)
	return true
}

func (l *listedHost) refuseForAPI(problem *api.Problem) {
	if problem.Code == api.CodeUnauthenticated {
		l.response.added += "WWW-Authenticate: Bearer realm=\"stead\"\r\n"
	}
	problem.RetryAfter = api.NewProblem(problem.Code, "").RetryAfter // the client of the control API drops the header
	l.response.writeProblem(problem)
	l.handler.metrics.countResponse(problem.Status)
}

// apiRelay has the requests for the control API that a proxy passes on to the members.
type apiRelay struct {
	requests atomic.Int32 // in progress
}

// relay passes a request on to the API of the service that its path names, or else of the one that lists the host.
func (a *apiRelay) relay(from *clientRequest) (response client.RelayedResponse, problem *api.Problem) {
	request, service, problem := from.admitForAPI()
	if problem != nil {
		return response, problem
	}
	to := from.to.dispatchTarget
	if service != "" {
		if to = from.handler.dispatcher.find(service); to == nil {
			return response, api.NewProblem(api.CodeServiceUnknown, "the cluster has no service %s", api.Truncate(service))
		}
	}
	key, problem := from.idempotencyKey()
	if problem != nil {
		return response, problem
	}
	if request.Body, problem = from.readForAPI(); problem != nil {
		return response, problem
	}
	defer a.requests.Add(-1)
	if a.requests.Add(1) > APIRequestsMax {
		return response, api.NewProblem(api.CodeOverloaded, "this proxy has %d requests for the control API in progress", APIRequestsMax)
	}
	ctx, stop := untilAborted(to.handler.aborted)
	defer stop()
	response, err := to.handler.Relay(client.WithIdempotencyKey(ctx, key), request)
	if err == nil || errors.As(err, &problem) {
		return response, problem
	}
	if request.Method == http.MethodGet { // the error has the members' addresses, so the client does not get it
		return response, api.NewProblem(api.CodeNoLeader, "no member of the control plane responds")
	}
	return response, api.NewProblem(api.CodeAmbiguous, "no member of the control plane has responded").WithNext("repeat the request with the same Idempotency-Key")
}

// untilAborted returns a context that ends when the proxy aborts its requests.
func untilAborted(aborted <-chan struct{}) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-aborted:
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}

// admitForAPI returns the request without its body, and the service in its path. A member would take a request without a token for one
// of the proxy itself.
func (c *clientRequest) admitForAPI() (request client.RelayedRequest, service string, problem *api.Problem) {
	if !c.conn.IsTLS() && !forwarded.ClientUsesTLS(&c.head.Head, c.forwarding.peer) {
		return request, "", api.NewProblem(api.CodeForbidden, "this host serves only HTTPS").WithNext("if the request had a token, revoke it")
	}
	path, query, _ := strings.Cut(string(c.head.Target), "?")
	service, path = routetable.CutService(path)
	request.Method, request.Path = string(c.head.Method), path
	if !tokens.IsRoute(request.Method, path) {
		return request, "", api.NewProblem(api.CodeNotFound, "this host serves only the routes of the role tenants")
	}
	var err error
	if request.Query, err = url.ParseQuery(query); err != nil {
		return request, "", api.NewProblem(api.CodeInvalid, "the query cannot be parsed: %v", err)
	}
	secret, isShown := tokens.FromHeader(strings.Join(c.fieldValues("Authorization"), ","))
	if !isShown {
		return request, "", api.NewProblem(api.CodeUnauthenticated, "a token of stead tokens create is required").
			WithNext("send the header Authorization: Bearer TOKEN")
	}
	request.Token = secret
	return request, service, nil
}

// idempotencyKey returns the request's key, or "". It refuses the conditions that the members would not get.
func (c *clientRequest) idempotencyKey() (string, *api.Problem) {
	if c.fieldValues("If-Match") != nil {
		return "", api.NewProblem(api.CodeInvalid, "this host does not support it").InField("If-Match")
	}
	keys := c.fieldValues(api.HeaderIdempotencyKey)
	if keys == nil {
		return "", nil
	}
	if len(keys) > 1 || keys[0] == "" || len(keys[0]) > idempotencyKeyMax {
		return "", api.NewProblem(api.CodeInvalid, "it must be given once, with 1 to %d characters", idempotencyKeyMax).InField(api.HeaderIdempotencyKey)
	}
	return keys[0], nil
}

func (c *clientRequest) fieldValues(name string) (values []string) {
	for _, field := range c.head.Fields {
		if wire.EqualFold(field.Name, name) {
			values = append(values, string(field.Value))
		}
	}
	return values
}

func (c *clientRequest) readForAPI() ([]byte, *api.Problem) {
	reader := c.conn.Body()
	if reader == nil {
		return nil, nil
	}
	body, err := io.ReadAll(io.LimitReader(reader, apiBodyMax+1))
	if err != nil {
		return nil, c.unreadable(err)
	}
	if len(body) > apiBodyMax {
		return nil, api.NewProblem(api.CodeTooLarge, "the body exceeds %d bytes", apiBodyMax)
	}
	return body, nil
}
