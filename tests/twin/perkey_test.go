//go:build linux

package twin

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
)

// perKeyPattern stands for sidecars with --per-key. The service alone has a directory for each key, with the same layout.
const perKeyPattern = "{key}/db/*.db"

func (w *twins) isPerKey() bool { return w.pattern == perKeyPattern }

// suits reports whether a habit makes sense for these twins. A key's own program cannot write other keys, or outside of its directory.
func (w *twins) suits(h habit) bool {
	if w.isPerKey() {
		return h.Expect == expectEqual && !h.NewKey
	}
	return !h.Files
}

// perKeyArguments returns what follows the flags that all sidecars have.
func perKeyArguments(outside string) []string {
	return []string{"--per-key", "--create-on-request", "--", "python3", "-B", "testdata/service.py", "{port}", "{data}/db/*.db", outside}
}

// runPerKey runs a step, always as a request for its key, and its fault. Nothing excuses a difference.
func (r *trial) runPerKey(s step) error {
	if s.fault != noFault && s.fault != back {
		if err := r.fault(back, nil); err != nil {
			return err
		}
	}
	r.done++
	key := keyName(r.prefix, s.key)
	if !slices.Contains(r.keys, key) {
		r.keys = append(r.keys, key)
	}
	c := call{action: s.habit, upgrade: s.route == byUpgrade,
		query: url.Values{"owner": {key}, "file": {fmt.Sprint(s.file)}, "n": {fmt.Sprint(s.n)}, "tag": {fmt.Sprint(r.done)}}}
	a := &action{call: c}
	for range r.habits[s.habit].Requests {
		if a.got = append(a.got, r.throughProxy(c.withKey(key))); a.got[len(a.got)-1].status != http.StatusOK {
			break
		}
	}
	if err := r.fault(s.fault, r.primaryOf(key)); err != nil {
		return err
	}
	if err := r.checkResponses(a); err != nil {
		return fmt.Errorf("step %d (%v): %w", r.done, s, err)
	}
	return nil
}
