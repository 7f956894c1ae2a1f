package openapi

import (
	"strings"

	"github.com/stead-io/stead/api"
)

var newToken = `{"name":"sign-up","role":"tenants","prefix":"trial-","variables":["TITLE"],"digest":"` + strings.Repeat("5e", 32) + `"}`

var tokenOperations = []operation{
	{
		endpoint: "POST /v1/tokens", id: "createToken", tag: keysTag, write: true,
		summary: "Make the cluster accept a token of the role tenants, by the digest of its secret.",
		body:    api.TokenCreation{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeConflict, api.CodeUnsupported},
		requests: []apiRequest{{body: newToken, status: 200}, {body: newToken, status: 409}, {body: `{"name":"root","role":"operator","digest":""}`, status: 400}},
	},
	{
		endpoint: "GET /v1/tokens", id: "listTokens", tag: keysTag, query: []string{"consistency"},
		summary: "List the tokens that the cluster keeps, without their digests.", responses: responses{200: jsonOf(api.TokenList{})},
		requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "POST /v1/tokens/revoke", id: "revokeToken", tag: keysTag, write: true,
		summary: "Revoke a token. After the response, no member accepts a further request with it.",
		body:    api.TokenRevocation{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeNotFound, api.CodeUnsupported},
		requests: []apiRequest{{body: `{"name":"sign-up"}`, status: 200}, {body: `{"name":"sign-up"}`, status: 404}},
	},
}
