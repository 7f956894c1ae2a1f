package openapi

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
)

var archivedChange = api.ArchivedChange{ID: "1.1.7", Time: time.Unix(1, 0).UTC(), Kind: api.ArchivedWrite, Requests: []string{"4bf92f35"}, Bytes: 4096}

var restoreOperations = []operation{
	{
		endpoint: "GET /v1/archive/history", id: "listArchivedChanges", tag: keysTag,
		summary:   "List the changes that the archive has of a key, newest first. The key may be deleted.",
		query:     []string{"key", "key_hex", "changes_since", "changes_until", "limit", "next_keys"},
		responses: responses{200: jsonOf(api.ArchiveHistory{})},
		codes: []api.Code{
			api.CodeKeyUnknown, api.CodeBadKey, api.CodeNotRestorable, api.CodeUnsupported, api.CodeOwnerDown, api.CodeSlotMoving, api.CodeStorageFailed,
		},
		node: nodeResponses{keychange.HistoryName: map[string]any{"result": api.ArchiveHistory{Key: "acme", Changes: []api.ArchivedChange{archivedChange}}}},
		requests: []apiRequest{
			{path: "/v1/archive/history?key=acme&limit=5&since=2026-01-01T00:00:00Z", status: 200},
			{path: "/v1/archive/history?key=acme&until=yesterday", status: 400},
		},
	},
	{
		endpoint: "POST /v1/archive/plans", id: "planRestores", tag: keysTag,
		summary: "Show what the restore of some keys would do, and change nothing. The plan of a key that cannot be restored has a problem." + withProgress,
		body:    api.RestoreRequest{}, responses: responses{200: {api.TypeJSON: api.RestorePlans{}, api.TypeEvents: api.KeyProgress{}}},
		codes: []api.Code{api.CodeBadKey, api.CodeUnsupported},
		node: nodeResponses{keychange.PlanName: map[string]any{"result": api.RestorePlans{Plans: []api.RestorePlan{
			{Key: "acme", Restore: &api.Restore{ID: "restore-1", Key: "acme", Point: "1.1.7"}, Last: &archivedChange, Bytes: 4096},
		}}}},
		requests: []apiRequest{
			{body: `{"keys": ["acme"], "before": "4bf92f35"}`, status: 200},
			{body: `{"keys": ["acme"]}`, status: 400}, {body: `{"keys": ["a", "b"], "undo": true, "as": "c"}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/archive/restore", id: "restoreKey", tag: keysTag, write: true,
		summary: "Return a key to the moment of a plan, as a whole or not at all." + withProgress,
		body:    api.Restore{}, responses: responses{200: {api.TypeJSON: api.Restored{}, api.TypeEvents: api.KeyProgress{}}},
		codes: append([]api.Code{api.CodeNotRestorable, api.CodeStorageFailed}, keyChangeCodes...),
		node:  nodeResponses{keychange.RestoreName: map[string]any{"result": api.Restored{Key: "acme", ID: "restore-1", Bytes: 4096}}},
		requests: []apiRequest{
			{body: `{"id": "restore-1", "key": "acme", "point": "1.1.7"}`, status: 200}, {body: `{"key": "acme"}`, status: 400},
		},
	},
}
