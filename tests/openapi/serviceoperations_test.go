package openapi

import "github.com/stead-io/stead/api"

var serviceOperations = []operation{
	{
		endpoint: "POST /v1/services", id: "addService", tag: clusterTag, write: true,
		summary: "Add a service. Its API is this one, below /services/NAME.",
		body:    api.ServiceAdd{}, responses: responses{200: jsonOf(api.ServiceChanged{})},
		codes: []api.Code{api.CodeProxiesBehind, api.CodeConflict, api.CodeHostTaken, api.CodeUnsupported},
		requests: []apiRequest{
			{body: `{"name":"assets","routes":["example.org/assets"],"stateless":true}`, status: 200},
			{body: `{"name":"other","routes":["example.org/assets"]}`, status: 409}, {body: `{"name":"other","routes":["/a/../b"]}`, status: 400},
		},
	},
	{
		endpoint: "GET /v1/services", id: "listServices", tag: clusterTag, query: []string{"consistency"},
		summary: "List the services and their routes.", responses: responses{200: jsonOf(api.ServiceList{})},
		requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "DELETE /v1/services/{name}", id: "removeService", tag: clusterTag, write: true,
		summary: "Remove a service that has no nodes, hosts or archive. Requests for its routes then get 404.",
		body:    struct{}{}, responses: responses{200: jsonOf(api.ServiceChanged{})}, codes: []api.Code{api.CodeProxiesBehind, api.CodeConflict, api.CodeServiceUnknown},
		requests: []apiRequest{{path: "/v1/services/assets", status: 200}, {path: "/v1/services/assets", status: 404}},
	},
	{
		endpoint: "DELETE /v1/services/{name}/routes", id: "freeRoutes", tag: clusterTag, write: true,
		summary: "Let other services get the requests for the routes of a removed service.",
		body:    struct{}{}, responses: responses{200: jsonOf(api.ServiceChanged{})}, codes: []api.Code{api.CodeProxiesBehind, api.CodeNotFound},
		requests: []apiRequest{{path: "/v1/services/assets/routes", status: 200}, {path: "/v1/services/assets/routes", status: 404}},
	},
}
