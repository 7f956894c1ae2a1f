package keylist

import (
	"encoding/base64"
	"encoding/json"

	"github.com/stead-io/stead/api"
)

// Cursor says where the next page of keys begins.
type Cursor struct {
	Order api.KeyOrder `json:"order"`
	Position
	// HasWaited says that an earlier page has waited for a slot without success. Later pages do not wait again.
	HasWaited bool `json:"waited,omitempty"`
}

// String returns the cursor as api.KeyPage.Next has it.
func (c Cursor) String() string {
	raw, _ := json.Marshal(c) // its types cannot fail
	return base64.RawURLEncoding.EncodeToString(raw)
}

// ParseCursor is the reverse of Cursor.String.
func ParseCursor(text string) (c Cursor, ok bool) {
	raw, err := base64.RawURLEncoding.DecodeString(text)
	ok = err == nil && json.Unmarshal(raw, &c) == nil
	return c, ok && len(c.Key) > 0 && len(c.Key) <= api.KeyLengthMax
}
