package contract

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

const sample = `{
	"paths": {"/v1/items/{id}": {"post": {
		"parameters": [{"$ref": "#/components/parameters/limit"}, {"name": "sort", "in": "query", "schema": {"type": "string", "enum": ["a"]}}],
		"requestBody": {"required": true, "content": {"application/json": {"schema": {"$ref": "#/components/schemas/Item"}}}},
		"responses": {
			"200": {"headers": {"Stead-Index": {"schema": {"type": "integer"}}}, "content": {
				"application/json": {"schema": {"$ref": "#/components/schemas/Items"}},
				"` + api.TypeLines + `": {"schema": {"$ref": "#/components/schemas/Item"}},
				"text/event-stream": {"schema": {"$ref": "#/components/schemas/Item"}}
			}},
			"204": {},
			"default": {"content": {"application/problem+json": {"schema": {"$ref": "#/components/schemas/Problem"}}}}
		}
	}}},
	"components": {
		"parameters": {"limit": {"name": "limit", "in": "query", "schema": {"type": "integer", "minimum": 1}}},
		"schemas": {
			"Items": {"type": "array", "items": {"$ref": "#/components/schemas/Item"}},
			"Item": {"type": "object", "required": ["n"], "properties": {
				"n": {"type": "integer", "minimum": 1, "maximum": 9},
				"kind": {"type": "string", "enum": ["a"]},
				"name": {"$ref": "#/components/schemas/Name", "maxLength": 2},
				"on": {"type": "boolean"},
				"time": {"type": "string", "format": "date-time"},
				"data": {"type": "string", "contentEncoding": "base64"},
				"meta": {"type": "object", "additionalProperties": {"type": "string"}}
			}},
			"Name": {"type": "string", "pattern": "^a+$"},
			"Problem": {"type": "object", "required": ["code"], "properties": {"code": {"type": "string"}}}
		}
	}
}`

func parseSample(t *testing.T) *Document {
	d, err := Parse([]byte(sample))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// wantError expects an error with a text, or none if the text is empty.
func wantError(t *testing.T, input string, err error, want string) {
	t.Helper()
	isMissing := err == nil && want != ""
	isOther := err != nil && (want == "" || !strings.Contains(err.Error(), want))
	if isMissing || isOther {
		t.Errorf("%s: got %v, want %q", input, err, want)
	}
}

func TestCheckSchema(t *testing.T) {
	d := parseSample(t)
	f := func(raw, want string) {
		t.Helper()
		wantError(t, raw, d.CheckSchema("Items", []byte(raw)), want)
	}
	f(`[{"n":1,"kind":"a","name":"aa","on":true,"time":"2030-01-31T08:00:00Z","data":"AA==","meta":{"x":"y"}}]`, "")
	f(`[`, "not JSON")
	f(`{}`, "want array")
	f(`null`, "want array")
	f(`[{"n":1},{}]`, "'/1': missing property 'n'")
	f(`[{"n":0}]`, "'/0/n': minimum")
	f(`[{"n":10}]`, "'/0/n': maximum")
	f(`[{"n":1.5}]`, "want integer")
	f(`[{"n":1,"m":1}]`, "'m' not allowed")
	f(`[{"n":1,"kind":"b"}]`, "/0/kind")
	f(`[{"n":1,"name":"b"}]`, "does not match")
	f(`[{"n":1,"name":"aaa"}]`, "maxLength")
	f(`[{"n":1,"on":1}]`, "want boolean")
	f(`[{"n":1,"time":"today"}]`, "date-time")
	f(`[{"n":1,"data":"?"}]`, "base64")
	f(`[{"n":1,"meta":{"x":1}}]`, "'/0/meta/x': got number")
}

func TestCheckRequest(t *testing.T) {
	d := parseSample(t)
	f := func(target, body, want string) {
		t.Helper()
		wantError(t, target+" "+body, d.CheckRequest(httptest.NewRequest(http.MethodPost, target, nil), []byte(body)), want)
	}
	f("/v1/items/7?limit=1&sort=a", `{"n":1}`, "")
	f("/v1/other", `{"n":1}`, "the route is not described")
	f("/v1/items/7?limit=0", `{"n":1}`, "parameter limit")
	f("/v1/items/7?sort=b", `{"n":1}`, "parameter sort")
	f("/v1/items/7?other=1", `{"n":1}`, "parameter other: it is not described")
	f("/v1/items/7", ``, "the body is missing")
	f("/v1/items/7", `{"n":-1}`, "minimum")
}

func TestCheckResponse(t *testing.T) {
	d, index := parseSample(t), []string{"7"}
	f := func(status int, kind, body, want string) {
		t.Helper()
		response := &http.Response{
			Request: httptest.NewRequest(http.MethodPost, "/v1/items/7", nil), StatusCode: status,
			Header: http.Header{"Content-Type": {kind}, api.HeaderIndex: index},
		}
		wantError(t, body, d.CheckResponse(response, []byte(body)), want)
	}
	f(200, api.TypeJSON, `[]`, "")
	f(200, api.TypeJSON, `{}`, "want array")
	f(200, "text/html", `<p>`, `"text/html" is not described`)
	f(201, api.TypeJSON, `[]`, "status 201 is not described")
	f(204, "", ``, "")
	f(204, api.TypeJSON, `[]`, "is not described")
	f(503, api.ProblemType, `{"code":"no_leader"}`, "")
	f(503, api.ProblemType, `{}`, "missing property 'code'")
	f(200, api.TypeLines, "{\"n\":1}\n{\"n\":0}\n", "minimum")
	f(200, api.TypeEvents, "event: progress\ndata: {\"n\":1}\n\nevent: result\ndata: []\n\ndata: {\"n\":1}\n\ndata: {\"n", "")
	f(200, api.TypeEvents, "event: progress\ndata: []\n\n", "event progress")
	f(200, api.TypeEvents, "event: problem\ndata: {\"n\":1}\n\n", "event problem")
	index = []string{"x"}
	f(200, api.TypeJSON, `[]`, "header Stead-Index")
	index = nil
	f(200, api.TypeJSON, `[]`, "header Stead-Index is missing")
}
