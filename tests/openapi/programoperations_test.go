package openapi

import "github.com/stead-io/stead/api"

var programOperations = []operation{
	{
		endpoint: "GET /v1/programs", id: "listPrograms", tag: keysTag, query: []string{"consistency"},
		summary:   "List the programs and their releases, without the values of variables.",
		responses: responses{200: jsonOf(api.ProgramList{})}, requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "POST /v1/programs/releases", id: "stageRelease", tag: keysTag, write: true, node: nodeResponses{},
		summary: "Add a release that no key gets yet. stead deploy then sends its files to the nodes, and activates it.",
		body:    api.NewRelease{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeUnsupported},
		requests: []apiRequest{{body: `{"program":"notes","share":100,"command":["notes"]}`, status: 200}, {body: `{"program":"..","share":100}`, status: 400}},
	},
	{
		endpoint: "POST /v1/programs/rollout", id: "changeRelease", tag: keysTag, write: true, node: nodeResponses{},
		summary: "Activate, promote, revert, reinstate or remove a release. Nodes learn of it with their next beats.",
		body:    api.ReleaseChange{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeUnsupported},
		requests: []apiRequest{
			{body: `{"program":"notes","release":1,"change":0,"do":"activate"}`, status: 200}, // 0 stands for the newest change
			{body: `{"program":"absent","release":1,"change":1,"do":"activate"}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/nodes/{id}/releases", id: "reportRelease", tag: nodesTag, write: true, open: true,
		summary: "Report that a release has not started for a key, or that a key is about to get settings.",
		body:    api.ReleaseReport{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeUnsupported},
		requests: []apiRequest{
			{path: "/v1/nodes/n1/releases", body: `{"failure":{"program":"notes","release":1,"attempt":0,"tag":7}}`, status: 200},
			{path: "/v1/nodes/n1/releases", body: `{}`, status: 501},
		},
	},
}
