package client

import (
	"context"
	"net/url"
	"time"

	"github.com/stead-io/stead/api"
)

// relayTimeout limits one attempt of a relayed request. It is longer than a member takes for a page of keys.
const relayTimeout = time.Minute

// Tokens lists the tokens that the cluster keeps.
func (c *Client) Tokens(ctx context.Context) (api.TokenList, error) {
	return call[api.TokenList](ctx, c, get("list the tokens", "/v1/tokens", nil))
}

// CreateToken makes the cluster accept a token.
func (c *Client) CreateToken(ctx context.Context, creation api.TokenCreation) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("create the token", "/v1/tokens", creation))
}

// RevokeToken revokes a token. When it returns, no member accepts a further request with it.
func (c *Client) RevokeToken(ctx context.Context, name string) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("revoke the token", "/v1/tokens/revoke", api.TokenRevocation{Name: name}))
}

// RelayedRequest is the request of another client, which has a token.
type RelayedRequest struct {
	Method, Path string
	Query        url.Values
	Token        string // it is sent in place of this client's own
	Body         []byte // JSON; nil: there is none
}

// RelayedResponse is a member's successful response to a RelayedRequest.
type RelayedResponse struct {
	Status   int
	Body     []byte // JSON
	Replayed bool   // see api.HeaderReplayed
}

// Relay sends the request of another client to the members, as a proxy does. A member's refusal is an error with an *api.Problem.
func (c *Client) Relay(ctx context.Context, relayed RelayedRequest) (response RelayedResponse, err error) {
	req := request{
		aim: "pass the request on", method: relayed.Method, path: relayed.Path, query: relayed.Query,
		raw: relayed.Body, kind: api.TypeJSON, keyed: true, relayedToken: &relayed.Token,
	}
	_, err = c.do(ctx, req.slow(relayTimeout), func(got resp) error {
		response = RelayedResponse{Status: got.status, Body: got.body, Replayed: got.replayed}
		return nil
	})
	return response, err
}
