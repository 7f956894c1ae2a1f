package openapi

import "github.com/stead-io/stead/api"

var domainOperations = []operation{
	{
		endpoint: "POST /v1/domains/add", id: "addDomain", tag: keysTag, write: true, proxy: true,
		summary: "List a host, or replace its certificate. The response comes when the proxies route it.",
		body:    api.DomainAdd{}, responses: responses{200: jsonOf(api.DomainChanged{})},
		codes: []api.Code{api.CodeBadKey, api.CodeHostTaken, api.CodeTooManyHosts, api.CodeProxiesBehind, api.CodeUnsupported, api.CodeOtherLife, api.CodeOwnerDown},
		requests: []apiRequest{
			{body: `{"host":"shop.acme.com","key":"acme"}`, status: 200}, {body: `{"host":"shop.acme.com","key":"other"}`, status: 409},
			{body: `{"host":"a b"}`, status: 400},
		},
	},
	{
		endpoint: "GET /v1/domains", id: "listDomains", tag: keysTag, query: []string{"host", "consistency"}, proxy: true,
		summary: "List the hosts, with the state of their certificates.", responses: responses{200: jsonOf(api.DomainList{})},
		requests: []apiRequest{{status: 200}, {path: "/v1/domains?host=shop.acme.com", status: 200}, {path: "/v1/domains?host=", status: 400}},
	},
	{
		endpoint: "GET /v1/domains/status", id: "showDomainStatus", tag: keysTag, proxy: true,
		summary: "Count the hosts, and name the certificates that are not renewed.", responses: responses{200: jsonOf(api.DomainStatus{})},
		requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "GET /v1/proxies/{id}/domains", id: "getDomainUpdate", tag: proxiesTag, query: []string{"revision"}, proxy: true,
		summary: "The changes of the table of hosts that a proxy lacks.", responses: responses{200: jsonOf(api.DomainUpdate{})},
		requests: []apiRequest{{path: "/v1/proxies/p1/domains", status: 200}, {path: "/v1/proxies/p1/domains?after=x", status: 400}},
	},
	{
		endpoint: "POST /v1/domains/remove", id: "removeDomain", tag: keysTag, write: true, proxy: true,
		summary: "Remove a host with its certificate. The response comes when the proxies know that.",
		body:    api.DomainRemove{}, responses: responses{200: jsonOf(api.DomainChanged{})},
		codes:    []api.Code{api.CodeNotFound, api.CodeProxiesBehind, api.CodeUnsupported, api.CodeOtherLife, api.CodeOwnerDown},
		requests: []apiRequest{{body: `{"host":"shop.acme.com"}`, status: 200}, {body: `{"host":"shop.acme.com"}`, status: 404}},
	},
	{
		endpoint: "POST /v1/nodes/{id}/lives", id: "changeLife", tag: nodesTag, write: true, proxy: true,
		summary: "End the hosts, limits and pin of a key that a node has deleted, or bring back those of one that it has restored.",
		body:    api.LifeChanges{}, open: true, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeBadKey},
		requests: []apiRequest{{path: "/v1/nodes/n1/lives", body: `{"key":"acme","ended":"0"}`, status: 200}},
	},
}
