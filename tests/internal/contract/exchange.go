package contract

import (
	"bytes"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
)

// Endpoint returns the method and the path of a request's operation, such as "GET /v1/nodes/{id}", or "" if there is none.
func (d *Document) Endpoint(r *http.Request) string {
	_, pattern := d.routes.Handler(r)
	return pattern
}

func (d *Document) operationOf(r *http.Request) (part, error) {
	method, path, found := strings.Cut(d.Endpoint(r), " ")
	if !found {
		return part{}, errors.New("the route is not described")
	}
	return d.root.at("paths", path, strings.ToLower(method)), nil
}

// CheckRequest checks the query and the body of a request.
func (d *Document) CheckRequest(r *http.Request, body []byte) error {
	operation, err := d.operationOf(r)
	if err != nil {
		return err
	}
	for name, values := range r.URL.Query() {
		if err := d.checkParameter(operation, name, values[0]); err != nil {
			return fmt.Errorf("parameter %s: %w", name, err)
		}
	}
	described := operation.at("requestBody")
	schema := described.at("content", api.TypeJSON, "schema")
	switch {
	case len(body) == 0 && described.at("required").value == true:
		return errors.New("the body is missing")
	case len(body) > 0 && described.value == nil:
		return errors.New("no body is described")
	case len(body) > 0 && schema.value != nil:
		return d.checkJSON(schema, body)
	}
	return nil
}

func (d *Document) checkParameter(operation part, name, text string) error {
	for _, parameter := range operation.at("parameters").elements() {
		parameter = d.follow(parameter)
		if parameter.at("in").value == "query" && parameter.at("name").value == name {
			return d.checkText(parameter.at("schema"), text)
		}
	}
	return errors.New("it is not described")
}

// checkText checks the value of a parameter or a header, in which a string has no quotes.
func (d *Document) checkText(schema part, text string) error {
	if schema.at("type").value == "string" {
		return d.check(schema, text)
	}
	return d.checkJSON(schema, []byte(text))
}

// CheckResponse checks the status, the headers and the body of a response. Of a stream, body may have only the beginning.
func (d *Document) CheckResponse(response *http.Response, body []byte) error {
	operation, err := d.operationOf(response.Request)
	if err != nil {
		return err
	}
	described := operation.at("responses", strconv.Itoa(response.StatusCode))
	if described.value == nil && response.StatusCode >= http.StatusBadRequest {
		described = d.follow(operation.at("responses", "default"))
	}
	if described.value == nil {
		return fmt.Errorf("status %d is not described", response.StatusCode)
	}
	if err := errors.Join(d.checkHeaders(described, response.Header), d.checkContent(described.at("content"), response.Header, body)); err != nil {
		return fmt.Errorf("status %d: %w", response.StatusCode, err)
	}
	return nil
}

func (d *Document) checkHeaders(described part, header http.Header) error {
	for name := range described.at("headers").fields() {
		if header.Values(name) == nil {
			return fmt.Errorf("header %s is missing", name)
		}
		if err := d.checkText(d.follow(described.at("headers", name)).at("schema"), header.Get(name)); err != nil {
			return fmt.Errorf("header %s: %w", name, err)
		}
	}
	return nil
}

func (d *Document) checkContent(content part, header http.Header, body []byte) error {
	if content.value == nil && len(body) == 0 {
		return nil
	}
	kind, _, _ := mime.ParseMediaType(header.Get("Content-Type")) // an invalid type is not described
	schema := content.at(kind, "schema")
	switch {
	case content.at(kind).value == nil:
		return fmt.Errorf("a body of the type %q is not described", kind)
	case kind == api.TypeEvents:
		return d.checkEvents(content, body)
	case kind == api.TypeLines:
		return d.checkLines(schema, body)
	case strings.HasSuffix(kind, "json"):
		return d.checkJSON(schema, body)
	}
	return nil
}

func (d *Document) checkLines(schema part, body []byte) error {
	for line := range bytes.Lines(body) {
		if err := d.checkJSON(schema, line); err != nil {
			return err
		}
	}
	return nil
}

// checkEvents checks the data of server-sent events. A stream of progress ends with what would otherwise be the response.
func (d *Document) checkEvents(content part, body []byte) error {
	lastEvents := map[string]part{
		api.KeyEventResult: content.at(api.TypeJSON, "schema"), api.KeyEventProblem: d.root.at("components", "schemas", "Problem"),
	}
	event := ""
	for line := range strings.Lines(string(body)) {
		switch field, value, _ := strings.Cut(line, ": "); {
		case line == "\n":
			event = ""
		case field == "event":
			event = strings.TrimSpace(value)
		case field == "data" && strings.HasSuffix(line, "\n"):
			schema, isLast := lastEvents[event]
			if !isLast {
				schema = content.at(api.TypeEvents, "schema")
			}
			if err := d.checkJSON(schema, []byte(value)); err != nil {
				return fmt.Errorf("event %s: %w", event, err)
			}
		}
	}
	return nil
}
