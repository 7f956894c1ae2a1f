package httpapi

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/terminal"
	"github.com/stead-io/stead/internal/textfile"
)

// decodeStrict reads a JSON body into target as api.DecodeStrict does.
func decodeStrict(r *http.Request, target any) *api.Problem {
	return decode(r, target, api.DecodeStrict)
}

// decodeLenient ignores unknown fields: newer programs may send them.
func decodeLenient(r *http.Request, target any) *api.Problem {
	return decode(r, target, api.DecodeLenient)
}

func decode(r *http.Request, target any, decode func([]byte, any) *api.Problem) *api.Problem {
	body, problem := textBody(r)
	if problem != nil {
		return problem
	}
	return decode(body, target)
}

// textBody reads a body that may come from a file, as with curl --data-binary.
func textBody(r *http.Request) ([]byte, *api.Problem) {
	body, problem := wholeBody(r)
	if problem != nil {
		return nil, problem
	}
	text, err := textfile.Decode(body)
	if err != nil {
		return nil, api.NewProblem(api.CodeInvalid, "the body is not JSON: %v", err)
	}
	return text, nil
}

// writeJSON responds with a value as JSON.
func writeJSON(w http.ResponseWriter, status int, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	body = terminal.Escape(body) // people read it with curl
	w.Header().Set("Content-Type", api.TypeJSON)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)+1))
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n')) // the client may have disconnected
	return nil
}

// checkQuery refuses parameters that would otherwise be ignored: those that cannot be parsed, and those given twice.
func checkQuery(r *http.Request) *api.Problem {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return api.NewProblem(api.CodeInvalid, "the query cannot be parsed: %v", err)
	}
	for name, values := range query {
		if len(values) > 1 {
			return api.NewProblem(api.CodeInvalid, "it is given %d times", len(values)).InField(api.Truncate(name))
		}
	}
	return nil
}

const (
	pageDefault = 50
	pageMax     = 1000
)

// page reads ?before= and ?limit=.
func page(r *http.Request) (before uint64, limit int, problem *api.Problem) {
	query := r.URL.Query()
	if text := query.Get("before"); text != "" {
		number, err := strconv.ParseUint(text, 10, 53)
		if err != nil {
			return 0, 0, api.NewProblem(api.CodeInvalid, "%q is not a number", api.Truncate(text)).InField("before")
		}
		before = number
	}
	limit = pageDefault
	if text := query.Get("limit"); text != "" {
		number, err := strconv.Atoi(text)
		if err != nil || number < 1 || number > pageMax {
			return 0, 0, api.NewProblem(api.CodeInvalid, "%q is not between 1 and %d", api.Truncate(text), pageMax).InField("limit")
		}
		limit = number
	}
	return before, limit, nil
}
