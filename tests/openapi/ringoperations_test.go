package openapi

import "github.com/stead-io/stead/api"

// pastCodes returns the problems with a point of the history.
func pastCodes() []api.Code {
	return []api.Code{api.CodeVersionUnknown, api.CodeVersionGone, api.CodeChangeUnknown, api.CodeChangeGone}
}

// ringOperations are those on the ring and on slots.
var ringOperations = []operation{
	{
		endpoint: "GET /v1/ring", id: "pollRing", tag: ringTag, managed: true, query: []string{"after", "wait", "consistency", "If-None-Match", api.HeaderMembers},
		summary: "Get the ring in a form that Accept lists. With after, the response waits for a newer ring. Every member responds.",
		responses: responses{
			200: {api.TypeJSON: api.RingJSON{}, api.TypeRing: nil, api.TypeRingDelta: api.RingDelta{}},
			204: nothing, 304: nothing,
		},
		codes: []api.Code{api.CodeNotAcceptable, api.CodeVersionGone},
		requests: []apiRequest{
			{status: 200},
			{status: 200, headers: []string{"Accept: " + api.TypeRing}},
			{path: "/v1/ring?after=1-1", status: 200, headers: []string{"Accept: " + api.TypeRingDelta}},
			{path: "/v1/ring?after=VERSION&wait=1ms", status: 204},
			{path: "/v1/ring?after=1-1000000&wait=1ms", status: 410},
			{path: "/v1/ring?version=1-1", status: 400},
			{status: 304, headers: []string{"If-None-Match: *"}},
			{status: 406, headers: []string{"Accept: text/html"}},
			{path: "/v1/ring?after=0-1", status: 410, headers: []string{"Accept: " + api.TypeRingDelta}},
		},
	},
	{
		endpoint: "GET /v1/ring/versions", id: "listVersions", tag: ringTag, query: []string{"before", "limit", "consistency"},
		summary:   "List the ring versions in the history, newest first.",
		responses: responses{200: jsonOf(api.VersionList{})},
		requests:  []apiRequest{{status: 200}, {path: "/v1/ring/versions?before=3&limit=1", status: 200}, {path: "/v1/ring/versions?limit=0", status: 400}},
	},
	{
		endpoint: "GET /v1/ring/versions/{version}", id: "showVersion", tag: ringTag, query: []string{"consistency"},
		summary:   "Show one ring version, with its digest.",
		responses: responses{200: jsonOf(api.RingVersion{})}, codes: []api.Code{api.CodeVersionUnknown, api.CodeVersionGone},
		requests: []apiRequest{{path: "/v1/ring/versions/2", status: 200}, {path: "/v1/ring/versions/9999", status: 404}},
	},
	{
		endpoint: "GET /v1/ring/changes", id: "listChanges", tag: ringTag,
		query:     []string{"before", "limit", "change_kinds", "change_node", "actor", "changes_since", "changes_until", "no_data", "people", "consistency"},
		summary:   "List the changes in the history, newest first. The response repeats the filter.",
		responses: responses{200: jsonOf(api.ChangeList{})}, codes: []api.Code{api.CodeChangeGone, api.CodeVersionUnknown, api.CodeVersionGone},
		requests: []apiRequest{
			{status: 200},
			{path: "/v1/ring/changes?before=3&limit=1", status: 200},
			{path: "/v1/ring/changes?kind=register,drain&node=n1&actor=ann&since=2020-01-01T00:00:00Z&until=2999-01-01T00:00:00Z&no_data=true&people=true", status: 200},
			{path: "/v1/ring/changes?kind=typo", status: 400},
			{path: "/v1/ring/changes?since=2999-01-01T00:00:00Z", status: 404},
			{path: "/v1/ring/changes?until=2020-01-01T00:00:00Z", status: 410},
		},
	},
	{
		endpoint: "GET /v1/ring/changes/{id}", id: "showChange", tag: ringTag, query: []string{"consistency"},
		summary:   "Show one change, with the replicas that it planned for each slot.",
		responses: responses{200: jsonOf(api.Change{})}, codes: []api.Code{api.CodeChangeUnknown, api.CodeChangeGone},
		requests: []apiRequest{{path: "/v1/ring/changes/2", status: 200}, {path: "/v1/ring/changes/9999", status: 404}},
	},
	{
		endpoint: "POST /v1/ring/changes/{id}/cancel", id: "cancelChange", tag: ringTag, write: true, managed: true,
		summary: "End a running change. Slots that have not moved yet stay where they are.",
		body:    struct{}{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeChangeUnknown, api.CodeChangeGone, api.CodeConflict},
		requests: []apiRequest{{path: "/v1/ring/changes/CHANGE/cancel", status: 200}, {path: "/v1/ring/changes/1/cancel", status: 409}, {path: "/v1/ring/changes/soon/cancel", status: 400}},
	},
	{
		endpoint: "GET /v1/ring/diff", id: "diffRing", tag: ringTag, query: []string{"from", "to", "change", "consistency"},
		summary:   "Show the difference between two versions or changes.",
		responses: responses{200: jsonOf(api.RingDiff{})},
		codes:     []api.Code{api.CodeVersionUnknown, api.CodeVersionGone, api.CodeChangeUnknown, api.CodeChangeGone, api.CodeConflict},
		requests:  []apiRequest{{path: "/v1/ring/diff?from=1", status: 200}, {path: "/v1/ring/diff?from=c1&to=c2", status: 200}, {path: "/v1/ring/diff?change=c2", status: 200}, {status: 400}},
	},
	{
		endpoint: "GET /v1/ring/locate", id: "locateKey", tag: ringTag, query: []string{"key", "key_hex", "at", "at_version", "consistency"},
		summary:   "Show which node has a key, or which one had it at a point of the history.",
		responses: responses{200: jsonOf(api.Location{})}, codes: append(pastCodes(), api.CodeBadKey),
		requests: []apiRequest{
			{path: "/v1/ring/locate?key=acme", status: 200},
			{path: "/v1/ring/locate?key_hex=ff00", status: 200},
			{path: "/v1/ring/locate?key=acme&at=c2", status: 200},
			{path: "/v1/ring/locate?key=acme&version=1-1", status: 200},
			{status: 400},
			{path: "/v1/ring/locate?key=acme&at=2999-01-01T00:00:00Z", status: 404},
			{path: "/v1/ring/locate?key=acme&at=2020-01-01T00:00:00Z", status: 410},
		},
	},
	{
		endpoint: "GET /v1/ring/primaries", id: "showPrimaries", tag: ringTag, query: []string{"at", "at_version", "consistency"},
		summary:   "Show the nodes and the primary of each slot at a point of the history; by default at present.",
		responses: responses{200: jsonOf(api.RingPrimaries{})}, codes: pastCodes(),
		requests: []apiRequest{
			{status: 200},
			{path: "/v1/ring/primaries?at=c2", status: 200},
			{path: "/v1/ring/primaries?at=Tuesday", status: 400},
			{path: "/v1/ring/primaries?version=9999", status: 404},
			{path: "/v1/ring/primaries?at=2020-01-01T00:00:00Z", status: 410},
		},
	},
	{
		endpoint: "GET /v1/ring/moves", id: "listKeyMoves", tag: ringTag, query: []string{"key", "key_hex", "before", "limit", "consistency"},
		summary:   "List the moves of a key to other primaries, newest first, each with its cause and actor.",
		responses: responses{200: jsonOf(api.KeyMoveList{})}, codes: []api.Code{api.CodeBadKey},
		requests: []apiRequest{{path: "/v1/ring/moves?key=acme", status: 200}, {path: "/v1/ring/moves?key_hex=ff00&before=2&limit=1", status: 200}, {status: 400},
			{path: "/v1/ring/moves?key=acme&until=2020-01-01T00:00:00Z", status: 400}},
	},
	{
		endpoint: "GET /v1/ring/timeline", id: "showTimeline", tag: ringTag, query: []string{"first_time", "last_time", "consistency"},
		summary:   "Show how many slots each node has served, at up to 240 evenly spaced times.",
		responses: responses{200: jsonOf(api.RingTimeline{})}, codes: []api.Code{api.CodeVersionUnknown, api.CodeVersionGone},
		requests: []apiRequest{
			{status: 200},
			{path: "/v1/ring/timeline?since=2020-01-01T00:00:00Z&until=2999-01-01T00:00:00Z", status: 200},
			{path: "/v1/ring/timeline?since=2999-01-01T00:00:00Z", status: 404},
			{path: "/v1/ring/timeline?until=2020-01-01T00:00:00Z", status: 410},
		},
	},
	{
		endpoint: "POST /v1/ring/explain", id: "explainRequest", tag: ringTag, query: []string{"consistency"},
		summary: "Show to which node a request of a client would go, and why. Changes nothing.",
		body:    api.ExplainRequest{}, responses: responses{200: jsonOf(api.Explanation{})}, codes: []api.Code{api.CodeNoKey, api.CodeBadKey, api.CodeBadRequest, api.CodeNoRoute, api.CodeAmbiguousPath},
		requests: []apiRequest{
			{body: `{"target":"/x","headers":["X-Shard-Key: acme"]}`, status: 200},
			{body: `{"method":"PUT","target":"/kv/acme","body":"{}"}`, status: 200},
			{body: `{"target":"/x"}`, status: 400},
			{body: `{"headers":["X-Shard-Key: acme"]}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/ring/rebalance", id: "rebalanceRing", tag: ringTag, write: true,
		summary: "Distribute the slots evenly. With state none, this also moves slots away from nodes with on_down wait, without their state.",
		body:    api.Rebalance{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeNoNodes},
		requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "POST /v1/ring/plan", id: "planRing", tag: ringTag, write: true,
		summary: "Show what changes of nodes would do to the ring. With apply, make them, as one change. " +
			"To apply exactly the plan that you saw, send its digest as expect. A replayed response lacks nodes, minimum and modulo.",
		body: api.PlanRequest{}, responses: responses{200: jsonOf(api.RingPlan{})},
		codes: []api.Code{api.CodePlanStale, api.CodeNodeUnknown, api.CodeLastCopy, api.CodeLastNode, api.CodeAddressRefused,
			api.CodeAddressInUse, api.CodeNoNodes},
		requests: []apiRequest{
			{body: `{"add":[{"id":"n7","weight":2}],"drain":["n2"],"weights":{"n1":3}}`, status: 200},
			{body: `{"weights":{"n1":3},"apply":true}`, status: 200},
			{body: `{"weights":{"n1":4},"apply":true,"expect":"00"}`, status: 412},
			{body: `{"drain":["n1"],"remove":["n1"]}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/ring/rollback", id: "rollbackRing", tag: ringTag, write: true,
		summary: "Return every slot to its primary of an earlier change, version or time, or refuse. With dry_run, only show the result.",
		body:    api.RollbackRequest{}, responses: responses{200: jsonOf(api.RingPlan{})},
		codes: []api.Code{api.CodePlanStale, api.CodeChangeUnknown, api.CodeChangeGone, api.CodeVersionUnknown, api.CodeVersionGone, api.CodeConflict, api.CodeUnsupported},
		requests: []apiRequest{
			{body: `{"at":"1-9","dry_run":true}`, status: 200}, {body: `{"change":9999}`, status: 404}, {body: `{"at":"1-1"}`, status: 409}, {body: `{}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/ring/changes", id: "recordDataChange", tag: ringTag, write: true,
		summary: "Put into the history what an operator does to the data on the nodes: first the cause, then the result.",
		body:    api.DataChange{}, responses: responses{200: jsonOf(api.ChangeResponse{})},
		codes:    []api.Code{api.CodeChangeUnknown, api.CodeChangeGone, api.CodeConflict},
		requests: []apiRequest{{body: `{"cause":"import"}`, status: 200}, {body: `{"change":2,"result":"failed"}`, status: 409}, {body: `{}`, status: 400}},
	},
	{
		endpoint: "GET /v1/events", id: "streamEvents", tag: ringTag, query: []string{"after", "Last-Event-ID"},
		summary:   "Stream what happens to changes, as server-sent events (docs/reference/control.md). data is an Event. Every member responds.",
		responses: responses{200: {api.TypeEvents: api.Event{}}}, codes: []api.Code{api.CodeUnsupported, api.CodeOverloaded},
		requests: []apiRequest{{status: 200}, {path: "/v1/events?after=1-1", status: 200}, {path: "/v1/events?after=x", status: 400}},
	},
	{
		endpoint: "GET /v1/slots", id: "pollSlots", tag: slotsTag, managed: true, query: []string{"cursor", "wait", "consistency"},
		summary: "Get the configurations of all slots. With after, the response waits for changes and contains only these. " +
			"Begin with the cursor of the registration. After a new generation, the response has all slots. Every member responds.",
		responses: responses{200: {api.TypeJSON: api.SlotFeed{}, api.TypeSlots: nil}, 204: nothing}, codes: []api.Code{api.CodeNotAcceptable, api.CodeVersionGone},
		requests: []apiRequest{
			{status: 200}, {status: 200, headers: []string{"Accept: " + api.TypeSlots}}, {path: "/v1/slots?after=1-1", status: 200}, {path: "/v1/slots?after=CURSOR&wait=1ms", status: 204},
			{path: "/v1/slots?after=1-1000000&wait=1ms", status: 410},
			{path: "/v1/slots?after=7", status: 400}, {status: 406, headers: []string{"Accept: text/html"}},
		},
	},
	{
		endpoint: "GET /v1/slots/{slot}", id: "showSlot", tag: slotsTag, query: []string{"consistency"},
		summary:   "Show one slot's configuration.",
		responses: responses{200: jsonOf(api.SlotConfig{})},
		requests:  []apiRequest{{path: "/v1/slots/7", status: 200}, {path: "/v1/slots/65536", status: 400}},
	},
	{
		endpoint: "POST /v1/slots/cas", id: "proposeSlots", tag: slotsTag, managed: true,
		summary: "For nodes: propose slot configurations. Each proposal is decided separately, and is accepted only for the slot's present epoch. " +
			"The request may be repeated. After 409 conflict, read the slots again: there is a new generation, or the leader delays the removal of a follower.",
		body: api.SlotProposals{}, open: true, responses: responses{200: jsonOf(api.ProposalResults{})},
		codes: []api.Code{api.CodeNodeUnknown, api.CodeUnknownSession, api.CodeRingGeometry, api.CodeConflict},
		requests: []apiRequest{
			{body: `{"node":"n1","session":"9-9","generation":1,"slot_bits":8,"proposals":[` +
				`{"slot":7,"base":9,"kind":"abort","primary":"n1","isr":[{"node":"n1"}]}]}`, status: 200},
			{body: `{"node":"n1","session":"0-0","generation":1,"slot_bits":8,"proposals":[` +
				`{"slot":7,"base":9,"kind":"abort","primary":"n1","isr":[{"node":"n1"}]}]}`, status: 409},
			{body: `{"node":"n1","session":"1-1","generation":1,"slot_bits":8,"proposals":[]}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/slots/recreate", id: "recreateSlots", tag: slotsTag, write: true, managed: true,
		summary:   "Let all slots begin empty whose stores have all been replaced. The history marks the change as lossy.",
		responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeConflict},
		requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "POST /v1/slots/{slot}/force", id: "forceSlot", tag: slotsTag, write: true, managed: true,
		summary: "Make a node the only holder of a slot that no node serves, whatever state it has. The history marks the change as lossy.",
		body:    api.SlotForce{}, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeNodeUnknown, api.CodeConflict, api.CodeSlotServed},
		requests: []apiRequest{{path: "/v1/slots/STRANDED/force", body: `{"node":"n1"}`, status: 200}, {path: "/v1/slots/7/force", body: `{"node":"n9"}`, status: 404}, {path: "/v1/slots/7/force", body: `{}`, status: 400}},
	},
}
