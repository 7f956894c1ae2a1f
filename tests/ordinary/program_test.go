//go:build e2e && linux

package ordinary

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

var programs = append([]program{pocketBase, dokuWiki, redis, victoriaMetrics, prometheus, etcd, fossil, radicale, nginx}, imagePrograms...)

// program says how to run a program that others wrote. Its scripts have the variables DATA, TMPDIR and SHARED.
type program struct {
	name      string
	needs     []string                          // the commands that must be installed
	prepare   func(t *testing.T, shared string) // puts files into SHARED; may be nil
	serve     string                            // the script that serves on PORT
	health    string                            // the path that says when it is ready; "": when it accepts connections
	flags     []string                          // further flags for stead setup init
	noteBytes int                               // the average size of a note
	// savesLate says that the program responds before it has saved a write, so that the warning saved_late is true.
	savesLate bool
	newUser   func(*client) user
	image     *image // nil: the nodes run the script serve
}

// user works with one copy of a program. The user's client records what fails.
type user interface {
	install()
	create(id int, text string)
	// read returns "" if the note does not exist.
	read(id int) string
	remove(id int)
	cleanUp()
	backUp()
	// restore returns to the last backup.
	restore()
}

// editor is the user of a program in which notes can change.
type editor interface {
	edit(id int, text string)
}

// share makes the directory SHARED, with the script serve.
func (p program) share(t *testing.T) string {
	for _, command := range append([]string{"bwrap"}, p.needs...) {
		if _, err := exec.LookPath(command); err != nil {
			t.Fatalf("%s is not installed: .ci/tools names its package", command)
		}
	}
	shared := t.TempDir()
	script := filepath.Join(shared, "serve")
	must(t, os.WriteFile(script, []byte(p.serve), 0o644))
	cluster.Expose(t, script)
	if p.prepare != nil {
		p.prepare(t, shared)
	}
	return shared
}
