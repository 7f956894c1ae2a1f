package openapi

import "github.com/stead-io/stead/api"

var limitOperations = []operation{
	{
		endpoint: "POST /v1/keys/limits", id: "changeLimits", tag: keysTag, write: true,
		summary: "Change the limits of a key, or the default. The response comes when the nodes know them; its note names those that do not.",
		body:    api.LimitChange{}, responses: responses{200: jsonOf(api.ChangeResponse{})},
		codes: append([]api.Code{api.CodeTooManyLimits, api.CodeUnsupported}, namedLifeCodes...),
		requests: []apiRequest{
			{body: `{"key":"acme","rate":"50/s","concurrency":-1}`, status: 200}, {body: `{"default":true,"concurrency":8}`, status: 200},
			{body: `{"key":"acme","rate":"fast"}`, status: 400}, {body: `{"key":"acme"}`, status: 400},
		},
	},
	{
		endpoint: "GET /v1/keys/limits", id: "listLimits", tag: keysTag, query: []string{"key", "key_hex", "consistency"},
		summary:   "List the default limits and the keys that have their own, or show the limits of one key.",
		responses: responses{200: jsonOf(api.LimitList{})}, codes: []api.Code{api.CodeBadKey},
		requests: []apiRequest{{status: 200}, {path: "/v1/keys/limits?key=other", status: 200}, {path: "/v1/keys/limits?key=", status: 400}},
	},
	{
		endpoint: "POST /v1/keys/suspend", id: "suspendKey", tag: keysTag, write: true,
		summary: "Suspend a key until it is resumed. The response comes when the nodes know that; its note names those that do not.",
		body:    api.KeySuspension{}, responses: responses{200: jsonOf(api.ChangeResponse{})},
		codes:    append([]api.Code{api.CodeTooManyLimits, api.CodeUnsupported}, namedLifeCodes...),
		requests: []apiRequest{{body: `{"key":"debtor","reason":"unpaid"}`, status: 200}, {body: `{}`, status: 400}},
	},
	{
		endpoint: "GET /v1/nodes/{id}/restrictions", id: "listNodeRestrictions", tag: nodesTag,
		summary:   "The suspended keys and the limits, for a node that serves before it has registered.",
		responses: responses{200: jsonOf(api.Restrictions{})},
		requests:  []apiRequest{{path: "/v1/nodes/n1/restrictions", status: 200}},
	},
}
