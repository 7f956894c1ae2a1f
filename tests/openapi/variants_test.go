package openapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// variant is an example of an operation in which one value is changed.
type variant struct {
	apiRequest
	field   string // the parameter, or the path to the field
	change  string // what it has, for messages
	isEmpty bool   // the value counts as left out, so the document need not allow it
}

// dialledFields name machines, which a member would look up and connect to. They keep the values of the examples.
var dialledFields = []string{"address", "admin", "api", "dns", "endpoint", "public_address", "raft", "url"}

// variantsOf returns the variants of the examples that succeed. Each field is changed in the first example that has it, or else in the first.
func (d *document) variantsOf(t *testing.T, o operation) (variants []variant) {
	described := d.Paths[o.path()][strings.ToLower(o.method())]
	examples := slices.DeleteFunc(slices.Clone(o.requests), func(r apiRequest) bool { return r.status >= http.StatusMultipleChoices })
	examples[0].path = cmp.Or(examples[0].path, o.path())
	for _, p := range described.Parameters {
		if name, isRef := strings.CutPrefix(p.Ref, "#/components/parameters/"); isRef {
			p = d.Components.Parameters[name]
		}
		_, isPoll := o.responses[http.StatusNoContent]
		isWaiting := isPoll && p.Name == "after"
		if p.In != "header" && !isWaiting {
			variants = append(variants, d.parameterVariants(o, exampleWith(examples, p.Name+"="), p)...)
		}
	}
	if o.body == nil {
		return variants
	}
	body := d.resolve(described.RequestBody.Content[api.TypeJSON].Schema)
	for _, name := range slices.Sorted(maps.Keys(body.Properties)) {
		example := exampleWith(examples, `"`+name+`":`)
		object := decodeJSON(t, []byte(cmp.Or(example.body, "{}"))).(map[string]any)
		for _, e := range d.fieldEdits(body, object, name) {
			raw, _ := json.Marshal(e.value) // it has only the types of JSON
			example.body = string(raw)
			variants = append(variants, variant{example, e.field, e.change, e.isEmpty})
		}
	}
	return variants
}

func exampleWith(examples []apiRequest, text string) apiRequest {
	found := slices.IndexFunc(examples, func(r apiRequest) bool { return strings.Contains(r.path+r.body, text) })
	return examples[max(found, 0)]
}

func (d *document) parameterVariants(o operation, example apiRequest, p parameter) (variants []variant) {
	path, rawQuery, _ := strings.Cut(cmp.Or(example.path, o.path()), "?")
	values := d.specialValues(p.Schema)
	if p.Schema.Type == "string" { // many have a number or a time
		values = slices.Concat(values, specialIntegers, specialTimes)
	}
	for _, value := range values {
		text, segments := fmt.Sprint(value), strings.Split(path, "/")
		query, _ := url.ParseQuery(rawQuery) // an example that succeeds has a valid one
		if p.In == "query" {
			query.Del(strings.TrimSuffix(p.Name, "_hex")) // the one is in place of the other
			query.Set(p.Name, text)
		} else if text != "" {
			segments[slices.Index(strings.Split(o.path(), "/"), "{"+p.Name+"}")] = url.PathEscape(text)
		}
		example.path = strings.Join(segments, "/") + "?" + query.Encode()
		variants = append(variants, variant{example, p.Name, text, text == ""})
	}
	return variants
}

// edit is a JSON value in which one field is changed.
type edit struct {
	value         any
	field, change string
	isEmpty       bool
}

// fieldEdits returns copies of an object without a field, and with each edit of that field.
func (d *document) fieldEdits(s *schema, object map[string]any, name string) (edits []edit) {
	field := s.Properties[name]
	if slices.Contains(s.Required, name) {
		without := maps.Clone(object)
		delete(without, name)
		edits = append(edits, edit{value: without, field: "/" + name, change: "left out"})
	}
	if field.Type == "string" && slices.Contains(dialledFields, name) {
		return edits
	}
	for _, e := range d.edits(field, object[name]) {
		isZero := e.change == `""` || e.change == "0"
		if e.field == "" && isZero {
			e.isEmpty = field.emptyIsAbsent
		}
		changed := maps.Clone(object)
		changed[name] = e.value
		edits = append(edits, edit{changed, "/" + name + e.field, e.change, e.isEmpty})
	}
	return edits
}

// edits returns the special values of a schema, and then the edits within a value. If the example lacks the value, a sample stands in.
func (d *document) edits(field *schema, value any) (edits []edit) {
	for _, special := range d.specialValues(field) {
		raw, _ := json.Marshal(special) // it has only the types of JSON
		if !slices.ContainsFunc(edits, func(e edit) bool { return e.change == string(raw) }) {
			edits = append(edits, edit{value: special, change: string(raw)})
		}
	}
	s := d.resolve(field)
	if value == nil {
		value = d.sample(s, false)
	}
	within := func(name string, inner *schema, value any, wrap func(any) any) {
		for _, e := range d.edits(inner, value) {
			edits = append(edits, edit{wrap(e.value), "/" + name + e.field, e.change, e.isEmpty})
		}
	}
	switch value := value.(type) {
	case []any:
		within("0", s.Items, append(value, nil)[0], func(element any) any { return []any{element} })
	case map[string]any:
		if values, isMap := s.AdditionalProperties.(*schema); isMap {
			within("n1", values, nil, func(element any) any { return map[string]any{"n1": element} })
		}
		for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
			edits = append(edits, d.fieldEdits(s, value, name)...)
		}
	}
	return edits
}
