package openapi

import (
	"encoding/json"
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// Values that a schema and the code easily disagree on.
var (
	specialIntegers = []any{-1, 0, 1, int64(math.MinInt64), int64(math.MaxInt64), uint64(math.MaxUint64)}
	specialNumbers  = []any{-1, 0, math.SmallestNonzeroFloat64, math.MaxFloat64}
	specialTimes    = []any{"0001-01-01T00:00:00Z", "0000-01-01T00:00:00+14:00", "9999-12-31T23:59:59.999999999-12:00"}
	specialTexts    = []any{"", api.RateUnlimited, "%00%FF", "É 😀 <\"\\\u2028", strings.Repeat("a", api.KeyLengthMax)}
	specialPeriods  = []any{"0", "1ns", "-1s", "+.5h", time.Duration(math.MaxInt64).String()}
)

// sampleTexts has a text for each pattern of the document.
var sampleTexts = []string{
	"n1", "1s", "1-1", "1:1", "/", "c1", "c9-0123456789abcdef", "urn:stead:problem:invalid",
	strings.Repeat("0a", 8), strings.Repeat("0a", 16), strings.Repeat("0a", 32),
}

// resolve returns the schema that a reference names, and any other as it is.
func (d *document) resolve(s *schema) *schema {
	if name, isRef := strings.CutPrefix(s.Ref, "#/components/schemas/"); isRef {
		return d.Components.Schemas[name]
	}
	return s
}

// kind returns the type of the values that are not null.
func (s *schema) kind() any {
	if names, isList := s.Type.([]any); isList {
		return names[0]
	}
	return s.Type
}

// specialValues returns values of a schema's type: those at its bounds, those beyond them, and the special ones.
func (d *document) specialValues(field *schema) (values []any) {
	s := d.resolve(field)
	switch kind := s.kind(); {
	case kind == "integer":
		for _, bounded := range []*schema{field, s} {
			if bounded.Minimum != nil && bounded.Maximum != nil {
				return append([]any{*bounded.Minimum - 1, *bounded.Minimum, *bounded.Maximum, *bounded.Maximum + 1}, specialIntegers...)
			}
		}
		return specialIntegers
	case kind == "number":
		return specialNumbers
	case kind == "boolean":
		return []any{false, true}
	case kind == "array":
		return []any{[]any{}}
	case kind == "object":
		return []any{d.sample(s, false)}
	case s.Format == "date-time":
		return specialTimes
	case s.Pattern == durationPattern:
		return specialPeriods
	case s.MaxLength != nil:
		values = []any{strings.Repeat("a", *s.MaxLength), strings.Repeat("a", *s.MaxLength+1)}
	}
	for _, word := range s.Enum {
		values = append(values, word)
	}
	return append(values, specialTexts...)
}

// sample returns a valid value. A small one has only what is required. A full one has every field, and the largest integers.
func (d *document) sample(field *schema, isFull bool, outer ...*schema) any {
	s := d.resolve(field)
	switch s.kind() {
	case "integer":
		if isFull && s.Maximum != nil {
			return min(*s.Maximum, math.MaxInt32) // some fields have 32 bits
		}
		return max(*s.Minimum, 1)
	case "number":
		return 0.5
	case "boolean":
		return true
	case "array":
		if !isFull || slices.Contains(outer, d.resolve(s.Items)) { // a type may contain itself
			return []any{}
		}
		return []any{d.sample(s.Items, isFull, outer...)}
	case "object":
		return d.sampleObject(s, isFull, append(outer, s))
	}
	return sampleText(s)
}

func (d *document) sampleObject(s *schema, isFull bool, outer []*schema) map[string]any {
	object := map[string]any{}
	for name, field := range s.Properties {
		isWanted := isFull && !slices.Contains(outer, d.resolve(field))
		if isWanted || slices.Contains(s.Required, name) {
			object[name] = d.sample(field, isFull, outer...)
		}
	}
	if values, isMap := s.AdditionalProperties.(*schema); isMap && isFull {
		object["1"] = d.sample(values, isFull, outer...)
	}
	return object
}

func sampleText(s *schema) string {
	switch {
	case len(s.Enum) > 0:
		return s.Enum[len(s.Enum)-1]
	case s.Format == "date-time":
		return "2030-01-31T08:00:00Z"
	case s.ContentEncoding != "":
		return "AP8="
	}
	return sampleTexts[max(0, slices.IndexFunc(sampleTexts, regexp.MustCompile(s.Pattern).MatchString))]
}

// TestTypesTravelAsDescribed decodes and encodes each message with all its fields. The tests with a member see only the fields that it sets.
func TestTypesTravelAsDescribed(t *testing.T) {
	doc, messages := generate(t), []any{api.Problem{}}
	checker := contractOf(t, doc)
	for _, o := range operations {
		messages = append(messages, o.body)
		for _, content := range o.responses {
			messages = slices.AppendSeq(messages, maps.Values(content))
		}
	}
	for _, message := range messages {
		if message == nil || message == any(struct{}{}) {
			continue
		}
		described := reflect.TypeOf(message)
		if described.Kind() == reflect.Slice {
			described = described.Elem()
		}
		name, decoded := schemaName(described.Name()), reflect.New(described).Interface()
		if err := json.Unmarshal(encode(t, doc.sample(doc.Components.Schemas[name], true)), decoded); err != nil {
			t.Errorf("%s does not take what the document allows: %v", name, err)
		} else if err := checker.CheckSchema(name, encode(t, decoded)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
