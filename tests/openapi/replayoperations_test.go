package openapi

import "github.com/stead-io/stead/api"

var drillOperations = []operation{
	{
		endpoint: "POST /v1/archive/drill", id: "drillArchive", tag: keysTag,
		summary: "Have the nodes restore keys from the archive and compare them with the live state. Repeat the request until the drill is done.",
		body:    api.DrillRequest{}, responses: responses{200: jsonOf(api.DrillProgress{})},
		requests: []apiRequest{{body: `{"id":"first"}`, status: 200}, {body: `{"all":true}`, status: 400}},
	},
}
