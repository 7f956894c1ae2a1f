//go:build e2e && linux

package ordinary

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// TestUndoOfDeletion runs rm -rf data/* for each program, lets a visitor come, and then takes only the steps of recovery.md. The program
// must have all its notes again. `make undo`.
func TestUndoOfDeletion(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, to run the nodes as another user")
	}
	binary := shareBinary(t)
	for _, p := range choosePrograms(t, programs) {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			l := newLife(t, p, binary)
			l.checkAfter("install", l.user.install)
			l.checkAfter("clean up", l.user.cleanUp)
			l.checkAfter("a visitor meets the running program", func() {
				l.removeData()
				l.putBack("--since", "10m")
			})
			l.checkAfter("a visitor starts the program on nothing", func() {
				l.removeData()
				l.mustStead("keys", "restart", key)
				l.visit()
				l.putBack("--since", "10m")
			})
		})
	}
}

// removeData removes the files, and lets a visitor come. It leaves the directory of an image's volume, as rm -rf in the container would.
func (l *life) removeData() {
	if l.savesLate { // otherwise its last notes are in no file
		l.mustStead("keys", "restart", key)
		l.user.read(l.lastID)
	}
	data := filepath.Join(l.Dir(l.primary().Name), "keys", "*", key, "data")
	if l.image != nil {
		data = filepath.Join(data, l.image.data)
	}
	paths, err := filepath.Glob(data + "/*")
	if len(paths) == 0 {
		l.t.Fatalf("%s has no files: %v", data, err)
	}
	wait.For(l.t, "rm to succeed", func() bool { // it fails if the program makes a file meanwhile, as DokuWiki does after a response
		return exec.Command("rm", append([]string{"-rf"}, paths...)...).Run() == nil
	})
	l.visit()
}

// visit reads a note, whatever the program makes of that.
func (l *life) visit() {
	l.user.read(l.lastID)
	l.failures = nil
}

// advice matches the flags that a refusal of stead keys put-back asks for. --partial would give up the promise.
var advice = regexp.MustCompile(`--since (\S+) --until (\S+Z)|--replace`)

// putBack adds to the command what its refusals say. The sidecar itself may have returned the files of a program that had a database open.
func (l *life) putBack(span ...string) {
	more := []string{"--yes"}
	for range 5 {
		_, err := l.stead(slices.Concat([]string{"keys", "put-back", key, "--deleted"}, span, more)...)
		if err == nil || strings.Contains(err.Error(), "has no deleted files") {
			l.t.Logf("put back with %s: %v", slices.Concat(span, more), err)
			return
		}
		_, message, _ := strings.Cut(err.Error(), "exit status 1: ")
		switch flags := advice.FindString(message); flags {
		case "":
			l.t.Fatal(err)
		case "--replace":
			more = append(more, flags)
		default:
			span = strings.Fields(flags)
		}
	}
	l.t.Fatal("the advice does not end")
}
