package openapi

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
)

const withProgress = " It takes as long as the node needs. With Accept: text/event-stream, a response that is not ready within half a second is a " +
	"stream of events: progress has a KeyProgress, and the last event is result or problem."

var keyChangeCodes = []api.Code{
	api.CodeKeyUnknown, api.CodeUnsupported, api.CodeOutcomeUnknown, api.CodeOwnerDown, api.CodeSlotMoving, api.CodeTooFewInSync, api.CodeStorageFull,
	api.CodeBadKey, api.CodeKeyFull, api.CodeOtherLife,
}

// namedLifeCodes are those of a request that names a life, and does not otherwise need the key's node.
var namedLifeCodes = []api.Code{api.CodeOtherLife, api.CodeKeyUnknown, api.CodeOwnerDown, api.CodeSlotMoving, api.CodeTooFewInSync, api.CodeConflict}

var copyOperations = []operation{
	{
		endpoint: "POST /v1/keys/copy", id: "copyKey", tag: keysTag, write: true,
		summary: "Copy the state of a key to another key, as a whole or not at all." + withProgress,
		body:    api.KeyCopy{}, responses: responses{200: {api.TypeJSON: api.KeyCopied{}, api.TypeEvents: api.KeyProgress{}}}, codes: keyChangeCodes,
		node: nodeResponses{keychange.CopyName: map[string]any{"result": api.KeyCopied{Bytes: 4096}}, keychange.DigestName: keychange.Digest{}},
		requests: []apiRequest{
			{body: `{"from": "acme", "to": "a%20b", "replace": true}`, status: 200},
			{body: `{"from": "acme", "to": "acme"}`, status: 400}, {body: `{"from": "a b", "to": "c"}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/keys/delete", id: "deleteKey", tag: keysTag, write: true,
		summary: "Delete the state and the alarms of a key." + withProgress,
		body:    api.KeyDelete{}, responses: responses{200: {api.TypeJSON: api.KeyDeleted{}, api.TypeEvents: api.KeyProgress{}}}, codes: keyChangeCodes,
		node: nodeResponses{keychange.DeleteName: map[string]any{"result": keychange.Deleted{Found: true, Alarms: 2}}},
		requests: []apiRequest{
			{body: `{"key": "acme"}`, status: 200}, {body: `{"key": ""}`, status: 400}, {body: `{"key": "acme", "life": ""}`, status: 400},
		},
	},
}
