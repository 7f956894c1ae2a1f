//go:build linux

package keydir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/testkit/layers"
	"github.com/stead-io/stead/nodesvc/internal/hosting/imagefs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/outside"
	"github.com/stead-io/stead/tests/wait"
)

// container is a pair whose program runs in an image. A plain directory stands for the upper one of its overlay.
type container struct {
	*pair
	image         outside.Image
	upper         string
	hasFewWatches bool
}

// inContainers runs a test with events, without those of writes, and with too few watches.
func inContainers(t *testing.T, test func(*testing.T, *container)) {
	for _, name := range []string{"events", "old kernel", "few watches"} {
		t.Run(name, func(t *testing.T) {
			c := &container{pair: newPair(t), hasFewWatches: name == "few watches"}
			c.here.hasOverlayEvents = name != "old kernel"
			c.useImage("1", "app/index.php=code", "app/uploads/.keep=", "etc/motd=", "tmp/", "var/lib/other=")
			test(t, c)
		})
	}
}

func (c *container) useImage(id string, entries ...string) {
	c.image = outside.Image{ID: id, Layers: imagefs.Layers{layers.Of(c.t, entries...)}, Covered: []string{"srv/data", "etc/hosts"}}
}

// start ends the program that runs, and begins the next one. That calls begin before it is ready.
func (c *container) start(begin func()) {
	c.t.Helper()
	c.sleep()
	c.wake()
	if !c.IsSandboxed() {
		c.write("srv/data/seed", "")
	}
	c.upper = filepath.Join(c.t.TempDir(), "upper")
	copies := outside.Copies{Data: c.tree.root, Now: time.Now(), OnDisplace: func(string) {}}
	check(c.t, copies.YieldTo(c.image))
	files, err := copies.Restore(c.t.Context(), c.image, c.upper)
	check(c.t, err)
	begin()
	files.Begin(c.nextTick(), func(id int) bool { return id == 4242 })
	watchesMax := c.here.watchesMax
	if c.hasFewWatches {
		c.here.watchesMax = outsideWatchesShare // which leaves one watch for the outside
	}
	check(c.t, c.FollowOutside(files))
	c.here.watchesMax = watchesMax
	_, err = c.Cut(Cut{Replicate: c.replicate, Program: c.program, IsFirst: true, LinksAreText: true})
	check(c.t, err)
}

// nextTick returns a time of the file system that no change so far has.
func (c *container) nextTick() time.Time {
	clock := filepath.Join(c.t.TempDir(), "clock")
	read := func() int64 {
		check(c.t, os.WriteFile(clock, []byte("x"), 0o600))
		info, err := os.Stat(clock)
		check(c.t, err)
		return filestat.StampOf(info).Changed
	}
	before := read()
	wait.For(c.t, "the next tick", func() bool { return read() > before })
	return time.Unix(0, before+1)
}

// put makes paths outside of the volumes: NAME=CONTENT, NAME->TARGET or NAME/.
func (c *container) put(entries ...string) {
	c.t.Helper()
	for _, entry := range entries {
		name, content, isFile := strings.Cut(entry, "=")
		name, target, isLink := strings.Cut(name, "->")
		name = c.upper + "/" + name
		check(c.t, os.MkdirAll(filepath.Dir(name), 0o755))
		if isLink {
			check(c.t, os.Symlink(target, name))
		} else if isFile {
			check(c.t, os.WriteFile(name, []byte(content), 0o644))
		}
	}
}

// entriesOf lists the files, links and empty directories below a directory, as put takes them.
func entriesOf(dir string) string {
	var entries []string
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		name := strings.TrimPrefix(path, dir+"/")
		if target, err := os.Readlink(path); err == nil {
			entries = append(entries, name+"->"+target)
		} else if content, err := os.ReadFile(path); err == nil {
			entries = append(entries, name+"="+string(content))
		} else if inside, _ := os.ReadDir(path); len(inside) == 0 && path != dir {
			entries = append(entries, name+"/")
		}
		return nil
	})
	return strings.Join(entries, " ")
}

// wantKept makes a cut, and looks at what the second node has.
func (c *container) wantKept(want string) {
	c.t.Helper()
	c.cut()
	if got := entriesOf(filepath.Join(c.elsewhere(), dirstore.OutsideDir)); got != want {
		c.t.Fatalf("\n got %s\nwant %s", got, want)
	}
	if check(c.t, c.audit()); len(c.warnings) > 0 {
		c.t.Fatalf("%+v", c.warnings)
	}
}

func (c *container) wantAtNextStart(want string) {
	c.t.Helper()
	c.start(func() {
		if got := entriesOf(c.upper); got != want {
			c.t.Fatalf("\n got %s\nwant %s", got, want)
		}
	})
}

func TestWhatIsKeptOutside(t *testing.T) {
	f := func(name, ofStart, later, want string) {
		t.Run(name, func(t *testing.T) {
			inContainers(t, func(_ *testing.T, c *container) {
				c.start(func() { c.put(strings.Fields(ofStart)...) })
				c.wantKept("")
				c.put(strings.Fields(later)...)
				c.wantKept(want)
				c.wantAtNextStart(want)
			})
		})
	}
	const uploads = "app/index.php=mine app/uploads/2027/a.pdf=a app/uploads/empty= app/uploads/folder/ app/uploads/link->/etc/motd"
	f("uploads", "etc/settings=made app/made=", uploads, uploads)
	const names = "app/__pycache__/a=a app/a-shm=b app/a.tmp=c app/error.log=d app/geocache/a=e app/medical_history=f app/run/a=g app/tmp/a=h app/var/log/a=i"
	f("any name", "", names, names)
	f("sessions", "tmp/other=", "tmp/sess_1=a tmp/part=b tmp/dir/sess_2=c var/tmp/sess_3=d var/tmp/part=e", "tmp/sess_1=a var/tmp/sess_3=d")
	f("of the system", "app/made= var/lib/made=", "run/a=a var/log/a=a var/cache/a/b=a var/lock/a= srv/data/a=a etc/hosts=a", "")
	f("directory of the start", "var/lib/app/seed=a var/lib/app/logs/b=b var/lib/app/empty/ var/lib/next/c=c", "var/lib/app/files/d=d",
		"var/lib/app/empty/ var/lib/app/files/d=d var/lib/app/logs/b=b var/lib/app/seed=a")
	f("locks of the start", "srv/app/a.pid=7 srv/app/a.lock=host srv/app/b.lock/owner=7", "srv/app/c=c", "srv/app/c=c")
	f("later locks", "", "app/a.pid=4242 app/b.pid=7 app/install.lock= app/yarn.lock=text", "app/b.pid=7 app/install.lock= app/yarn.lock=text")
	f("database of many files", "app/uploads/MANIFEST-000002=a app/uploads/cache/table=b app/uploads/a.pid=1", "app/uploads/000003.log=c",
		"app/uploads/000003.log=c app/uploads/MANIFEST-000002=a app/uploads/cache/table=b")
	f("log of a database", "app/a.db=a app/b.db=b", "app/a.db-wal=frames app/b.db-wal=", "app/a.db=a app/a.db-wal=frames")
}

func TestChangesOutside(t *testing.T) {
	inContainers(t, func(t *testing.T, c *container) {
		at := func(name string) string { return filepath.Join(c.upper, "app", name) }
		c.start(func() {})
		c.put("app/a=1", "app/b=long", "app/c=3", "app/dir/d=4")
		c.cut()
		c.start(func() { c.put("tmp/unpacked/old=of-the-start") })
		if sent := c.cut(); sent > 0 {
			t.Errorf("a start without changes has sent %d bytes", sent)
		}
		c.put("app/a=2", "app/b=s")
		check(t, os.Remove(at("c")), os.Rename(at("dir"), at("moved")), os.Rename(c.upper+"/tmp/unpacked", at("c")), os.Chmod(at("a"), 0o400))
		c.wantKept("app/a=2 app/b=s app/c/old=of-the-start app/moved/d=4")
		check(t, os.RemoveAll(at("c")), unix.Mkfifo(at("c"), 0o600), os.Chmod(at("a"), 0o600))
		c.put("app/a=3", "app/moved/e=5")
		c.wantKept("app/a=3 app/b=s app/moved/d=4 app/moved/e=5")
		c.put("app/b=at-the-stop")
		c.start(func() { check(t, os.Rename(at("a"), at("converted"))) })
		c.wantKept("app/b=at-the-stop app/converted=3 app/moved/d=4 app/moved/e=5")
	})
}

// TestUploadsNamedLikeLocks last through later starts and moves. A start that removes one has converted nothing.
func TestUploadsNamedLikeLocks(t *testing.T) {
	inContainers(t, func(t *testing.T, c *container) {
		c.start(func() {})
		c.put("app/job.lock=", "app/old/a.pid=7", "app/old/yarn.lock=text")
		c.start(func() {
			c.put("etc/settings=made")
			check(t, os.Remove(c.upper+"/app/job.lock"))
		})
		for _, want := range []outside.Lock{{Name: "app/job.lock", IsBare: true}, {Name: "app/old/a.pid", IsBare: true}, {Name: "app/old/yarn.lock"}} {
			if !slices.Contains(c.outside.Locks(), want) {
				t.Errorf("%v lacks %v", c.outside.Locks(), want)
			}
		}
		check(t, os.Rename(c.upper+"/app/old", c.upper+"/app/new"))
		c.wantKept("app/new/a.pid=7 app/new/yarn.lock=text")
	})
}

// TestUntouchedFileOfImageIsNotKept: overlayfs copies a file that is only opened for writing.
func TestUntouchedFileOfImageIsNotKept(t *testing.T) {
	inContainers(t, func(t *testing.T, c *container) {
		c.start(func() {})
		c.put("app/index.php=code")
		check(t, os.Chtimes(c.upper+"/app/index.php", time.Time{}, c.image.At("app/index.php").ModTime()))
		c.wantKept("")
	})
}

func TestMappedFileOutside(t *testing.T) {
	inContainers(t, func(t *testing.T, c *container) {
		c.start(func() {})
		c.put("app/mapped=aa")
		c.cut()
		file, err := os.OpenFile(c.upper+"/app/mapped", os.O_RDWR, 0)
		check(t, err)
		mapping, err := unix.Mmap(int(file.Fd()), 0, 2, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		check(t, err, file.Close())
		defer unix.Munmap(mapping)
		mapping[0] = 'b'
		c.wantKept("app/mapped=ba")
		mapping[1] = 'c'
		c.wantKept("app/mapped=bc")
	})
}

func TestDatabaseOutside(t *testing.T) {
	for _, mode := range []string{"wal", "delete"} {
		inContainers(t, func(t *testing.T, c *container) {
			c.start(func() {
				c.put("app/")
				check(t, connect(t, c.upper+"/app/a.db", "pragma journal_mode="+mode+"; create table t(v)").Close())
			})
			for rows := 1; rows <= 3; rows++ {
				db := connect(t, c.upper+"/app/a.db", "insert into t values(randomblob(9000))")
				c.cut()
				if got := countRows(t, filepath.Join(c.elsewhere(), dirstore.OutsideDir, "app/a.db")); got != rows {
					t.Fatalf("%s: the second node has %d of %d rows", mode, got, rows)
				}
				if _, isKept := c.baseline.index.Entries[dirstore.OutsideDir+"/app/a.db-shm"]; isKept {
					t.Fatal("the index of the log is replicated")
				}
				check(t, db.Close(), c.tryCut(), c.audit())
			}
			if len(c.warnings) > 0 {
				t.Errorf("%+v", c.warnings)
			}
		})
	}
}

// TestNewImageWins, and the key's files can return.
func TestNewImageWins(t *testing.T) {
	inContainers(t, func(t *testing.T, c *container) {
		c.start(func() {})
		c.put("app/index.php=mine", "app/a.db=a", "app/a.db-wal=frames", "app/uploads/b=b", "app/dir/c=c", "pg/PG_VERSION=16", "pg/base=d")
		c.useImage("2", "app/index.php=new", "app/a.db=seed", "app/dir->/data", "pg/PG_VERSION=17")
		c.wantAtNextStart("app/uploads/b=b")
		c.sleep()
		stored, err := c.here.Local.Stored(1, key)
		check(t, err)
		_, err = stored.Expire(dirstore.Expiry{Now: time.Now()}, c.replicate)
		files, listErr := stored.Returnable()
		check(t, err, listErr)
		stored.Close()
		var names []string
		for _, f := range files {
			if !strings.Contains(f.Path, "/dir/") {
				names = append(names, f.Name())
			}
		}
		check(t, c.here.Local.Undelete(1, key, names, c.replicate))
		c.wake()
		c.wantAtNextStart("app/a.db=a app/a.db-wal=frames app/index.php=mine app/uploads/b=b pg/PG_VERSION=16 pg/base=d")
		if len(c.warnings) > 0 {
			t.Errorf("%+v", c.warnings)
		}
	})
}

func TestLimitsOutside(t *testing.T) {
	inContainers(t, func(t *testing.T, c *container) {
		long := strings.Repeat(strings.Repeat("d", 200)+"/", 5) + "file=a"
		c.start(func() { c.put("etc/" + long) })
		c.put("app/sparse=")
		check(t, os.Truncate(c.upper+"/app/sparse", 1<<40))
		errTooLarge := errors.New("too large")
		_, err := c.Cut(Cut{Replicate: c.replicate, Program: c.program, MayGrow: func(Growth) error { return errTooLarge }})
		if _, missing := os.Stat(c.at(dirstore.OutsideDir + "/app/sparse")); !errors.Is(err, errTooLarge) || missing == nil {
			t.Fatalf("the file was copied: %v", err)
		}
		check(t, os.Truncate(c.upper+"/app/sparse", 0))
		c.wantKept("app/sparse=")
		c.put("app/" + long)
		if err := c.tryCut(); !errors.As(err, new(*localdirs.Refusal)) {
			t.Errorf("a long path gets %v", err)
		}
	})
}
