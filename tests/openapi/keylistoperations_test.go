package openapi

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keylist"
)

var keyListOperations = []operation{
	{
		endpoint: "GET /v1/keys", id: "listKeys", tag: keysTag, query: []string{"prefix", "prefix_hex", "key_order", "keys", "next_keys"},
		summary:   "List the keys that have state. The page lacks the keys of the slots that it names as missing.",
		responses: responses{200: jsonOf(api.KeyPage{})}, codes: []api.Code{api.CodeUnsupported},
		node: nodeResponses{keylist.ListName: http.HandlerFunc(listTwoKeys)},
		requests: []apiRequest{
			{status: 200}, {path: "/v1/keys?prefix=a&sort=written&limit=1", status: 200},
			{path: "/v1/keys?sort=size", status: 400}, {path: "/v1/keys?limit=0", status: 400}, {path: "/v1/keys?limit=10001", status: 400},
			{path: "/v1/keys?after=acme", status: 400}, {path: "/v1/keys?prefix_hex=a", status: 400},
		},
	},
	{
		endpoint: "GET /v1/keys/show", id: "showKey", tag: keysTag, query: []string{"key", "key_hex", "consistency"},
		summary:   "Describe a key: its files, replicas, alarms, limits, program and requests. This does not wake the key.",
		responses: responses{200: jsonOf(api.KeyDetail{})}, codes: []api.Code{api.CodeBadKey, api.CodeKeyUnknown, api.CodeOwnerDown, api.CodeUnsupported},
		node: nodeResponses{
			keylist.ShowName:  api.KeyDetail{KeySummary: api.KeySummary{Key: "acme", Bytes: 4096, Node: "n1"}, HasState: true},
			keylist.FilesName: api.KeyDetail{Files: []api.KeyFile{{Name: "acme.db", Kind: "database", Bytes: 4096}}, Process: &api.KeyProcess{}},
		},
		requests: []apiRequest{{path: "/v1/keys/show?key=acme", status: 200}, {status: 400}},
	},
	{
		endpoint: "GET /v1/keys/logs", id: "readKeyLog", tag: keysTag, query: []string{"key", "key_hex", "lines", "next_lines", "lines_since"},
		summary:   "Return the last lines that a key's program has written, with its starts and stops. The sidecars need --per-key.",
		responses: responses{200: jsonOf(api.KeyLog{})}, codes: []api.Code{api.CodeBadKey, api.CodeKeyUnknown, api.CodeOwnerDown, api.CodeUnsupported},
		node:     nodeResponses{keylist.LogsName: api.KeyLog{Lines: []api.KeyLogLine{{Time: time.Now(), Text: "ready"}}, Node: "n1", Next: "1-1"}},
		requests: []apiRequest{{path: "/v1/keys/logs?key=acme", status: 200}, {path: "/v1/keys/logs?key=acme&limit=1001", status: 400}},
	},
	{
		endpoint: "GET /v1/keys/usage", id: "readUsage", tag: keysTag, query: []string{"key", "key_hex", "month", "first_day", "last_day", "next_keys"},
		summary:   "Return what a key, or without one each key, has used on each day. The sidecars need --per-key.",
		responses: responses{200: jsonOf(api.UsagePage{})}, codes: []api.Code{api.CodeBadKey, api.CodeOwnerDown, api.CodeUnsupported},
		node:     nodeResponses{keylist.UsageName: http.HandlerFunc(reportUsage)},
		requests: []apiRequest{{path: "/v1/keys/usage?key=acme&from=2027-01-01&to=2027-01-01", status: 200}, {path: "/v1/keys/usage?month=1", status: 400}},
	},
}

func reportUsage(w http.ResponseWriter, r *http.Request) {
	var query keylist.UsageQuery
	_ = json.NewDecoder(r.Body).Decode(&query)
	counts, seconds := []int64{1}, []float64{0.5}
	_ = json.NewEncoder(w).Encode(map[api.Slot][]api.KeyUsage{query.Slots[0]: {{
		Key: "acme", Requests: counts, BytesIn: counts, BytesOut: counts, AwakeSeconds: seconds, CPUSeconds: seconds, StoredBytes: counts,
	}}})
}

func listTwoKeys(w http.ResponseWriter, r *http.Request) {
	var query keylist.Query
	_ = json.NewDecoder(r.Body).Decode(&query)
	keys := []keylist.Entry{{Key: []byte("acme"), Bytes: 4096, Written: 1}, {Key: []byte("a b"), Bytes: 8192}}
	_ = json.NewEncoder(w).Encode(keylist.Result{Keys: keys, Slots: query.Slots, Total: api.KeyTotal{Keys: 2, Bytes: 12288}})
}
