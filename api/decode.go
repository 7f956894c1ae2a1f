package api

import (
	"bytes"
	"cmp"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"
)

// DecodeStrict decodes the JSON body of a request into target. It refuses unknown and repeated fields, so that a misspelt option is an
// error and not the default. An empty body leaves target unchanged.
func DecodeStrict(body []byte, target any) *Problem { return decode(body, target, true) }

// DecodeLenient is as DecodeStrict, but ignores unknown fields: newer programs may send them.
func DecodeLenient(body []byte, target any) *Problem { return decode(body, target, false) }

// requestOptions accept what encoding/json accepts, such as names in any case, and give errors that say where they are.
var requestOptions = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsonv1.ReportErrorsWithLegacySemantics(false))

func decode(body []byte, target any, strict bool) *Problem {
	if len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	// Unmarshal could look for repeated names too, but it would also refuse two that differ in case.
	decoder := jsontext.NewDecoder(bytes.NewReader(body), requestOptions, jsontext.AllowDuplicateNames(!strict))
	value, err := decoder.ReadValue()
	if err == nil {
		err = json.Unmarshal(value, target, requestOptions, json.RejectUnknownMembers(strict))
	}
	if err != nil {
		return malformed(err)
	}
	if _, err := decoder.ReadToken(); err != io.EOF {
		return NewProblem(CodeInvalid, "there is more data after the JSON value")
	}
	return nil
}

// malformed turns a decoder's error into a problem.
func malformed(err error) *Problem {
	if wrong, isWrong := errors.AsType[*json.SemanticError](err); isWrong {
		return wrongValue(wrong)
	}
	switch syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err); {
	case !isSyntax, errors.Is(err, io.ErrUnexpectedEOF):
		return NewProblem(CodeInvalid, "the JSON value is incomplete")
	case errors.Is(err, jsontext.ErrDuplicateName):
		return NewProblem(CodeInvalid, "it is given more than once").InField(Truncate(syntax.JSONPointer.LastToken()))
	default:
		return NewProblem(CodeInvalid, "not JSON: %v at byte %d", syntax.Err, syntax.ByteOffset+1)
	}
}

// timeExample is a time as JSON has it.
const timeExample = "2030-01-31T08:00:00Z"

// kindNames are for the kinds that package jsontext names by a token.
var kindNames = map[jsontext.Kind]string{'t': "bool", 'f': "bool", '[': "array", '{': "object"}

// wrongValue returns the problem for valid JSON that does not fit its target. The problem names the field.
func wrongValue(err *json.SemanticError) *Problem {
	field := Truncate(strings.Join(slices.Collect(err.JSONPointer.Tokens()), "."))
	if notTime, isText := errors.AsType[*time.ParseError](err); isText {
		return NewProblem(CodeInvalid, "%q is not a time such as %s%s", Truncate(notTime.Value), timeExample, notTime.Message).InField(field)
	}
	value := strings.TrimSpace(cmp.Or(kindNames[err.JSONKind], err.JSONKind.String()) + " " + Truncate(string(err.JSONValue)))
	switch described, isDescribed := errors.AsType[*jsonv1.UnmarshalTypeError](err); {
	case errors.Is(err, json.ErrUnknownName):
		return NewProblem(CodeInvalid, "there is no such field").InField(err.JSONPointer.LastToken())
	case err.GoType == reflect.TypeFor[time.Time]():
		return NewProblem(CodeInvalid, "a time is a text such as %q", timeExample).InField(field)
	case isDescribed:
		value = described.Value
	case err.Err != nil && len(err.JSONValue) == 0:
		return NewProblem(CodeInvalid, "%v", err.Err).InField(field)
	}
	return NewProblem(CodeInvalid, "a JSON %s does not fit here", value).InField(field)
}
