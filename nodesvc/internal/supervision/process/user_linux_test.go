package process

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// otherUser skips the test unless root can run programs as OtherUser here.
func otherUser(t *testing.T, i Isolation) Isolation {
	if os.Geteuid() != 0 {
		t.Skip("only root can start a program as another user")
	}
	i.HasOtherUser = true
	if err := CheckOtherUser(i); errors.Is(err, os.ErrPermission) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	return i
}

func wantOwnedByRoot(t *testing.T, path string) {
	t.Helper()
	var stat syscall.Stat_t
	if err := syscall.Stat(path, &stat); err != nil || stat.Uid != 0 {
		t.Errorf("%s belongs to %d: %v", path, stat.Uid, err)
	}
}

// rootsFiles returns a directory that only root can enter, and which is the working directory. Each file contains its name.
func rootsFiles(t *testing.T) string {
	top := t.TempDir()
	err := errors.Join(os.Mkdir(top+"/open", 0o755), os.Mkdir(top+"/closed", 0o700), os.Mkdir(top+"/open/keys", 0o700), os.Mkdir(top+"/data", 0o700),
		os.Symlink("closed", top+"/current"), os.Chmod(top+"/open", 0o755), os.Chmod(top, 0o700))
	for name, mode := range map[string]os.FileMode{
		"open/public": 0o644, "open/secret": 0o640, "open/named": 0o600, "open/keys/hidden": 0o644,
		"closed/public": 0o644, "closed/secret": 0o600, "beside": 0o644, "data/old": 0o600,
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(top, name), []byte(name+"\n"), mode), os.Chmod(filepath.Join(top, name), mode))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(top)
	return top
}

func TestOtherUserGetsNoFilesOfRoot(t *testing.T) {
	f := func(name string, i Isolation, isMissing bool) {
		t.Run(name, func(t *testing.T) {
			if isMissing {
				t.Skip("bubblewrap or Landlock is missing")
			}
			top := rootsFiles(t)
			i.Data, i.Shared, i.Hidden = top+"/data", []string{"open", "open/named", "current"}, []string{"open/keys/hidden"}
			child := exec.Command("/bin/sh", "-c", `for name in open/public open/secret open/named open/keys/hidden current/public current/secret beside /etc/shadow
				do cat $name 2>/dev/null; done; echo new >>"$0/old"; cp "$0/old" "$0/new"; cat "$0/new" >/dev/stdout`, top+"/data")
			wantOutput(t, child, otherUser(t, i), "open/public open/named closed/public data/old new")
			wantOwnedByRoot(t, top+"/data/new")
			if _, err := os.Stat(top + "/beside"); err != nil {
				t.Error("the sidecar sees the program's mounts:", err)
			}
		})
	}
	_, err := exec.LookPath("bwrap")
	f("sandbox", Isolation{Sandbox: true}, err != nil)
	f("confined", Isolation{Confine: true}, CheckConfinement() != nil)
}

func TestImageOfOtherUser(t *testing.T) {
	i := otherUser(t, imageOf(t, []string{"sh", "cat"}))
	i.Root.Volumes, i.Root.IsFirst = []string{"/volume"}, true
	if err := errors.Join(os.Mkdir(i.Data+"/volume", 0o700), os.Chown(i.Data+"/volume", 0, 4711), os.Chmod(i.Data+"/volume", 0o700|os.ModeSetgid)); err != nil {
		t.Fatal(err)
	}
	wantOutput(t, scriptInImage("echo $$ >/bin/new; echo kept >/volume/file; cat /bin/new /volume/file"), i, "1 kept")
	wantOwnedByRoot(t, i.Data+"/volume/file")
	wantOwnedByRoot(t, UpperDir(i.Run)+"/bin/new")
}
