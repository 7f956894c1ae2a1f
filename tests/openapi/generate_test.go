package openapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/internal/access"
	"github.com/stead-io/stead/internal/testkit/reference"
	"github.com/stead-io/stead/internal/tokens"
	"github.com/stead-io/stead/tests/internal/contract"
)

// TestReferenceInOpenAPI checks that docs/reference/openapi.json is what the code generates.
func TestReferenceInOpenAPI(t *testing.T) {
	reference.Check(t, "openapi.json", string(encode(t, generate(t))))
}

// TestOperationsAreTheEndpoints checks that there is an operation for every endpoint, and no other.
func TestOperationsAreTheEndpoints(t *testing.T) {
	served := map[string]bool{}
	for _, endpoint := range controlplane.Endpoints() {
		name := endpoint.Method + " " + endpoint.Path
		served[name] = true
		if !slices.ContainsFunc(operations, func(o operation) bool { return o.endpoint == name }) {
			t.Errorf("%s is not described: add a row to operations in tests/openapi, then run make reference", name)
		}
	}
	for _, o := range operations {
		if !served[o.endpoint] {
			t.Errorf("%s is not served: remove its row from operations in tests/openapi", o.endpoint)
		}
	}
}

func encode(t *testing.T, value any) []byte {
	t.Helper()
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(value); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// contractOf returns what checks requests and responses against a document.
func contractOf(t *testing.T, doc *document) *contract.Document {
	t.Helper()
	parsed, err := contract.Parse(encode(t, doc))
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// generate generates the document.
func generate(t *testing.T) *document {
	t.Helper()
	r := &reflector{source: readSource(t, "../../api"), strict: map[string]bool{}, schema: map[string]*schema{}, used: map[string]bool{}}
	for _, o := range operations {
		if o.body != nil && !o.open {
			r.markStrict(reflect.TypeOf(o.body))
		}
	}
	r.of(reflect.TypeFor[api.Problem]())
	doc := &document{
		OpenAPI: "3.1.0",
		Info: info{
			Title: "Stead control API", Version: "1", License: &named{"Apache-2.0"},
			Summary: "The API of a Stead control plane. Every member serves it.",
			Description: "These are the paths of the first service; each service has them below /services/NAME. Members forward writes to the leader. Unknown fields in a body are rejected by name, except in heartbeats. " +
				"Members may take null, or an empty or zero optional value that a schema refuses, as left out. " +
				"Repeated query parameters are rejected. Bodies have at most 1 MiB. Every error is a problem (RFC 9457) with a stable code.",
		},
		Servers:  []server{{"http://127.0.0.1:7400", "A member on this machine. All members are equivalent."}},
		Security: []requirement{{"certificate": {}}, {"token": {}}, {}},
		Tags:     tags,
		Paths:    map[string]map[string]described{},
	}
	doc.Components = components{SecuritySchemes: securitySchemes, Parameters: sharedParameters(), Headers: responseHeaders(), Responses: map[string]response{
		"Problem": problemResponse("Any other error; see its code."),
	}}
	for _, o := range operations {
		method, path, _ := strings.Cut(o.endpoint, " ")
		if doc.Paths[path] == nil {
			doc.Paths[path] = map[string]described{}
		}
		described := o.describe(r)
		if o.id == "livez" || o.id == "readyz" {
			described.Security = &[]requirement{}
		} else if _, excepted := access.Exceptions[o.endpoint]; excepted || tokens.IsRoute(method, path) {
			described.Description = "Allowed, if callers are authenticated: " + callers(access.RuleOf(method, path)) + "."
		}
		doc.Paths[path][strings.ToLower(method)] = described
	}
	doc.Components.Schemas = r.schema
	for field := range constraints {
		if !r.used[field] {
			t.Errorf("constraints has %s, which is not a field of package api", field)
		}
	}
	return doc
}

var securitySchemes = map[string]securityScheme{
	"certificate": {Type: "mutualTLS", Description: "A certificate of the cluster's CA, if members run with --tls-cert. Its subject contains the client's role."},
	"token": {Type: "http", Scheme: "bearer", Description: "A token of the members' --token-file, or of stead tokens create. " +
		"Without TLS and a token file, clients need neither. Unless an operation says otherwise, every role except client and tenants may read, and only operators may write. Errors are 401 `unauthenticated` and 403 `forbidden`."},
}

// callers describes who may send a request.
func callers(rule access.Rule) string {
	var words []string
	for _, role := range rule.Roles {
		if role == transport.RoleProxy {
			words = append(words, "proxies")
			continue
		}
		if role == transport.RoleTenants {
			words = append(words, "tokens of the role tenants")
			continue
		}
		words = append(words, string(role)+"s")
	}
	if rule.Self != "" {
		words = append(words, fmt.Sprintf("the %s itself", rule.Self))
	}
	return strings.Join(words, ", or ")
}

var pathParameter = regexp.MustCompile(`\{([a-z]+)\}`)

func (o operation) describe(r *reflector) described {
	d := described{OperationID: o.id, Tags: []string{o.tag}, Summary: o.summary, Responses: map[string]response{
		"default": {Ref: "#/components/responses/Problem"},
	}}
	for _, found := range pathParameter.FindAllStringSubmatch(o.endpoint, -1) {
		d.Parameters = append(d.Parameters, parameter{Name: found[1], In: "path", Required: true, Schema: &schema{Type: "string"}})
	}
	names := slices.Clone(o.query)
	switch { // api/client sends it with every read
	case o.tag == processTag:
		names = append(names, "no_consistency")
	case o.method() == http.MethodGet && !slices.Contains(names, "consistency"):
		names = append(names, "consistency")
	}
	if o.write {
		names = append(names, "Idempotency-Key", "If-Match", "Stead-Actor")
	}
	if o.tag != processTag {
		names = append(names, api.HeaderCluster)
	}
	for _, name := range names {
		d.Parameters = append(d.Parameters, parameter{Ref: "#/components/parameters/" + name})
	}
	if o.body != nil {
		body := r.of(reflect.TypeOf(o.body))
		if reflect.TypeOf(o.body) == reflect.TypeFor[struct{}]() {
			body = &schema{Type: "object", AdditionalProperties: false}
		}
		d.RequestBody = &requestBody{Required: requires(r, body), Content: map[string]media{api.TypeJSON: {body}}}
	}
	if o.data != "" {
		d.RequestBody = &requestBody{Content: map[string]media{o.data: {}}}
	}
	for status, content := range o.responses {
		d.Responses[strconv.Itoa(status)] = responseOf(r, status, content)
	}
	for status, lines := range byStatus(o.codes) {
		d.Responses[status] = problemResponse(strings.Join(lines, "; ") + ".")
	}
	return d
}

// requires reports whether a body has a required field.
func requires(r *reflector, body *schema) bool {
	if name, isRef := strings.CutPrefix(body.Ref, "#/components/schemas/"); isRef {
		return len(r.schema[name].Required) > 0
	}
	return len(body.Required) > 0
}

func responseOf(r *reflector, status int, content content) response {
	made := response{Description: http.StatusText(status), Headers: map[string]header{}}
	for name := range responseHeaders() {
		made.Headers[name] = header{Ref: "#/components/headers/" + name}
	}
	for kind, value := range content {
		if made.Content == nil {
			made.Content = map[string]media{}
		}
		switch {
		case value != nil:
			made.Content[kind] = media{r.of(reflect.TypeOf(value))}
		case strings.HasPrefix(kind, "text/"):
			made.Content[kind] = media{&schema{Type: "string"}}
		default:
			made.Content[kind] = media{} // binary data
		}
	}
	return made
}

func byStatus(codes []api.Code) map[string][]string {
	lines := map[string][]string{}
	for _, code := range codes {
		facts := api.Codes[code]
		status := strconv.Itoa(facts.Status)
		lines[status] = append(lines[status], fmt.Sprintf("`%s`: %s", code, facts.Meaning))
	}
	return lines
}

func problemResponse(description string) response {
	return response{Description: description, Content: map[string]media{
		api.ProblemType: {&schema{Ref: "#/components/schemas/Problem"}},
	}}
}

// sharedParameters returns all query parameters and request headers.
func sharedParameters() map[string]parameter {
	shared := map[string]parameter{
		api.HeaderIdempotencyKey: {In: "header", Description: "Makes the write safe to repeat: a unique name of 1 to 255 visible ASCII characters.", Schema: &schema{Type: "string"}},
		"If-Match":               {In: "header", Description: `The id of the newest change in quotes, such as "41": the write is refused if there is a newer one.`, Schema: &schema{Type: "string", Pattern: `^"[0-9]+"$`}},
		"If-None-Match":          {In: "header", Description: "The ETag of an earlier response, or *. The response is 304 if it is still current.", Schema: &schema{Type: "string"}},
		"Last-Event-ID":          {In: "header", Description: "The same as after, and takes precedence over it. Browsers send it automatically.", Schema: &schema{Type: "string"}},
		api.HeaderCluster:        {In: "header", Description: "The id of the cluster that the request is for. A member of another one refuses it with wrong_cluster.", Schema: &schema{Type: "string"}},
		api.HeaderMembers:        {In: "header", Description: "The members that the client knows, or none. The response has the present ones in the same header, and a poll ends when they differ.", Schema: &schema{Type: "string"}},
		api.HeaderActor:          {In: "header", Description: "The caller's name for itself, which the history shows.", Schema: &schema{Type: "string"}},
	}
	for name, parameter := range parameters {
		parameter.In = "query"
		shared[name] = parameter
	}
	for name, parameter := range shared {
		if parameter.Name == "" {
			parameter.Name = name
		}
		shared[name] = parameter
	}
	return shared
}

func responseHeaders() map[string]header {
	return map[string]header{
		api.HeaderCluster: {Description: "The cluster's id.", Schema: &schema{Type: "string"}},
		api.HeaderService: {Description: "The service's name; empty if the cluster has only one.", Schema: &schema{Type: "string"}},
		api.HeaderIndex:   {Description: "Index of the last log entry that the member has applied.", Schema: integerRange(0, integerMax)},
		api.HeaderLeader:  {Description: "Id of the leader, as far as this member knows; empty if it knows none.", Schema: &schema{Type: "string"}},
	}
}
