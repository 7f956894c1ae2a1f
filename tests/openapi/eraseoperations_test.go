package openapi

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
)

var eraseOperations = []operation{
	{
		endpoint: "POST /v1/keys/erase", id: "eraseKey", tag: keysTag, write: true,
		summary: "Delete a key, also one that was deleted before, and have all nodes remove its bytes from their files. The response follows the " +
			"deletion: only the status done of its erasure says that the bytes are gone." + withProgress,
		body: api.KeyDelete{}, responses: responses{200: {api.TypeJSON: api.ErasureResponse{}, api.TypeEvents: api.KeyProgress{}}},
		codes:    append([]api.Code{api.CodeConflict}, keyChangeCodes...),
		node:     nodeResponses{keychange.DeleteName: map[string]any{"result": keychange.Deleted{Found: true, Epoch: 1, Seq: 2}}},
		requests: []apiRequest{{body: `{"key": "acme"}`, status: 200}, {body: `{"key": ""}`, status: 400}},
	},
	{
		endpoint: "GET /v1/keys/erasures", id: "listErasures", tag: keysTag, query: []string{"consistency"},
		summary:   "List the erasures that nodes have yet to confirm. Only operators see keys and problems.",
		responses: responses{200: jsonOf(api.ErasureList{})},
		requests:  []apiRequest{{status: 200}},
	},
	{
		endpoint: "GET /v1/keys/erased", id: "listErasedKeys", tag: keysTag, query: []string{"erased_slot"},
		summary:   "List the last erasure of each key, of the last 100,000. Nodes ask before they restore; only operators see keys.",
		responses: responses{200: jsonOf(api.ErasedKeys{})},
		requests:  []apiRequest{{status: 200}, {path: "/v1/keys/erased?slot=7", status: 200}, {path: "/v1/keys/erased?slot=x", status: 400}},
	},
	{
		endpoint: "GET /v1/keys/erasures/{id}", id: "getErasure", tag: keysTag,
		summary:   "Show an erasure that is in progress, or is among the last 1,000 that have ended.",
		responses: responses{200: jsonOf(api.Erasure{})}, codes: []api.Code{api.CodeNotFound},
		node:     nodeResponses{},
		requests: []apiRequest{{path: "/v1/keys/erasures/CHANGE", status: 200}, {path: "/v1/keys/erasures/1", status: 404}},
	},
	{
		endpoint: "POST /v1/nodes/{id}/erasures", id: "reportErasures", tag: nodesTag,
		summary: "A node reports its attempts at erasures, and gets those that it has yet to confirm.",
		body:    api.ErasureReport{}, open: true, responses: responses{200: jsonOf(api.ErasureTasks{})}, codes: []api.Code{api.CodeNodeUnknown},
		node: nodeResponses{},
		requests: []apiRequest{
			{path: "/v1/nodes/n1/erasures", body: `{"store_id": "00000000000000000000000000000001", "results": []}`, status: 200},
			{path: "/v1/nodes/n9/erasures", body: `{"store_id": "", "results": []}`, status: 404},
		},
	},
}
