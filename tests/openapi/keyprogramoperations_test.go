package openapi

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/keylist"
)

var programChanged = responses{200: {api.TypeJSON: api.ProgramChanged{}, api.TypeEvents: api.KeyProgress{}}}

var keyProgramOperations = []operation{
	{
		endpoint: "POST /v1/keys/conditions", id: "readKeyConditions", tag: keysTag, query: []string{"consistency"},
		summary: "Say for some keys whether they serve, which release they run, and where their sites are. This changes nothing, and wakes no key.",
		body:    api.KeyConditionQuery{}, responses: responses{200: jsonOf(api.KeyConditions{})},
		node: nodeResponses{keylist.ConditionsName: api.KeyConditions{Keys: []api.KeyCondition{
			{Key: "acme", State: api.ProgramAwake, Program: "notes", Release: 1},
		}}},
		requests: []apiRequest{{body: `{"keys": ["acme"]}`, status: 200}, {body: `{"keys": []}`, status: 400}, {body: `{"keys": ["a b"]}`, status: 400}},
	},
	{
		endpoint: "POST /v1/keys/restart", id: "restartKey", tag: keysTag, write: true,
		summary: "Stop the program of a key, and forget its crashes. The next request starts it. The sidecars need --per-key." + withProgress,
		body:    api.KeyRestart{}, responses: programChanged, codes: keyChangeCodes,
		node:     nodeResponses{keychange.RestartName: api.ProgramChanged{Key: "acme"}},
		requests: []apiRequest{{body: `{"key": "acme"}`, status: 200}, {body: `{"key": ""}`, status: 400}},
	},
	{
		endpoint: "POST /v1/keys/variables", id: "setKeyVariables", tag: keysTag, write: true,
		summary: "Set or remove variables of a key, and stop its program. The sidecars need --per-key and --allow-deploy." + withProgress,
		body:    api.KeyVariables{}, responses: programChanged, codes: keyChangeCodes,
		node: nodeResponses{keychange.VariablesName: api.ProgramChanged{Key: "acme"}},
		requests: []apiRequest{
			{body: `{"key": "acme", "env": ["PLAN=pro", "PORT=1"], "unset": ["TRIAL"]}`, status: 200},
			{body: `{"key": "acme"}`, status: 400}, {body: `{"key": "acme", "env": ["STEAD_KEY=a"]}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/keys/remove-files", id: "removeKeyFiles", tag: keysTag, write: true,
		summary: "Remove files of a key on all replicas, and stop its program. It follows no link, and works on a full disk. " +
			"A request that is repeated with its Idempotency-Key removes nothing more. The sidecars need --per-key." + withProgress,
		body:      api.FileRemoval{},
		responses: responses{200: {api.TypeJSON: api.FilesRemoved{}, api.TypeEvents: api.KeyProgress{}}},
		codes:     append([]api.Code{api.CodePrecondition, api.CodeConflict}, keyChangeCodes...),
		node: nodeResponses{keychange.RemoveFilesName: api.FilesRemoved{
			Key: "acme", Count: 1, Bytes: 4096, Files: []api.KeyFile{{Name: "app.log", Kind: "file", Bytes: 4096}},
		}},
		requests: []apiRequest{
			{body: `{"key": "acme", "paths": ["app.log"], "dry_run": true}`, status: 200},
			{body: `{"key": "acme", "paths": ["app.log", "tmp/a%20b"], "recursive": true, "allow_final": true}`, status: 200},
			{body: `{"key": "acme", "paths": []}`, status: 400}, {body: `{"key": "acme", "paths": ["../a"]}`, status: 400},
		},
	},
	{
		endpoint: "GET /v1/keys/releases", id: "countReleases", tag: keysTag,
		summary:   "Count the keys and requests of each release. The numbers lack the keys of the slots that the response names as missing.",
		responses: responses{200: jsonOf(api.ReleaseCounts{})},
		requests:  []apiRequest{{status: 200}},
	},
}
