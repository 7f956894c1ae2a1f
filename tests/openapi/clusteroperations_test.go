package openapi

import "github.com/stead-io/stead/api"

// clusterOperations are those on proxies, members and settings. Those that remove what earlier rows need are at the end.
var clusterOperations = []operation{
	{
		endpoint: "POST /v1/proxies/{id}/beat", id: "beatProxy", tag: proxiesTag, query: []string{api.HeaderMembers},
		summary: "Heartbeat of a proxy, with the ring version that it uses.",
		body:    api.ProxyBeat{}, open: true, responses: responses{200: jsonOf(api.ProxyBeatResponse{})}, codes: []api.Code{api.CodeOverloaded, api.CodeProxyIDInUse},
		requests: []apiRequest{
			{path: "/v1/proxies/p1/beat", status: 200,
				body: `{"address":"127.0.0.1:8080","admin":"127.0.0.1:8081","version":{"generation":1,"number":1},"nack":"other key rules","level":17,` +
					`"traffic":{"period":"2s","nodes":[{"node":"n1","requests":100,"errors":1,"latencies":"79:90 80:9"}],"slots":[{"slot":17,"requests":60}],"keys":[{"key":"acme","slot":17,"requests":50}]}}`},
			{path: "/v1/proxies/p2/beat", body: `{"address":"127.0.0.1:8090","version":{"generation":1,"number":1},"level":18}`, status: 200},
			{path: "/v1/proxies/p1/beat", body: `{"address":"nowhere","version":{"generation":1,"number":1}}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/proxies/{id}/addresses", id: "claimAddresses", tag: proxiesTag,
		summary: "A proxy asks this member for promises about floating addresses. It has an address while a majority has promised it.",
		body:    api.AddressClaims{}, open: true, responses: responses{200: jsonOf(api.AddressPromises{})}, codes: []api.Code{api.CodeNoLeader},
		requests: []apiRequest{
			{path: "/v1/proxies/p1/addresses", status: 200, body: `{"process":"a1","number":1,"claims":[{"address":"10.0.0.100","state":"wanted"}]}`},
			{path: "/v1/proxies/p1/addresses", status: 400, body: `{"process":"a1","number":1,"claims":[{"address":"10.0.0.256","state":"wanted"}]}`},
		},
	},
	{
		endpoint: "POST /v1/proxies/{id}/purges", id: "passCaches", tag: proxiesTag, caches: true,
		summary: "From a proxy: give caches that a purge has not reached a new epoch, and name the proxies that lack it.",
		body:    api.PassedCaches{}, open: true, responses: responses{200: jsonOf(api.PassedCachesResponse{})},
		codes:    []api.Code{api.CodeConflict, api.CodeUnsupported},
		requests: []apiRequest{{path: "/v1/proxies/p1/purges", body: `{"version":{"generation":1,"number":1},"nodes":["n9"]}`, status: 200}},
	},
	{
		endpoint: "GET /v1/proxies", id: "listProxies", tag: proxiesTag,
		summary:   "List the proxies.",
		responses: responses{200: jsonOf(api.ProxyList{})},
		requests:  []apiRequest{{status: 200}},
	},
	{
		endpoint: "DELETE /v1/proxies/{id}", id: "dismissProxy", tag: proxiesTag,
		summary:   "Take a proxy that is down off the list, so that no drain waits for it. Its next beat lists it again.",
		responses: responses{200: jsonOf(api.ProxyList{})}, codes: []api.Code{api.CodeNotFound, api.CodeConflict},
		requests: []apiRequest{{path: "/v1/proxies/p2", status: 200}, {path: "/v1/proxies/p2", status: 404}},
	},
	{
		endpoint: "GET /v1/traffic", id: "showTraffic", tag: proxiesTag, query: []string{"window", "ids", "busiest"},
		summary:   "Show the requests through all proxies: rates, errors and latency by node and proxy, and the busiest slots and keys.",
		responses: responses{200: jsonOf(api.Traffic{})},
		requests: []apiRequest{
			{status: 200}, {path: "/v1/traffic?window=10m", status: 200}, {path: "/v1/traffic?window=1h", status: 400},
			{path: "/v1/traffic?nodes=n1,n2", status: 200}, {path: "/v1/traffic?busiest=50", status: 200}, {path: "/v1/traffic?busiest=0", status: 400},
		},
	},
	{
		endpoint: "GET /v1/alarms", id: "showAlarms", tag: nodesTag,
		summary:   "Show how many alarms the keys have: requests that the service gets later. Also some that need attention.",
		responses: responses{200: jsonOf(api.AlarmSummary{})},
		requests:  []apiRequest{{status: 200}},
	},
	{
		endpoint: "GET /v1/roster", id: "pollRoster", tag: proxiesTag, query: []string{"after"},
		summary:   "Between members: the leader's list of proxies for DNS, as soon as it is newer than after.",
		responses: responses{200: jsonOf(api.Roster{}), 204: nothing},
		requests:  []apiRequest{{status: 200}, {path: "/v1/roster?after=0-1", status: 200}, {path: "/v1/roster?after=x", status: 400}},
	},
	{
		endpoint: "GET /v1/targets", id: "listTargets", tag: clusterTag,
		summary: "List the processes that serve metrics, for Prometheus's http_sd. Any member responds, also without a leader. " +
			"A member that has heard from no leader since its start responds with 503, so Prometheus keeps its last list.",
		responses: responses{200: jsonOf([]api.TargetGroup{})},
		requests:  []apiRequest{{status: 200}},
	},
	{
		endpoint: "GET /v1/overview", id: "showOverview", tag: clusterTag, query: []string{"consistency"},
		summary: "Show whether all is well, and if not, what to do. As text/event-stream: an event named overview when something has changed, at most once a second. data is an Overview. " +
			"The stream ends when the leader changes.",
		responses: responses{200: {api.TypeJSON: api.Overview{}, api.TypeEvents: api.Overview{}}}, codes: []api.Code{api.CodeOverloaded},
		requests: []apiRequest{{status: 200}, {path: "/v1/overview?consistency=stale", status: 200}},
	},
	{
		endpoint: "GET /v1/whoami", id: "showCaller", tag: clusterTag,
		summary:   "Show as whom the client is authenticated, and whether it may change the cluster.",
		responses: responses{200: jsonOf(api.Whoami{})},
		requests:  []apiRequest{{status: 200}},
	},
	{
		endpoint: "GET /v1/cluster", id: "showCluster", tag: clusterTag, query: []string{"consistency"},
		summary:   "Show settings, members, counts and alarms.",
		responses: responses{200: jsonOf(api.Cluster{})},
		requests:  []apiRequest{{status: 200}, {path: "/v1/cluster?consistency=stale", status: 200}},
	},
	{
		endpoint: "PATCH /v1/cluster", id: "setCluster", tag: clusterTag, write: true,
		summary: "Change settings. Fixed settings may be included with their present value. Send replicas alone, routes alone, and kind alone or with force.",
		body:    api.SettingsPatch{}, responses: responses{200: jsonOf(api.ChangeResponse{})},
		codes: []api.Code{api.CodeSettingFixed, api.CodeSettingGuarded, api.CodeUnsupported, api.CodeConflict, api.CodeHostTaken, api.CodeProxiesBehind},
		requests: []apiRequest{
			{body: `{"no_key":"any"}`, status: 200}, {body: `{"slot_bits":9}`, status: 409}, {body: `{"replicas":2}`, status: 400},
			{body: `{"direct":8388608}`, status: 200}, {body: `{"direct":1024}`, status: 400}, {body: `{"direct":0}`, status: 200},
			{body: `{"no_key":"any"}`, status: 200, headers: []string{"Idempotency-Key: a-1", "Stead-Actor: ann@desk"}},
		},
	},
	{
		endpoint: "GET /v1/members", id: "listMembers", tag: clusterTag,
		summary:   "List the members, including those that have been added but have not joined yet.",
		responses: responses{200: jsonOf(api.MemberList{})},
		requests:  []apiRequest{{status: 200}},
	},
	{
		endpoint: "POST /v1/members", id: "addMember", tag: clusterTag, write: true,
		summary: "Add a member, or replace one. The new member joins step by step once it runs.",
		body:    api.MemberAdd{}, responses: responses{202: jsonOf(api.Member{})},
		codes:    []api.Code{api.CodeMemberNameKnown, api.CodeMemberUnknown, api.CodeMemberAlive, api.CodeMemberBusy, api.CodeMembersFull},
		requests: []apiRequest{{body: `{"name":"c2"}`, status: 202}, {body: `{"name":"c 2"}`, status: 400}, {body: `{"name":"c3","replaces":"c9"}`, status: 404}},
	},
	{
		endpoint: "DELETE /v1/members/{id}", id: "removeMember", tag: clusterTag, write: true,
		summary: "Remove a member by id or name, or withdraw one that has not joined yet.",
		body:    struct{}{}, responses: responses{204: nothing},
		codes:    []api.Code{api.CodeMemberUnknown, api.CodeLastMember, api.CodeQuorumAtRisk, api.CodeMemberBusy},
		requests: []apiRequest{{path: "/v1/members/c2", status: 204}, {path: "/v1/members/c9", status: 404}, {path: "/v1/members/c1", status: 409}},
	},
	{
		endpoint: "POST /v1/leader/transfer", id: "transferLeader", tag: clusterTag,
		summary: "Transfer leadership to a member, or to one that Raft chooses.",
		body:    api.LeaderTransfer{}, responses: responses{204: nothing}, codes: []api.Code{api.CodeConflict},
		requests: []apiRequest{{body: `{"to":"c1"}`, status: 204}, {body: `{"to":"c9"}`, status: 400}},
	},
	{
		endpoint: "POST /v1/leader/check", id: "checkCommit", tag: clusterTag,
		summary: "Commit a log entry that changes nothing, within 5 s.",
		body:    struct{}{}, responses: responses{204: nothing},
		requests: []apiRequest{{status: 204}},
	},
	{
		endpoint: "POST /v1/peers", id: "exchangePeers", tag: clusterTag,
		summary: "Between members: their ids and addresses.",
		body:    api.Peers{}, open: true, responses: responses{200: jsonOf(api.Peers{})}, codes: []api.Code{api.CodeConflict},
		requests: []apiRequest{{status: 200, body: `{"self":{"id":"c9-0123456789abcdef","name":"c9","api":"http://127.0.0.1:1009","raft":"127.0.0.1:1010",` +
			`"boot":1,"has_state":false,"expect":1,"level":17,"applied":0,"bootstrap":"0"},"known":[]}`}},
	},
	{
		endpoint: "DELETE /v1/nodes/{id}", id: "removeNode", tag: nodesTag, query: []string{"force"}, write: true,
		summary: "Remove a node.",
		body:    struct{}{}, responses: responses{200: jsonOf(api.ChangeResponse{})},
		codes:    []api.Code{api.CodeNodeUnknown, api.CodeLastCopy, api.CodeLastNode},
		requests: []apiRequest{{path: "/v1/nodes/n2?force=lossy", status: 200}, {path: "/v1/nodes/n2", status: 404}, {path: "/v1/nodes/n1?force=no", status: 400}},
	},
	{
		endpoint: "GET /v1/snapshot", id: "saveSnapshot", tag: clusterTag, query: []string{"consistency", "scope"},
		summary:   "Save the control plane's whole state, including the hash key.",
		responses: responses{200: {api.TypeSnapshot: nil}}, codes: []api.Code{api.CodeOverloaded},
		requests: []apiRequest{{status: 200}, {path: "/v1/snapshot?consistency=stale&scope=service", status: 200}},
	},
	{
		endpoint: "PUT /v1/snapshot", id: "restoreSnapshot", tag: clusterTag, query: []string{"other", "scope"}, data: api.TypeSnapshot,
		summary:   "Replace the whole state by a snapshot. This starts a new generation, in which slots wait for their nodes' reports.",
		responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeSnapshotDamaged, api.CodeWrongCluster, api.CodeConflict, api.CodeServiceMismatch, api.CodeUnsupported, api.CodeOverloaded, api.CodeServiceUnknown, api.CodeHostTaken},
		requests: []apiRequest{{body: "no snapshot", status: 400}, {path: "/v1/snapshot?force=new-cluster", body: "@/v1/snapshot", status: 409}, {body: "@/v1/snapshot", status: 200}},
	},
	{
		endpoint: "GET /livez", id: "livez", tag: processTag, summary: "Respond if the process runs.",
		responses: responses{200: text}, requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "GET /readyz", id: "readyz", tag: processTag,
		summary:   "Respond with 200 if the member has contact with the leader and follows its log.",
		responses: responses{200: text}, requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "GET /metrics", id: "metrics", tag: processTag, summary: "The member's metrics, for Prometheus (docs/reference/metrics.md).",
		responses: responses{200: text}, requests: []apiRequest{{status: 200}},
	},
}
