//go:build linux

package twin

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// expectation is what the cluster must do about a step. Every other refusal is a difference.
type expectation string

const (
	// The response is that of the service alone.
	expectEqual expectation = "equal"
	// The same, and the sidecar may warn that it cannot watch the file.
	expectLinked expectation = "linked"
	// The same, or a refusal that names the file.
	expectUnsupported expectation = "unsupported"
	// The response is that of the service alone. With --sqlite, the key's later requests may be refused while the connection stays.
	expectLocking expectation = "locking"
	// The same, and a warning that names the file, which stays where it is.
	expectUnmatched expectation = "unmatched"
	// A refusal and a warning that name the file. Its bytes are set aside.
	expectGarbage expectation = "garbage"
	// The same, for a database of a key that exists on another node. A job gets no refusal. A request need not
	// if it has no key, or follows such a job.
	expectForeign expectation = "foreign"
	// Like expectEqual or like expectForeign: on another node, the service adds a database to a key that has or had some, or goes
	// on writing one that it has created there.
	expectEither expectation = "either"
)

// returnWait is how long a sidecar that has started waits for a slot, before it sets aside what a job has written to it.
const returnWait = time.Minute

// jobMemory is for how long after a job's write to a key a sidecar fails no request of another key for further ones.
const jobMemory = time.Minute

// undoTime is how long a sidecar may take to put a key's files back. Meanwhile only requests for the key itself wait for that.
const undoTime = time.Second

// difference is a way in which the cluster has broken its contract.
type difference struct {
	kind string // a shorter sequence must show the same kind
	text string
}

func differs(kind, format string, args ...any) error {
	return &difference{kind: kind, text: fmt.Sprintf(format, args...)}
}

func (d *difference) Error() string { return d.kind + ": " + d.text }

// kindOf returns "" unless err is a difference.
func kindOf(err error) string {
	if d, ok := errors.AsType[*difference](err); ok {
		return d.kind
	}
	return ""
}

func (r *trial) expectation(a *action) expectation {
	if expect := r.expectationOn(r.ranOn(a), a); expect != expectEither {
		return expect
	}
	if a.got[0].status == http.StatusOK && findText(r.ranOn(a).setAside(), a.tag) == "" {
		return expectEqual
	}
	return expectForeign
}

func (r *trial) expectationOn(n *node, a *action) expectation {
	switch {
	case n == a.primary && a.carrier != a.key && a.habit.Expect == expectEqual && a.sent.Sub(r.undone[a.key]) < undoTime:
		return expectEither
	case n == a.primary || a.isSignUp:
		return a.habit.Expect
	case !a.exists || r.created[place{n, a.key}]:
		return expectEither
	}
	return expectForeign
}

// ranOn returns the node whose service has got the request.
func (r *trial) ranOn(a *action) *node {
	if n := r.node(a.got[0].node); n != nil {
		return n
	}
	return a.primary
}

// judge checks what the cluster has done about a step. The service alone gets the step only if the cluster has taken it.
func (r *trial) judge(a *action) (err error) {
	expect, got := r.expectation(a), a.got[0]
	if expect != expectEqual {
		r.excused[a.key] = true
	}
	if expect == expectGarbage {
		defer func() { r.undone[a.key] = time.Now() }()
	}
	if a.habit.Name == "rename-key" { // the files keep their links
		r.excused[a.newKey] = r.excused[a.key]
	}
	where := place{r.ranOn(a), a.key}
	followsJob := a.sent.Sub(r.jobEnds[where]) < jobMemory
	if a.job != nil {
		defer func() { r.jobEnds[where] = time.Now() }() // the sidecar has seen the write by then
	}
	switch {
	case a.early != nil && (a.route == byUpgrade || a.habit.Anywhere): // other habits may only read the database of a neighbour
		err = a.early
	case expect == expectForeign && (a.carrier == "" || followsJob) && got.status == http.StatusOK:
		err = r.checkSetAside(a)
	case expect == expectForeign || expect == expectGarbage:
		if err = r.checkRefusal(a, expect); err == nil {
			err = r.checkSetAside(a)
		}
	case expect == expectUnsupported && got.status != http.StatusOK:
		err = r.checkRefusal(a, expect)
	case expect == expectUnmatched:
		if err = r.checkEqual(a); err == nil {
			err = r.checkUnmatched(a)
		}
	case expect == expectEqual || expect == expectLinked || expect == expectUnsupported || expect == expectLocking:
		err = r.checkEqual(a)
	default:
		err = fmt.Errorf("there is no expectation %q", expect)
	}
	if err != nil {
		return fmt.Errorf("step %d (%v) on %s: %w", r.done, a.step, r.ranOn(a).id, err)
	}
	return nil
}

// checkResponses sends a step to the service alone, and compares the responses.
func (r *trial) checkResponses(a *action) error {
	for _, got := range a.got {
		want := a.call.send(r.alone.address)
		switch {
		case want.status != http.StatusOK:
			return fmt.Errorf("the habit fails without a cluster: %v", want)
		case got.status != http.StatusOK:
			return differs("refused", "got %v, alone %v", got, want)
		case got.body != want.body:
			return differs("contents", "got %v, alone %v", got, want)
		}
	}
	return nil
}

func (r *trial) checkEqual(a *action) error {
	if err := r.checkResponses(a); err != nil {
		return err
	}
	if err := r.noteWrite(a, a.key, a.primary); err != nil || a.newKey == "" {
		return err
	}
	return r.noteWrite(a, a.newKey, a.newPrimary)
}

// noteWrite records what later steps must know about a write that the cluster has taken.
func (r *trial) noteWrite(a *action, key string, primary *node) error {
	where := place{r.ranOn(a), key}
	if where.node == primary {
		r.jobs[where] = r.jobs[where] || a.job != nil
		mayBeNew := !a.exists || key != a.key || strings.Contains(primary.pattern, "*")
		r.created[where] = r.created[where] || !a.exists || mayBeNew && a.carrier != key // like a sign-up whose key moves away at once
		return nil
	}
	if r.created[where] = true; a.job != nil {
		return r.awaitAdoption(key)
	}
	return nil
}

// awaitAdoption waits until the databases that a job has created for a key have reached the key's node.
func (r *trial) awaitAdoption(key string) (err error) {
	r.eventually(func() bool {
		err = r.compare(key, "after a job has created it", r.throughProxy(contentsOf(key).withKey(key)), nil)
		return err == nil
	})
	return err
}

func (r *trial) checkRefusal(a *action, expect expectation) error {
	got := a.got[0]
	if got.problem.Code != api.CodeStateUnusable || !names(got.problem.Detail, r.ranOn(a), a.key) {
		return differs("not refused", "got %v; want %s that names the file (%s)", got, api.CodeStateUnusable, expect)
	}
	r.counts.add("refusals", string(expect))
	return nil
}

func (r *trial) checkSetAside(a *action) error {
	n := r.ranOn(a)
	var kept string
	isKept := func() bool {
		kept = findText(n.setAside(), a.tag)
		return kept != "" && !strings.HasPrefix(filepath.Base(kept), ".") // a copy in progress
	}
	if !wait.Within(returnWait+r.patience, isKept) {
		return differs("not kept", "got %v, and no file that is set aside has the write", a.got[0])
	}
	return r.awaitWarning(n, a.key, strings.TrimSuffix(strings.TrimSuffix(kept, "-wal"), "-journal"), "set aside")
}

func (r *trial) checkUnmatched(a *action) error {
	n := r.ranOn(a)
	if err := r.awaitWarning(n, a.key, fmt.Sprint(".db.", a.n), "unmatched"); err != nil {
		return err
	}
	if !slices.ContainsFunc(n.filesOf(a.key), func(path string) bool { return findText(path, a.tag) != "" }) {
		return differs("not kept", "the file that matches no pattern is gone")
	}
	return nil
}

// awaitWarning waits for a warning that names a file of the key, and says where its bytes are.
func (r *trial) awaitWarning(n *node, key, where, kind string) error {
	if !r.eventually(func() bool {
		return slices.ContainsFunc(n.warnings(), func(line string) bool { return names(line, n, key) && strings.Contains(line, where) })
	}) {
		return differs("no warning", "no warning names the file of %q and %s (%s)", key, where, kind)
	}
	r.counts.add("warnings", kind)
	return nil
}

// harmless matches warnings about temporary files, the hint at a wrong pattern after a POST that has written nothing, and
// that at a slow journal mode.
var harmless = regexp.MustCompile(`kind=unmatched .*\.db(\.tmp|-mj)| expected=|a large database is read as a whole`)

// checkNoOtherWarnings finds false alarms: warnings about keys whose files were only used in ways that must work.
func (r *trial) checkNoOtherWarnings() error {
	for _, n := range r.nodes {
		for _, line := range n.warnings() {
			isAboutKey := slices.ContainsFunc(r.keys, func(key string) bool { return !r.excused[key] && names(line, n, key) })
			if !harmless.MatchString(line) && (isAboutKey || r.hasFiles() && strings.Contains(line, r.prefix)) {
				return differs("false alarm", "%s warns: %s", n.id, line)
			}
		}
	}
	return nil
}

// warnings returns the last lines of the node's log that are warnings or errors.
func (n *node) warnings() []string {
	return slices.DeleteFunc(strings.Split(n.Output(), "\n"), func(line string) bool {
		return !strings.Contains(line, "level=WARN") && !strings.Contains(line, "level=ERROR")
	})
}

// names reports whether a text has the path of a file of the key.
func names(text string, n *node, key string) bool {
	start := n.startOf(key)
	if !strings.HasSuffix(start, "/") { // not the file of a key that continues with .db
		text = strings.NewReplacer(start+".db", "", start+"-journal.db", "", start+"-new.db", "").Replace(text)
	}
	return strings.Contains(text, start)
}

// startOf returns how the paths of a key's files start.
func (s service) startOf(key string) string {
	start, _, _ := strings.Cut(s.pattern, "*")
	return strings.Replace(start, "{key}", key, 1)
}

// filesOf returns the files whose paths start like those of the key.
func (s service) filesOf(key string) (paths []string) {
	start := s.startOf(key)
	entries, _ := os.ReadDir(filepath.Dir(start)) // the key may have no directory
	for _, entry := range entries {
		if path := filepath.Join(filepath.Dir(start), entry.Name()); strings.HasPrefix(path, start) {
			paths = append(paths, path)
		}
	}
	return paths
}

// findText returns a file that contains the text: root, or one below it. It returns "" if there is none.
func findText(root, text string) (found string) {
	_ = filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error { // the callback returns no error
		if content, err := os.ReadFile(path); err == nil && bytes.Contains(content, []byte(text)) {
			found = path
			return fs.SkipAll
		}
		return nil
	})
	return found
}
