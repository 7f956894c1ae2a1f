package openapi

import "github.com/stead-io/stead/api"

var loadOperations = []operation{
	{
		endpoint: "GET /v1/load", id: "showLoad", tag: ringTag,
		summary:   "The load and the bytes of each node, the busiest slots, and whether the leader balances them.",
		responses: responses{200: jsonOf(api.ClusterLoad{})}, requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "GET /v1/keys/pins", id: "listPins", tag: keysTag, query: []string{"consistency"},
		summary:   "List the pinned keys. POST /v1/ring/plan changes them.",
		responses: responses{200: jsonOf(api.PinList{})}, requests: []apiRequest{{status: 200}},
	},
}
