package access

import "github.com/stead-io/stead/api/transport"

// Holder calls Lookup.
//
// Deprecated: use Lookup.
func (t *Tokens) Holder(text string) (holder transport.Identity, known bool) {
	return t.Lookup(text)
}
