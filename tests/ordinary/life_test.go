//go:build e2e && linux

package ordinary

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestLifeOfImages takes each image through all that can happen to a tenant, on nodes without root. After each step, the program must have
// all notes that it has acknowledged. `make images`.
func TestLifeOfImages(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, to run the nodes as another user")
	}
	binary := shareBinary(t)
	for _, p := range choosePrograms(t, slices.Concat(programs, serviceImages)) {
		if p.image != nil {
			t.Run(p.name, func(t *testing.T) {
				t.Parallel()
				newLife(t, p, binary).run()
			})
		}
	}
}

// life has one copy of a program, which may outlive its cluster.
type life struct {
	*site
	user       user
	client     *client
	repository *repository

	noteBytes int
	random    *rand.Rand
	notes     map[int]string // "": it must not exist
	lastID    int
	failures  []error // of the client, since the last look
}

func newLife(t *testing.T, p program, binary string) *life {
	l := &life{noteBytes: p.noteBytes, random: rand.New(rand.NewPCG(1, 1)), notes: make(map[int]string)}
	shared := p.share(t)
	l.repository = newRepository(t, p, shared)
	l.site = startSite(t, p, shared, binary, l.repository)
	l.client = &client{host: l.site, fail: func(err error) { l.failures = append(l.failures, err) }, header: make(http.Header)}
	l.user = p.newUser(l.client)
	return l
}

func (l *life) run() {
	l.step("install", 1, l.user.install)
	l.step("sleep", 1, func() { l.client.await("the key to sleep", l.isAsleep) })
	l.wantNoComplaints()
	for range max(1, l.image.kills) {
		l.step("kill", 1, l.kill)
	}
	l.step("drain", 1, l.drain)
	var before map[int]string
	l.step("upgrade", 2, func() {
		before = maps.Clone(l.notes)
		l.mustStead("deploy", programName, "--image", l.repository.push(2), "--wait")
		l.repository.registry.Kill()
	})
	l.step("rollback with data", 1, func() {
		l.mustStead("programs", "rollback", programName, "--with-data", "--yes")
		for id := range l.notes {
			l.notes[id] = before[id]
		}
	})
	l.step("export and import", 1, l.exportAndImport)
	l.step("rebuild", 1, l.rebuild)
}

// wantNoComplaints is called before the first fault. It also logs what the replicas have from outside of the volumes.
func (l *life) wantNoComplaints() {
	var found complaints
	l.inspect(&found)
	found.report(l.t, l.t.Name())
	var outside []string
	for _, file := range l.showKey().Files {
		if name, isOutside := strings.CutPrefix(file.Name, "stead-outside/"); isOutside && file.Kind != "directory" {
			outside = append(outside, fmt.Sprintf("/%s (%d bytes)", name, file.Bytes))
		}
	}
	l.t.Logf("%d files outside of the volumes: %s", len(outside), strings.Join(outside, ", "))
}

// step is checkAfter, and also checks that the program runs in a version of the image.
func (l *life) step(name string, version int, do func()) {
	l.checkAfter(name, do)
	wait.For(l.t, fmt.Sprint("a process in version ", version), func() bool {
		l.user.read(l.lastID) // the key may have fallen asleep
		return slices.Equal(versionsBelow(l.primary().PID()), []string{fmt.Sprint(version)})
	})
}

// checkAfter does something, and then checks that the program has its notes, and takes new ones.
func (l *life) checkAfter(name string, do func()) {
	defer func(began time.Time) { l.t.Logf("%s: %.0f s", name, time.Since(began).Seconds()) }(time.Now())
	do()
	for _, id := range slices.Sorted(maps.Keys(l.notes)) {
		if got, want := l.user.read(id), l.notes[id]; got != want {
			l.client.fail(fmt.Errorf("note %d has %d bytes, %.40q; want %d bytes, %.40q", id, len(got), got, len(want), want))
		}
	}
	for range fewNotes {
		l.write()
	}
	if len(l.failures) > 0 {
		log, _ := l.stead("keys", "logs", key)
		l.t.Fatalf("%s: %d failures, the first: %v\n%s", name, len(l.failures), l.failures[0], log)
	}
}

// write creates a note, and reports whether the program has acknowledged that.
func (l *life) write() (isAcknowledged bool) {
	l.lastID++
	text, failed := newText(l.random, l.noteBytes), len(l.failures)
	l.user.create(l.lastID, text)
	if len(l.failures) > failed {
		return false
	}
	l.notes[l.lastID] = text
	return true
}

// whileWriting does something between two acknowledged writes of a client that writes all the time, up to a number of notes.
func (l *life) whileWriting(do func()) {
	var acknowledged atomic.Int64
	var isOver atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer isOver.Store(true)
	writer.Go(func() {
		for !isOver.Load() && acknowledged.Load() < manyNotes {
			if l.write() {
				acknowledged.Add(1)
			}
		}
	})
	awaitWrite := func() {
		wanted := min(acknowledged.Load()+2, manyNotes)
		wait.For(l.t, "a write", func() bool { return acknowledged.Load() >= wanted })
	}
	awaitWrite()
	do()
	awaitWrite()
}

func (l *life) kill() {
	primary := l.primary()
	l.whileWriting(primary.Kill)
	l.failures = nil // the write that met the kill may have failed
	l.Settle()
	if l.primary() == primary {
		l.t.Fatal("the key has stayed on the killed node")
	}
	primary.Start()
	l.Settle()
}

func (l *life) drain() {
	primary := l.primary()
	l.whileWriting(func() { l.mustStead("nodes", "drain", primary.Name) })
	l.Settle()
}

func (l *life) exportAndImport() {
	pattern := l.t.TempDir() + "/{key}/"
	l.mustStead("export", "--directories", pattern)
	l.mustStead("keys", "delete", key, "--yes")
	l.mustStead("import", "--directories", pattern)
}

// rebuild kills all processes once the archive has the last write, and fills a new cluster from the archive.
func (l *life) rebuild() {
	l.mustStead("keys", "restart", key) // so that the program writes no more
	l.awaitArchive()
	for _, process := range slices.Concat(l.nodes, l.others()) {
		process.Kill()
	}
	l.found()
	l.Settle()
	l.mustStead("archive", "rebuild", "file://"+l.archive, "--yes", "--no-archive")
	l.Connect()
	l.addProxy()
	l.Settle()
}

func (l *life) primary() *cluster.Process {
	id := string(l.showKey().Replicas[0].Node)
	return l.nodes[slices.IndexFunc(l.nodes, func(node *cluster.Process) bool { return node.Name == id })]
}

// versionsBelow returns the versions of the images in which the descendants of a process run. A process of root counts as one of its own.
func versionsBelow(pid int) (versions []string) {
	for _, child := range cluster.ChildrenOf(pid) {
		dir := fmt.Sprint("/proc/", child)
		if version, err := os.ReadFile(dir + "/root" + versionPath); err == nil {
			versions = append(versions, string(version))
		}
		if status, _ := os.ReadFile(dir + "/status"); strings.Contains(string(status), "\nUid:\t0\t") {
			versions = append(versions, "root")
		}
		versions = append(versions, versionsBelow(child)...)
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}
