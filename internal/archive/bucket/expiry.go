package bucket

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// expiry is what responses have shown of the last lifecycle rule that they have named.
//
// A rule selects objects by a prefix and a range of sizes. So an object that does not expire shows that the rule is gone only if it
// lies among those that did.
type expiry struct {
	mu   sync.Mutex
	rule *seenRule // nil: no object is known to expire
}

// seenRule describes the objects for which a rule was announced.
type seenRule struct {
	id               string // empty: the server names none
	text             string
	prefix           string // of all their paths
	sizeMin, sizeMax int64
	methods          map[string]bool // a server may announce it only for reads, or only for uploads
}

// String returns when and why objects expire, or "".
func (e *expiry) String() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.rule == nil {
		return ""
	}
	return e.rule.text
}

// note takes the header of the response to a read or an upload of an object.
func (e *expiry) note(method, path string, size int64, header http.Header) {
	id, text := announcedExpiry(header)
	e.mu.Lock()
	defer e.mu.Unlock()
	if text == "" {
		if e.rule != nil && e.rule.covers(method, path, size) {
			e.rule = nil
		}
		return
	}
	if e.rule == nil || e.rule.id != id {
		dir := path[:strings.LastIndex(path, "/")+1]
		e.rule = &seenRule{id: id, text: text, prefix: dir, sizeMin: size, sizeMax: size, methods: make(map[string]bool)}
	}
	e.rule.add(method, path, size)
}

func announcedExpiry(header http.Header) (id, text string) {
	value := cmp.Or(header.Get("X-Amz-Expiration"), header.Get("X-Goog-Expiration"))
	if _, id, isNamed := strings.Cut(value, "rule-id="); isNamed {
		return id, fmt.Sprintf("rule %.100q", strings.Trim(id, `"`))
	}
	if value == "" || value == "NotImplemented" { // directory buckets always say that
		return "", ""
	}
	return "", fmt.Sprintf("an object expires on %.100q", value)
}

func (r *seenRule) covers(method, path string, size int64) bool {
	return r.methods[method] && strings.HasPrefix(path, r.prefix) && r.sizeMin <= size && size <= r.sizeMax
}

func (r *seenRule) add(method, path string, size int64) {
	r.methods[method] = true
	r.sizeMin, r.sizeMax = min(r.sizeMin, size), max(r.sizeMax, size)
	for !strings.HasPrefix(path, r.prefix) {
		r.prefix = r.prefix[:len(r.prefix)-1]
	}
}

// sizeOfRead returns the size of an object, of which a response may have only a range.
func sizeOfRead(header http.Header, body []byte) int64 {
	_, whole, _ := strings.Cut(header.Get("Content-Range"), "/")
	if size, err := strconv.ParseInt(whole, 10, 64); err == nil {
		return size
	}
	return int64(len(body))
}
