// Package trial sends a request for a key to a proxy on this machine, as a client would, whatever the cluster's key rule.
package trial

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
)

const problemSizeMax = 64 << 10 // bytes

// Proxy is where clients connect.
type Proxy struct {
	Addresses   []string // host:port, with or without TLS
	NeedsHeader bool     // of the PROXY protocol
}

// Response is that of a node, or an error of the proxy.
type Response struct {
	Status  int
	Node    string
	Problem *api.Problem // nil unless the error is Stead's own
}

// Ask sends a request. It tries each address without TLS and with it, so it follows a redirect to HTTPS.
func (p Proxy) Ask(ctx context.Context, request Request) (Response, error) {
	var failures []error
	for _, address := range p.Addresses {
		for _, scheme := range []string{"http", "https"} {
			response, err := p.ask(ctx, address, request.build(scheme))
			if err == nil {
				return response, nil
			}
			failures = append(failures, fmt.Errorf("%s://%s: %w", scheme, address, err))
		}
	}
	return Response{}, errors.Join(failures...)
}

func (p Proxy) ask(ctx context.Context, address string, request *http.Request) (Response, error) {
	via := &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, // the proxy is on this machine, and may have no certificate for the key
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err == nil && p.NeedsHeader {
				_, _ = io.WriteString(conn, "PROXY UNKNOWN\r\n") // the request fails too, if this does
			}
			return conn, err
		},
	}
	got, err := via.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return Response{}, err
	}
	defer got.Body.Close()
	response, problem := Response{Status: got.StatusCode, Node: got.Header.Get(api.HeaderNode)}, &api.Problem{}
	if strings.HasPrefix(got.Header.Get("Content-Type"), "application/problem+json") &&
		json.NewDecoder(io.LimitReader(got.Body, problemSizeMax)).Decode(problem) == nil && strings.HasPrefix(problem.Type, "urn:stead:") {
		response.Problem = problem
	}
	switch {
	case response.Node != "" || response.Problem != nil && response.Status >= http.StatusInternalServerError:
		return response, nil
	case response.Problem != nil:
		return response, response.Problem
	}
	return response, fmt.Errorf("status %d, from no node", response.Status)
}
