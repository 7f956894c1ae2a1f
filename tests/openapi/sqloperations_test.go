package openapi

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysql"
)

var sqlOperations = []operation{{
	endpoint: "POST /v1/keys/sql", id: "queryKeys", tag: keysTag, node: nodeResponses{"sql": http.HandlerFunc(respondToQuery)},
	summary: "Run an SQL statement that reads the SQLite database of a key, or that of each key. Each line of the response is a QueryEvent. " +
		"With all, keys and slots can fail although the status is 200. Every member responds.",
	body: api.KeyQuery{}, responses: responses{200: {api.TypeLines: api.QueryEvent{}}},
	codes: []api.Code{
		api.CodeKeyUnknown, api.CodeQueryFailed, api.CodeQueryTimeout, api.CodeQueryTooLarge, api.CodeUnsupported, api.CodeOverloaded,
		api.CodeSlotUnassigned, api.CodeSlotMoving, api.CodeOwnerDown,
	},
	requests: []apiRequest{
		{body: `{"sql":"SELECT a, b FROM t","key":"acme","timeout":"1s"}`, status: 200},
		{body: `{"sql":"SELECT a, b FROM t","all":true}`, status: 200},
		{body: `{"sql":"SELECT a, b FROM t","key":"k0"}`, status: 422},
		{body: `{"sql":"SELECT a, b FROM t"}`, status: 400},
		{body: `{"sql":"SELECT a, b FROM t","key":"acme","timeout":"1h"}`, status: 400},
	},
}}

// respondToQuery is a node that has the key kN in each slot N. Statements fail for k0.
func respondToQuery(w http.ResponseWriter, r *http.Request) {
	var request keysql.Request
	_ = json.NewDecoder(r.Body).Decode(&request)
	for _, from := range request.Slots {
		frame, rows := keysql.Frame{Slot: from.Slot, Key: request.Key, Columns: []string{"a", "b"}}, `[[1,"x"],[null,{"blob_hex":"ff"}]]`
		if request.All {
			frame.Key = fmt.Sprint("k", from.Slot)
		}
		if frame.Key == "k0" {
			frame.Error, rows = api.NewProblem(api.CodeQueryFailed, "no such table: t"), ""
		}
		_ = keysql.WriteFrame(w, frame, api.QueryRows(rows))
		_ = keysql.WriteFrame(w, keysql.Frame{Slot: from.Slot}, nil)
	}
}
