// Package contract checks requests and responses of the control API against docs/reference/openapi.json. A library validates the values
// by JSON Schema 2020-12; this package only finds their schemas.
//
// It is stricter than the document in one way: it refuses a field or a parameter that is not described, even where clients must ignore it.
package contract

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// documentURL only names the document for the library, which does not load it.
const documentURL = "file:///openapi.json"

// Document is an OpenAPI 3.1 document. Several goroutines may use it.
type Document struct {
	root   part
	routes *http.ServeMux // its patterns are the operations

	mu       sync.Mutex
	compiler *jsonschema.Compiler
	compiled map[string]*jsonschema.Schema // by pointer
}

// Parse reads a document in JSON.
func Parse(raw []byte) (*Document, error) {
	whole, err := jsonschema.UnmarshalJSON(bytes.NewReader(raw))
	if err != nil {
		return nil, fmt.Errorf("cannot parse the document: %w", err)
	}
	closeObjects(whole)
	d := &Document{
		root: part{"#", whole}, routes: http.NewServeMux(), compiler: jsonschema.NewCompiler(), compiled: map[string]*jsonschema.Schema{},
	}
	for path := range d.root.at("paths").fields() {
		for method := range d.root.at("paths", path).fields() {
			d.routes.HandleFunc(strings.ToUpper(method)+" "+path, http.NotFound)
		}
	}
	d.compiler.DefaultDraft(jsonschema.Draft2020)
	d.compiler.AssertFormat()
	d.compiler.AssertContent()
	return d, d.compiler.AddResource(documentURL, whole)
}

// closeObjects lets each schema of an object allow only the fields that it describes.
func closeObjects(value any) {
	object, _ := value.(map[string]any)
	if object["type"] == "object" && object["additionalProperties"] == nil {
		object["additionalProperties"] = false
	}
	for _, element := range object {
		closeObjects(element)
	}
}

// CheckSchema checks JSON against a schema of the document's components.
func (d *Document) CheckSchema(name string, raw []byte) error {
	return d.checkJSON(d.root.at("components", "schemas", name), raw)
}

func (d *Document) checkJSON(schema part, raw []byte) error {
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(raw))
	if err != nil {
		return fmt.Errorf("it is not JSON: %w", err)
	}
	return d.check(schema, value)
}

func (d *Document) check(schema part, value any) error {
	compiled, err := d.compile(schema.pointer)
	if err != nil {
		return err
	}
	if invalid, isInvalid := errors.AsType[*jsonschema.ValidationError](compiled.Validate(value)); isInvalid {
		return firstCause(invalid)
	}
	return nil
}

func (d *Document) compile(pointer string) (_ *jsonschema.Schema, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.compiled[pointer] == nil {
		d.compiled[pointer], err = d.compiler.Compile(documentURL + pointer)
	}
	return d.compiled[pointer], err
}

// firstCause returns one error on one line. A list of 4,096 slots may have as many.
func firstCause(invalid *jsonschema.ValidationError) error {
	for len(invalid.Causes) > 0 {
		invalid = invalid.Causes[0]
	}
	return invalid
}

// part is a value in the document, with its JSON pointer as a fragment. The value is nil if the document lacks it.
type part struct {
	pointer string
	value   any
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

func (p part) at(names ...string) part {
	for _, name := range names {
		p = part{p.pointer + "/" + url.PathEscape(pointerEscapes.Replace(name)), p.fields()[name]}
	}
	return p
}

func (p part) fields() map[string]any {
	fields, _ := p.value.(map[string]any)
	return fields
}

func (p part) elements() (parts []part) {
	values, _ := p.value.([]any)
	for i, value := range values {
		parts = append(parts, part{fmt.Sprint(p.pointer, "/", i), value})
	}
	return parts
}

// follow returns the target of a reference, and any other part as it is.
func (d *Document) follow(p part) part {
	if ref, isRef := p.at("$ref").value.(string); isRef {
		return d.root.at(strings.Split(ref, "/")[1:]...)
	}
	return p
}
