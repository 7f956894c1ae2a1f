package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
)

// DecodeStrict decodes the JSON body of a request into target. It refuses unknown and repeated fields, so that a misspelt option is an
// error and not the default. An empty body leaves target unchanged.
func DecodeStrict(body []byte, target any) *Problem { return decode(body, target, true) }

// DecodeLenient is as DecodeStrict, but ignores unknown fields: newer programs may send them.
func DecodeLenient(body []byte, target any) *Problem { return decode(body, target, false) }

func decode(body []byte, target any, strict bool) *Problem {
	if len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	if strict {
		decoder.DisallowUnknownFields()
	}
	if err := decoder.Decode(target); err != nil {
		problem := malformed(err)
		if problem.Field == "" {
			problem.Field = invalidField(body, target)
		}
		return problem
	}
	if _, err := decoder.Token(); err != io.EOF {
		return NewProblem(CodeInvalid, "there is more data after the JSON value")
	}
	if strict {
		if name, found := duplicateName(body); found {
			return NewProblem(CodeInvalid, "it is given more than once").InField(Truncate(name))
		}
	}
	return nil
}

// invalidField returns the field of a JSON object whose value does not fit into target. The errors of times and bytes do not say which
// it is.
func invalidField(body []byte, target any) string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		alone, _ := json.Marshal(map[string]json.RawMessage{name: fields[name]}) // no field can fail
		if json.Unmarshal(alone, reflect.New(reflect.TypeOf(target).Elem()).Interface()) != nil {
			return Truncate(name)
		}
	}
	return ""
}

// timeExample is a time as JSON has it.
const timeExample = "2030-01-31T08:00:00Z"

// duplicateName returns a name that occurs twice in one object of a JSON value. A decoder would use the last value.
func duplicateName(body []byte) (name string, found bool) {
	type level struct {
		names map[string]bool // of an object; nil in an array
		named bool            // a name was read, its value is next
	}
	levels := []level{{}}
	decoder := json.NewDecoder(bytes.NewReader(body))
	for {
		token, err := decoder.Token()
		if err != nil {
			return "", false
		}
		current := &levels[len(levels)-1]
		switch text, isText := token.(string); {
		case isText && current.names != nil && !current.named:
			if current.names[text] {
				return text, true
			}
			current.names[text], current.named = true, true
			continue
		case token == json.Delim('{'):
			levels = append(levels, level{names: make(map[string]bool)})
			continue
		case token == json.Delim('['):
			levels = append(levels, level{})
			continue
		case token == json.Delim('}'), token == json.Delim(']'):
			levels = levels[:len(levels)-1]
		}
		levels[len(levels)-1].named = false
	}
}

// embeddedName matches the names of embedded structs in the path of a field. JSON does not have them.
var embeddedName = regexp.MustCompile(`(^|\.)(?:[A-Z]\w*\.)+`)

// malformed turns a decoder's error into a problem that names the field.
func malformed(err error) *Problem {
	var wrongType *json.UnmarshalTypeError
	var syntax *json.SyntaxError
	var notTime *time.ParseError
	switch {
	case errors.As(err, &wrongType):
		return NewProblem(CodeInvalid, "a JSON %s does not fit here", wrongType.Value).InField(embeddedName.ReplaceAllString(wrongType.Field, "$1"))
	case errors.As(err, &syntax):
		return NewProblem(CodeInvalid, "not JSON: %v at byte %d", syntax, syntax.Offset)
	case errors.As(err, &notTime):
		return NewProblem(CodeInvalid, "%q is not a time such as %s%s", Truncate(notTime.Value), timeExample, notTime.Message)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return NewProblem(CodeInvalid, "the JSON value is incomplete")
	}
	if name, found := strings.CutPrefix(err.Error(), "json: unknown field "); found {
		return NewProblem(CodeInvalid, "there is no such field").InField(strings.Trim(name, `"`))
	}
	if strings.HasPrefix(err.Error(), "Time.UnmarshalJSON: ") {
		return NewProblem(CodeInvalid, "a time is a text such as %q", timeExample)
	}
	return NewProblem(CodeInvalid, "%s", strings.TrimPrefix(err.Error(), "json: "))
}
