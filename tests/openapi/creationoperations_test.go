package openapi

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
)

var creationOperations = []operation{
	{
		endpoint: "POST /v1/keys/create", id: "createKey", tag: keysTag, write: true,
		summary: "Create a key with its program, variables, limits and hosts, as a whole or not at all. The nodes need --per-key." + withProgress,
		body:    api.KeyCreation{}, responses: responses{200: {api.TypeJSON: api.KeyCreated{}, api.TypeEvents: api.KeyProgress{}}},
		codes: []api.Code{
			api.CodeKeyExists, api.CodeHostTaken, api.CodeTooManyHosts, api.CodeTooManyLimits, api.CodeProxiesBehind, api.CodeUnsupported,
			api.CodeBadKey, api.CodeOutcomeUnknown, api.CodeOwnerDown, api.CodeOwnerTimeout, api.CodeSlotMoving, api.CodeTooFewInSync,
			api.CodeNotConfirmed, api.CodeStorageFull, api.CodeStateUnusable, api.CodeWriteUndone, api.CodeKeySuspended,
		},
		node: nodeResponses{
			strings.TrimPrefix(keychange.ReservePath, api.NodeKeysPath):        http.HandlerFunc(reserveUnlessTaken),
			strings.TrimPrefix(keychange.CreateReservedPath, api.NodeKeysPath): struct{}{},
		},
		requests: []apiRequest{
			{body: `{"key": "new", "program": "notes", "env": ["PLAN=pro"], "limits": {"rate": "50/s"}}`, status: 200},
			{body: `{"key": "taken"}`, status: 409},
			{body: `{"key": "a b"}`, status: 400}, {body: `{"key": "other", "env": ["PLAN"]}`, status: 400},
		},
	},
}

func reserveUnlessTaken(w http.ResponseWriter, r *http.Request) {
	var asked keychange.Reserve
	_ = json.NewDecoder(r.Body).Decode(&asked)
	_ = json.NewEncoder(w).Encode(keychange.Reserved{Exists: asked.Key == "taken", Life: "20270102T030405.000006Z"})
}
