package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// request is a request that any member can handle.
type request struct {
	aim     string // what the caller wants to do, for errors: "drain node n2"
	method  string
	path    string
	query   url.Values
	body    any    // sent as JSON unless nil
	raw     []byte // a body that is sent as it is, with the media type kind
	kind    string
	accept  string
	timeout time.Duration // of one attempt
	isSlow  bool          // an attempt may take longer than callTimeout; see slow
	once    bool          // try each member only once
	direct  bool          // send it to the leader, if the client has found out which member that is
	keyed   bool          // send an Idempotency-Key, even if the caller has not set one
	cluster api.ClusterID // that issued the cursor in the query; "" without a cursor

	conditions   conditions
	relayedToken *string // of another client; nil: the request is this client's own
}

// slow returns the request with a limit for each attempt that may exceed callTimeout. No new round of attempts begins after callTimeout.
func (r request) slow(timeout time.Duration) request {
	r.timeout, r.isSlow = timeout, true
	return r
}

// resp is a member's response.
type resp struct {
	status   int
	kind     string // media type, without parameters
	cluster  api.ClusterID
	body     []byte
	replayed bool // see api.HeaderReplayed
	// forwarded: the member is not the leader, and has forwarded the request.
	forwarded bool
	// hasNewMembers: it lists other members than the request did, which ends a poll early.
	hasNewMembers bool
}

// errUnsent means that no member has received the request, so it was not applied.
var errUnsent = errors.New("cannot connect")

// roundTrip sends a request to one member. Its error is an *api.Problem if the member returned one.
func (c *Client) roundTrip(ctx context.Context, member int, req request) (resp, error) {
	ctx, cancel := context.WithTimeout(ctx, req.timeout)
	defer cancel()
	if req.direct {
		var stop context.CancelFunc
		ctx, stop = c.members.leader.duringTerm(ctx)
		defer stop()
	}
	sent, err := c.newRequest(ctx, member, req)
	if err != nil {
		return resp{}, err
	}
	connected := false
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected = true }}
	response, err := c.http.Do(sent.WithContext(httptrace.WithClientTrace(ctx, trace)))
	if err != nil && (!connected || transport.IsCertificateRejected(err)) {
		return resp{}, fmt.Errorf("%w: %w", errUnsent, unwrapNetError(err))
	}
	if err != nil {
		return resp{}, unwrapNetError(err)
	}
	defer response.Body.Close()
	body, err := readAtMost(response.Body, c.bodyMax)
	if err != nil {
		return resp{}, fmt.Errorf("cannot read the response: %w", err)
	}
	got := resp{
		status:   response.StatusCode,
		kind:     mediaType(response),
		cluster:  api.ClusterID(response.Header.Get(api.HeaderCluster)),
		body:     body,
		replayed: response.Header.Get(api.HeaderReplayed) == "true",

		forwarded: response.Header.Get(api.HeaderForwarded) != "",
	}
	if req.method != http.MethodGet { // the leader itself has responded
		c.members.leader.hear(response.Header.Get(api.HeaderLeader))
	}
	if err := c.checkCluster(ctx, member, req.method, got.cluster); err != nil {
		return resp{}, err
	}
	got.hasNewMembers = c.follower.hear(sent.Header, response.Header)
	return got, got.failure()
}

func (c *Client) newRequest(ctx context.Context, member int, req request) (*http.Request, error) {
	target := c.members.url(member) + req.path
	if level := consistency(ctx); level != "" && req.method == http.MethodGet {
		req.query = withValue(req.query, "consistency", level)
	}
	if len(req.query) > 0 {
		target += "?" + req.query.Encode()
	}
	var body io.Reader
	if req.body != nil {
		encoded, err := json.Marshal(req.body)
		if err != nil {
			return nil, fmt.Errorf("cannot encode the request: %w", err)
		}
		body = bytes.NewReader(encoded)
	}
	kind := api.TypeJSON
	if req.raw != nil {
		body, kind = bytes.NewReader(req.raw), req.kind
	}
	sent, err := http.NewRequestWithContext(ctx, req.method, target, body)
	if err != nil {
		return nil, err
	}
	if body != nil {
		sent.Header.Set("Content-Type", kind)
	}
	sent.Header.Set("Accept", api.TypeJSON)
	if req.accept != "" {
		sent.Header.Set("Accept", req.accept)
	}
	if req.relayedToken != nil {
		sent.Header.Set("Authorization", "Bearer "+*req.relayedToken)
	} else if c.token != nil {
		if token := c.token(); token != "" {
			sent.Header.Set("Authorization", "Bearer "+token)
		}
	}
	if c.actor != "" && req.method != http.MethodGet {
		sent.Header.Set(api.HeaderActor, c.actor)
	}
	if req.method != http.MethodGet {
		req.cluster = c.members.cluster(ctx)
	}
	if req.cluster != "" {
		sent.Header.Set(api.HeaderCluster, string(req.cluster))
	}
	c.follower.ask(sent.Header)
	req.conditions.writeTo(sent.Header)
	return sent, nil
}

func withValue(query url.Values, name, value string) url.Values {
	copied := url.Values{name: {value}}
	maps.Copy(copied, query)
	return copied
}

// failure returns nil if the status is 2xx, otherwise the response's problem, or an error that says what it is.
func (a resp) failure() error {
	if a.status >= 200 && a.status < 300 {
		return nil
	}
	problem := &api.Problem{}
	if a.kind == api.ProblemType && json.Unmarshal(a.body, problem) == nil && problem.Code != "" {
		problem.Status = a.status
		return problem
	}
	if bytes.HasPrefix(a.body, []byte(clearOverTLS)) {
		return fmt.Errorf("%w: %w", errUnsent, errClear)
	}
	return fmt.Errorf("the response has status %d and is not from a Stead control plane", a.status)
}

func mediaType(response *http.Response) string {
	kind, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	return kind
}

// clearOverTLS is the response of a net/http server with TLS to an unencrypted request.
const clearOverTLS = "Client sent an HTTP request to an HTTPS server"

var errClear = errors.New("it uses TLS, and this client does not")

// isCertificateError reports whether a request failed because of certificates, or because only one side uses TLS.
func isCertificateError(err error) bool {
	return errors.Is(err, errClear) || errors.Is(err, transport.ErrDistrust) || transport.IsCertificateRejected(err)
}

func (a resp) json(into any) error {
	if err := json.Unmarshal(a.body, into); err != nil {
		return fmt.Errorf("cannot decode the response: %w", err)
	}
	return nil
}

// tryNextMember reports whether the request may succeed with another member, or later.
func tryNextMember(err error) bool {
	var problem *api.Problem
	if !errors.As(err, &problem) {
		return true
	}
	switch problem.Status {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	default:
		return false
	}
}

// maybeDelivered reports whether a failed request may have been applied.
func maybeDelivered(err error) bool {
	code := api.CodeOf(err)
	return code == api.CodeAmbiguous || code == "" && !errors.Is(err, errUnsent) && !errors.Is(err, errIgnored)
}

func readAtMost(from io.Reader, lengthMax int64) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(from, lengthMax+1))
	if err != nil {
		return nil, err
	}
	if int64(len(body)) > lengthMax {
		return nil, fmt.Errorf("it is longer than %d bytes", lengthMax)
	}
	return body, nil
}

// unwrapNetError removes the address, which the caller's error has already, from an error of net/http.
func unwrapNetError(err error) error {
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "dial" {
		err = dial.Err
	}
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		err = call.Err
	}
	return err
}
