//go:build linux

package twin

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// perKeyPattern stands for sidecars with --per-key. The service alone has a directory for each key, with the same layout.
const perKeyPattern = "{key}/db/*.db"

// filesPattern stands for sidecars with --sqlite and --files.
const filesPattern = "shared/" + perKeyPattern

func (w *twins) isPerKey() bool { return w.pattern == perKeyPattern }

// hasFiles reports whether plain files are replicated.
func (w *twins) hasFiles() bool { return w.isPerKey() || w.pattern == filesPattern }

// filesOf returns the pattern of the directories that the service has beside its databases.
func filesOf(databases string) string { return strings.TrimSuffix(databases, "db/*.db") + "files/" }

// suits reports whether a habit makes sense for these twins. A key's own program cannot write other keys, or outside of its directory.
func (w *twins) suits(h habit) bool {
	if w.isLarge || h.Shortcut != "" {
		return w.isLarge && h.Shortcut != ""
	}
	if w.isPerKey() {
		return (h.Expect == expectEqual || h.Expect == expectLocking) && !h.NewKey
	}
	if w.pattern == filesPattern { // the service must close its files
		return h.Files && h.Name != "file-kept" && h.Name != "file-mapped" || h.Name == "delete-key"
	}
	return !h.Files
}

// perKeyArguments returns what follows the flags that all sidecars have.
func perKeyArguments(program []string, outside string) []string {
	// The habits link and rename files between the key's directory and one outside of it, which isolation rules out.
	return slices.Concat([]string{"--per-key", "--no-isolation", "--create-on-request", "--"}, program, []string{"{port}", "{data}/db/*.db", outside})
}

// beginStep returns the key of a step that is always a request for its key, and that request.
func (r *trial) beginStep(s step) (key string, c call, err error) {
	if s.fault != noFault && s.fault != back {
		err = r.fault(back, nil)
	}
	r.done++
	key = r.use(keyName(r.prefix, s.key))
	query := url.Values{"owner": {key}, "file": {fmt.Sprint(s.file)}, "n": {fmt.Sprint(s.n)}, "tag": {fmt.Sprint(r.done)}}
	return key, call{action: s.habit, upgrade: s.route == byUpgrade, query: query}, err
}

// runWithFiles runs a step and its fault. Nothing excuses a difference.
func (r *trial) runWithFiles(s step) error {
	key, c, err := r.beginStep(s)
	if err != nil {
		return err
	}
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
