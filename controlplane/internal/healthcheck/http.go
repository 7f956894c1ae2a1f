package healthcheck

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/site"
)

// checkHTTP sends a GET. It reads the body, because a server logs an error if its client leaves early; but only the status decides.
func (t target) checkHTTP(ctx context.Context) (sent string, err error) {
	sent = fmt.Sprintf("GET %s%.*s", t.origin(), textMax, t.node.Check.HTTP)
	request, err := t.newRequest(ctx, http.MethodGet, t.node.Check.HTTP, nil)
	if err != nil {
		return sent, err
	}
	new(site.Site).Complete(request, api.Settings{}, nil)

	via := t.Security.Transport(t.identity())
	if t.isH2C() {
		via = t.Security.TransportH2(t.identity())
	}
	via.DisableKeepAlives = true
	defer via.CloseIdleConnections() // also ends a dial that outlasts the check
	response, err := via.RoundTrip(request)
	if err != nil {
		return sent, err
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, api.CheckBodyMax)

	isGRPC := response.Header.Get("Grpc-Status") != "" || response.Trailer.Get("Grpc-Status") != ""
	switch {
	case response.StatusCode/100 != 2:
		return sent, statusError(strconv.Itoa(response.StatusCode))
	case isGRPC: // such a server responds with 200 to everything
		return t.checkGRPC(ctx)
	}
	return sent, nil
}

func (t target) origin() string { return t.Security.Scheme() + "://" + t.address }

// newRequest returns a request with the check's headers and the node's name. Another node may have the address by now, which then refuses
// the request.
func (t target) newRequest(ctx context.Context, method, path string, body io.Reader) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, method, t.origin()+path, body)
	if err != nil {
		return nil, err
	}
	for name, value := range t.node.Check.Headers {
		request.Header.Set(name, value)
	}
	request.Header.Set(api.HeaderCluster, string(t.Cluster))
	request.Header.Set(api.HeaderNode, string(t.node.ID))
	request.Host = cmp.Or(request.Header.Get("Host"), request.Host)
	return request, nil
}
