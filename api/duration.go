package api

import (
	"encoding/json"
	"reflect"
	"time"
)

// Duration is a [time.Duration] that is a string in JSON: "250ms", "2s", "1h30m".
type Duration time.Duration

// MarshalJSON implements [json.Marshaler].
func (d Duration) MarshalJSON() ([]byte, error) {
	return json.Marshal(time.Duration(d).String())
}

// UnmarshalJSON implements [json.Unmarshaler]. It rejects numbers, which have no unit.
func (d *Duration) UnmarshalJSON(raw []byte) error {
	var text string
	parsed := time.Duration(0)
	err := json.Unmarshal(raw, &text)
	if err == nil {
		parsed, err = time.ParseDuration(text)
	}
	if err != nil {
		return &json.UnmarshalTypeError{ // DecodeStrict adds the name of the field
			Value: "value " + Truncate(string(raw)) + `, which is not a duration such as "2s",`,
			Type:  reflect.TypeFor[Duration](),
		}
	}
	*d = Duration(parsed)
	return nil
}

func (d Duration) String() string { return time.Duration(d).String() }
