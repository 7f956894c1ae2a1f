package openapi

import "github.com/stead-io/stead/api"

var rebuildOperations = []operation{
	{
		endpoint: "POST /v1/archive/rebuild", id: "beginRebuild", tag: keysTag, write: true,
		summary: "Have the nodes refuse all keys while they fill their slots from an archive. `stead archive rebuild` sends this to an empty cluster.",
		body:    api.ArchiveRebuild{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeUnsupported},
		requests: []apiRequest{{body: `{"archive":"0123456789abcdef"}`, status: 200}, {body: `{"archive":"x"}`, status: 400}},
	},
	{
		endpoint: "POST /v1/archive/rebuild/end", id: "endRebuild", tag: keysTag, write: true,
		summary:   "Let the nodes serve keys again after a rebuild, whatever their slots contain.",
		responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeUnsupported},
		requests: []apiRequest{{status: 200}},
	},
}
