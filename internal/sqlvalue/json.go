// Package sqlvalue has the forms of SQLite's values in the results of queries: JSON, a cell of a table, and a field of CSV. It knows
// nothing of SQLite's library. Its invariant: no form has a character that a terminal obeys, except CSV, which keeps text as it is.
package sqlvalue

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// AppendReal appends a float as JSON, with the fewest digits that give it back. Unlike an integer it has a point or an exponent.
func AppendReal(dst []byte, value float64) []byte {
	size := math.Abs(value)
	switch {
	case math.IsNaN(value):
		return append(dst, "null"...) // as in SQLite
	case math.IsInf(value, 1):
		return append(dst, `{"real":"Inf"}`...)
	case math.IsInf(value, -1):
		return append(dst, `{"real":"-Inf"}`...)
	case size != 0 && (size < 1e-6 || size >= 1e15):
		return strconv.AppendFloat(dst, value, 'e', -1, 64)
	case value == math.Trunc(value):
		return strconv.AppendFloat(dst, value, 'f', 1, 64)
	default:
		return strconv.AppendFloat(dst, value, 'f', -1, 64)
	}
}

// Form is the JSON of a blob or text, for a caller that encodes it in parts. A part must not end within a character.
type Form struct {
	Begin, End string
	AppendPart func(dst, part []byte) []byte
}

// BlobForm returns the form of a blob.
func BlobForm([]byte) Form { return Form{`{"blob_hex":"`, `"}`, hex.AppendEncode} }

// TextForm returns the form of a text: a string, or an object if it is not UTF-8.
func TextForm(text []byte) Form {
	if !utf8.Valid(text) {
		return Form{`{"text_hex":"`, `"}`, hex.AppendEncode}
	}
	return Form{`"`, `"`, appendCharacters}
}

// AppendText appends a text as JSON.
func AppendText(dst, text []byte) []byte { return TextForm(text).append(dst, text) }

func (f Form) append(dst, value []byte) []byte {
	return append(f.AppendPart(append(dst, f.Begin...), value), f.End...)
}

func appendCharacters(dst, text []byte) []byte {
	for _, r := range string(text) {
		switch {
		case r == '"' || r == '\\':
			dst = append(dst, '\\', byte(r))
		case r == '\n':
			dst = append(dst, `\n`...)
		default:
			dst = appendRune(dst, r)
		}
	}
	return dst
}

// appendRune appends a character, as an escape sequence of JSON unless it is printable.
func appendRune(dst []byte, r rune) []byte {
	if strconv.IsPrint(r) {
		return utf8.AppendRune(dst, r)
	}
	var units [2]uint16
	for _, unit := range utf16.AppendRune(units[:0], r) {
		dst = hex.AppendEncode(append(dst, `\u`...), []byte{byte(unit >> 8), byte(unit)})
	}
	return dst
}

// Escape replaces the characters that are not printable, in a message or in JSON without line breaks.
func Escape(text string) string {
	escaped := make([]byte, 0, len(text))
	for _, r := range text {
		escaped = appendRune(escaped, r)
	}
	return string(escaped)
}

// Kind is the type of a Value.
type Kind int

// The kinds of values.
const (
	Null Kind = iota
	Number
	Text
	Blob
)

// Value is a value of a result.
type Value struct {
	Kind Kind
	Data string // the digits of a number, or Inf or -Inf; the bytes of a text; a blob in hex
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *Value) UnmarshalJSON(raw []byte) error {
	switch raw[0] {
	case 'n':
		*v = Value{}
	case '"':
		if v.Kind = Text; bytes.IndexByte(raw, '\\') >= 0 {
			return json.Unmarshal(raw, &v.Data)
		}
		v.Data = string(raw[1 : len(raw)-1])
	case '{':
		return v.unmarshalObject(raw)
	default:
		*v = Value{Number, string(raw)}
	}
	return nil
}

func (v *Value) unmarshalObject(raw []byte) error {
	var object map[string]string
	if err := json.Unmarshal(raw, &object); err != nil {
		return err
	}
	for form, data := range object {
		switch form {
		case "real":
			*v = Value{Number, data}
			return nil
		case "blob_hex":
			*v = Value{Blob, data}
			return nil
		case "text_hex":
			text, err := hex.DecodeString(data)
			*v = Value{Text, string(text)}
			return err
		}
	}
	return fmt.Errorf("a value has a form that this version does not know: %.40q", raw)
}
