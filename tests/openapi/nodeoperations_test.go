package openapi

import "github.com/stead-io/stead/api"

var nodeOperations = []operation{
	{
		endpoint: "POST /v1/nodes", id: "registerNode", tag: nodesTag, write: true,
		summary:   "Register a node, for the first time or again. 201 means that it is new.",
		body:      api.Registration{},
		responses: responses{200: jsonOf(api.RegisterResponse{}), 201: jsonOf(api.RegisterResponse{})},
		codes: []api.Code{api.CodeAddressRefused, api.CodeAddressInUse, api.CodeNodeIDInUse, api.CodeNodeRemoved, api.CodeNodeAlive, api.CodeStaleBoot,
			api.CodeServiceMismatch, api.CodeRingGeometry, api.CodeWrongCluster},
		requests: []apiRequest{
			{body: `{"id":"n1","address":"127.0.0.1:1001","on_down":"reset","zone":"a","meta":{"rack":"7"}}`, status: 201},
			{body: `{"id":"n1","address":"127.0.0.1:1001","on_down":"reset","zone":"a","meta":{"rack":"7"}}`, status: 200},
			{body: `{"id":"n2","address":"127.0.0.1:1002","lease":"none","on_down":"reset"}`, status: 201},
			{body: `{"id":"n4","address":"127.0.0.1:1004","reports":true,"lease":"none","check":{"http":"/healthz","port":1005,"headers":{"Host":"a"},` +
				`"interval":"1s","timeout":"2s","failures":100}}`, status: 201},
			{body: `{"id":"n3","address":"127.0.0.1:1001"}`, status: 409},
			{body: `{"id":"n3","address":"nowhere"}`, status: 400},
		},
	},
	{
		endpoint: "GET /v1/nodes", id: "listNodes", tag: nodesTag, query: []string{"node", "nodes", "match", "status", "consistency"},
		summary:   "List the nodes by id, with their status and slots: all, or those that the query selects.",
		responses: responses{200: jsonOf(api.NodeList{})},
		requests: []apiRequest{
			{status: 200},
			{path: "/v1/nodes?after=n1&limit=1&match=n&status=up", status: 200},
			{path: "/v1/nodes?limit=0", status: 400},
			{path: "/v1/nodes?status=lost", status: 400},
			{path: "/v1/nodes?consistency=linearizable", status: 200},
			{path: "/v1/nodes?consistency=maybe", status: 400},
		},
	},
	{
		endpoint: "GET /v1/nodes/{id}", id: "showNode", tag: nodesTag, query: []string{"consistency"},
		summary:   "Show one node.",
		responses: responses{200: jsonOf(api.Node{})}, codes: []api.Code{api.CodeNodeUnknown},
		requests: []apiRequest{{path: "/v1/nodes/n1", status: 200}, {path: "/v1/nodes/n2", status: 200}, {path: "/v1/nodes/n9", status: 404}},
	},
	{
		endpoint: "PATCH /v1/nodes/{id}", id: "patchNode", tag: nodesTag, write: true,
		summary: "Set a node's weight or zone. Later registrations do not change them.",
		body:    api.NodePatch{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeNodeUnknown},
		requests: []apiRequest{{path: "/v1/nodes/n1", body: `{"weight":2}`, status: 200}, {path: "/v1/nodes/n1", body: `{"weight":0}`, status: 400}},
	},
	{
		endpoint: "POST /v1/nodes/{id}/beat", id: "beatNode", tag: nodesTag, query: []string{api.HeaderMembers},
		summary: "Heartbeat of a node, or the announcement that it stops. Nothing is written to the log unless the node's status changes.",
		body:    api.Beat{}, open: true, responses: responses{200: jsonOf(api.BeatResponse{})},
		codes: []api.Code{api.CodeNodeUnknown, api.CodeUnknownSession},
		requests: []apiRequest{
			{path: "/v1/nodes/n1/beat", status: 200},
			{path: "/v1/nodes/n1/beat", body: `{"load":{"requests":7,"keys":2,"bytes":99}}`, status: 200},
			{path: "/v1/nodes/n1/beat", status: 200, body: `{"alarms":{"waiting":7,"late":0,"failing":0,"dead":1,"paused":0,` +
				`"examples":[{"name":"expire","key":"acme","path":"/carts/7","status":"dead","failures":3,"attempts":3,"error":"status 500"}]}}`},
			{path: "/v1/nodes/n1/beat", status: 200, body: `{"files":{"kinds":[{"kind":"unmatched","count":1}],"examples":[{"kind":"unmatched",` +
				`"path":"/data/users.db","reason":"no pattern covers it","remedy":"use --local","time":"2030-01-31T08:00:00Z"}]}}`},
			{path: "/v1/nodes/n1/beat", body: `{"session":"0-0"}`, status: 409},
			{path: "/v1/nodes/n9/beat", status: 404},
		},
	},
	{
		endpoint: "POST /v1/nodes/{id}/drain", id: "drainNode", tag: nodesTag, query: []string{"reason"}, write: true,
		summary: "Move a node's slots to other nodes, so that it can be stopped.",
		body:    struct{}{}, responses: responses{200: jsonOf(api.ChangeResponse{})},
		codes: []api.Code{api.CodeNodeUnknown, api.CodeLastNode, api.CodeConflict},
		requests: []apiRequest{
			{path: "/v1/nodes/n2/drain", status: 200}, {path: "/v1/nodes/n1/drain", status: 409},
			{path: "/v1/nodes/n2/drain?reason=gone", status: 409}, {path: "/v1/nodes/n2/drain?reason=other", status: 400},
			{path: "/v1/nodes/n2/drain?reason=restart", status: 409},
		},
	},
	{
		endpoint: "POST /v1/nodes/{id}/undrain", id: "undrainNode", tag: nodesTag, write: true,
		summary: "Let a drained node hold slots again.",
		body:    struct{}{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeNodeUnknown},
		requests: []apiRequest{{path: "/v1/nodes/n2/undrain", body: `{}`, status: 200}},
	},
	{
		endpoint: "POST /v1/sources/readings", id: "takeReading", tag: nodesTag, write: true,
		summary: "Take the steps that follow from one reading of a list of servers, as one change. stead nodes sync sends them.",
		body:    api.SourceReading{}, responses: responses{200: jsonOf(api.SourceResult{})},
		codes: []api.Code{api.CodeServiceMismatch, api.CodeUnsupported},
		requests: []apiRequest{
			{body: `{"source":"list","sample":true,"turn":{"copy":"a","for":"10s","held":true},"steps":[{"action":"unlist","node":"n2"}]}`, status: 200},
			{body: `{"source":"list","steps":[{"action":"add","node":"n2"}]}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/nodes/{id}/evict", id: "evictNode", tag: nodesTag, write: true, managed: true,
		summary: "Drain a node without its help: in-sync replicas serve its slots at once. kept lists the slots that stay on the node, and why.",
		body:    struct{}{}, responses: responses{200: jsonOf(api.EvictResponse{})},
		codes:    []api.Code{api.CodeNodeUnknown, api.CodeLastNode, api.CodeConflict},
		requests: []apiRequest{{path: "/v1/nodes/n2/evict", status: 200}, {path: "/v1/nodes/n9/evict", status: 404}, {path: "/v1/nodes/n2/evict", body: `{"x":1}`, status: 400}},
	},
	{
		endpoint: "POST /v1/nodes/{id}/maintenance", id: "maintainNode", tag: nodesTag, write: true,
		summary: "Announce that a node will be away. For that time, its slots are not assigned to other nodes.",
		body:    api.MaintenanceRequest{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeNodeUnknown},
		requests: []apiRequest{
			{path: "/v1/nodes/n1/maintenance", body: `{"for":"15m"}`, status: 200},
			{path: "/v1/nodes/n1/maintenance", body: `{"for":"0s"}`, status: 200},
			{path: "/v1/nodes/n1/maintenance", body: `{"for":"25h"}`, status: 400},
			{path: "/v1/nodes/n9/maintenance", body: `{"for":"15m"}`, status: 404},
		},
	},
	{
		endpoint: "POST /v1/nodes/{id}/suspects", id: "reportSuspects", tag: nodesTag, write: true,
		summary: "A node names the keys that were in progress when its service failed. The response comes when the nodes know the result.",
		body:    api.SuspectReport{}, open: true, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeNodeUnknown},
		requests: []apiRequest{
			{path: "/v1/nodes/n1/suspects", body: `{"failure":"crashed","detail":"exit status 1","keys":["acme"]}`, status: 200},
			{path: "/v1/nodes/n1/suspects", body: `{"failure":"crashed","keys":[]}`, status: 400},
			{path: "/v1/nodes/n9/suspects", body: `{"failure":"froze","keys":["acme"]}`, status: 404},
		},
	},
	{
		endpoint: "GET /v1/keys/suspended", id: "listSuspendedKeys", tag: keysTag, query: []string{"consistency"},
		summary:   "List the keys that are suspended or suspects. Only operators see the keys themselves.",
		responses: responses{200: jsonOf(api.Restrictions{})},
		requests:  []apiRequest{{status: 200}},
	},
	{
		endpoint: "POST /v1/keys/resume", id: "resumeKeys", tag: keysTag, write: true,
		summary: "Let a key run again that is suspended or a suspect, or all of them.",
		body:    api.KeyResume{}, responses: responses{200: jsonOf(api.ChangeResponse{})},
		codes:    append([]api.Code{api.CodeNotFound, api.CodeUnsupported}, namedLifeCodes...),
		requests: []apiRequest{{body: `{"key":"acme"}`, status: 200}, {body: `{"key":"acme"}`, status: 404}, {body: `{}`, status: 400}},
	},
	{
		endpoint: "POST /v1/nodes/{id}/report", id: "reportNode", tag: nodesTag, query: []string{"session"}, data: api.TypeRing,
		summary:   "After a restore: the ring that the node last used, in binary form, or an empty body if it had none.",
		responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeNodeUnknown, api.CodeUnknownSession, api.CodeWrongCluster, api.CodeRingGeometry},
		requests: []apiRequest{{path: "/v1/nodes/n1/report", status: 200}, {path: "/v1/nodes/n1/report", body: "no ring", status: 400}},
	},
	{
		endpoint: "POST /v1/nodes/{id}/slots", id: "reportSlots", tag: nodesTag,
		summary: "After a restore: the slot configurations in the node's store.",
		body:    api.SlotReport{}, open: true, responses: responses{200: jsonOf(api.ChangeResponse{})},
		codes:    []api.Code{api.CodeNodeUnknown, api.CodeUnknownSession, api.CodeOverloaded},
		requests: []apiRequest{{path: "/v1/nodes/n1/slots", body: `{"session":"1-1","slots":[]}`, status: 200}, {path: "/v1/nodes/n1/slots", body: `{`, status: 400}},
	},
}
