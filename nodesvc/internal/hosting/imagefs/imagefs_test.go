//go:build linux

package imagefs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/testkit/layers"
)

// describe returns the entries of a directory in the form of layers.Of.
func describe(dir string) string {
	var entries []string
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, _ error) error {
		name := strings.TrimPrefix(path, dir+"/")
		if target, err := os.Readlink(path); err == nil {
			entries = append(entries, name+"->"+target)
		} else if content, err := os.ReadFile(path); err == nil {
			entries = append(entries, name+"="+string(content))
		} else if path != dir {
			entries = append(entries, name+"/")
		}
		return nil
	})
	return strings.Join(entries, " ")
}

func TestCopyDir(t *testing.T) {
	outside := layers.Of(t, "secret=")
	image := Layers{
		layers.Of(t, "v/gone=", "v/kept=1", "v/changed=1", "v/hidden/old=", "v/file/old=", "v/again/old=", "v/themes->/usr/themes", "file="),
		layers.Of(t, "v/again=", "v/gone"+layers.Deleted, "v/hidden"+layers.Opaque, "v/hidden/new="),
		layers.Of(t, "v/changed=3", "v/file=3", "v/again/new=", "a/absolute->/v/hidden", "a/relative->../../../v/again", "out->"+outside, "loop->loop", "top->.."),
	}
	f := func(name, want string) {
		t.Helper()
		to, got := filepath.Join(t.TempDir(), "copy"), ""
		if err := image.CopyDir(t.Context(), name, to); err != nil {
			got = err.Error()
		} else {
			got = describe(to)
		}
		if got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
	f("/v", "again/ again/new= changed=3 file=3 hidden/ hidden/new= kept=1 themes->/usr/themes")
	f("/a/absolute", "new=")
	f("/a/relative", "new=")
	f("/missing/too", "")
	f("/v/gone", "")
	f("/out", "")
	f("/file", "it is no directory in the image")
	f("/file/below", "find /file/below: not a directory")
	f("/loop", "find /loop: too many levels of symbolic links")
	f("/top", "it leads to the image's root")
}

func TestCheckVolumes(t *testing.T) {
	image := Layers{layers.Of(t, "data/db/", "app/data->/data", "app/db->../data/db", "app/new->/var/new", "app/shm->/dev/shm", "file=")}
	f := func(volumes, want string) {
		t.Helper()
		if got := fmt.Sprint(image.CheckVolumes(strings.Fields(volumes))); !strings.HasSuffix(got, want) {
			t.Errorf("%s:\n got %s\nwant %s", volumes, got, want)
		}
	}
	f("/app/data /app/new /missing", "<nil>")
	f("/data /app/data", "/app/data: by a link of the image, it overlaps /data")
	f("/app/db /data", "/data: by a link of the image, it overlaps /app/db")
	f("/var /app/new/below", "overlaps /var")
	f("/app/shm", "overlaps /dev")
	f("/file", "/file: it is no directory in the image")
}

func TestCopyKeepsModesAndTimes(t *testing.T) {
	layer, then := layers.Of(t, "v/script=#!"), time.Unix(1e9, 0)
	_, _ = os.Chmod(layer+"/v", 0o750), os.Chtimes(layer+"/v/script", then, then)
	to := filepath.Join(t.TempDir(), "copy")
	if err := (Layers{layer}).CopyDir(t.Context(), "/v", to); err != nil {
		t.Fatal(err)
	}
	dir, _ := os.Stat(to)
	script, _ := os.Stat(to + "/script")
	if dir.Mode().Perm() != 0o750 || script.Mode()&0o100 == 0 || !script.ModTime().Equal(then) {
		t.Errorf("got %v, %v and %v", dir.Mode(), script.Mode(), script.ModTime())
	}
}

func TestUser(t *testing.T) {
	const users, groups = "root:x:0:0::/root:/bin/sh\nbroken\napp:x:472:50::/home/app:", "root:x:0:\nstaff:x:50:\n"
	image := Layers{layers.Of(t, "etc/passwd="+users, "etc/group="+groups)}
	f := func(text string, mayBeRoot bool, want string) {
		t.Helper()
		u, err := image.User(text, mayBeRoot)
		got := fmt.Sprintf("%d:%d %s %s %s", u.UID, u.GID, u.Home, strings.TrimPrefix(u.Files[usersPath], users), strings.TrimPrefix(u.Files[groupsPath], groups))
		if got = strings.Join(strings.Fields(got), " "); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q:\n got %s\nwant %s", text, got, want)
		}
	}
	f("", false, "1000:1000 /root stead:x:1000:1000::/root:/bin/sh stead:x:1000:")
	f("root:staff", false, "1000:50 /root stead:x:1000:50::/root:/bin/sh")
	f("0", true, "0:0 /root")
	f("app", false, "472:50 /home/app")
	f("472:0", false, "472:0 /home/app")
	f("7", false, "7:0 / stead:x:7:0::/:/bin/sh")
	f("ann", false, `the image has no "ann" in /etc/passwd; name another one with --user`)
	f("4294967296", false, `the image has no "4294967296" in /etc/passwd; name another one with --user`)
	f("app:wheel", false, `the image has no "wheel" in /etc/group; name another one with --user USER:GROUP`)

	image = Layers{layers.Of(t, "etc/passwd=#old:x:7:0::/old:\r\n+::::::\r\n app:x:7:0::/app\r\n", "etc/group="+groups)}
	f("007", false, "7:0 /app")
	image = Layers{layers.Of(t, "etc/passwd="+strings.Repeat("a", tableMax))}
	f("", false, "cannot read the image's users: unable to find user 0: bufio.Scanner: token too long")
	image = Layers{layers.Of(t, "etc/passwd->/etc/shadow")} // the machine has that file, and the image does not
	f("root", true, "0:0 / root:x:0:0::/:/bin/sh root:x:0:")
	image = Layers{layers.Of(t, "etc/group="+strings.Repeat("\n", tableMax+1))}
	f("", false, "the image's /etc/group is no file of at most 1048576 bytes")
}

func TestAtFollowsNoLink(t *testing.T) {
	image := Layers{layers.Of(t, "app/index.php=code", "app/uploads/", "link->app", "gone="), layers.Of(t, "gone"+layers.Deleted)}
	f := func(name string, exists, isVacant bool) {
		t.Helper()
		if (image.At(name) != nil) != exists || image.IsVacant(name) != isVacant {
			t.Errorf("%s: %v, vacant: %t", name, image.At(name), image.IsVacant(name))
		}
	}
	f("app", true, false)
	f("app/index.php", true, false)
	f("app/uploads", true, true)
	f("app/index.php/below", false, true)
	f("link", true, false)
	f("link/index.php", false, true)
	f("gone", false, true)
}

func TestCrontabWith(t *testing.T) {
	f := func(want string, entries ...string) {
		t.Helper()
		if got := (Layers{layers.Of(t, entries...)}).CrontabWith("/proc/1/"); got != want {
			t.Errorf("%q: got %q, want %q", entries, got, want)
		}
	}
	const job = "* * * * * job > /proc/1/fd/1"
	f("/etc/crontab", "etc/crontab="+job)
	f("/etc/crontabs/root", "etc/cron.d/other=@daily job", "etc/crontabs/root=MAILTO=\n"+job)
	f("", "etc/cron.d/old= # "+job, "etc/cron.d/dir/", "etc/crontabs=no directory")
}
