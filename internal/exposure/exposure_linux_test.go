package exposure

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func TestAnnouncedDirectoriesAreRefused(t *testing.T) {
	top := t.TempDir()
	err := errors.Join(os.MkdirAll(top+"/app/sub", 0o755), os.Mkdir(top+"/next", 0o755), os.Mkdir(top+"/others", 0o755),
		os.Symlink("app", top+"/current"), os.Symlink("app/sub", top+"/inside"))
	own, others := &Announcer{User: os.Geteuid()}, &Announcer{User: os.Geteuid() + 1}
	defer others.Close()
	if err := errors.Join(err, own.Announce(top+"/current", top+"/missing"), others.Announce(top+"/others")); err != nil {
		t.Fatal(err)
	}
	f := func(path string, isRefused bool) {
		t.Helper()
		if err := Check(path); (err != nil) != isRefused {
			t.Errorf("%s: %v", path, err)
		}
	}
	t.Chdir(top + "/inside")
	f(".", true)
	f("new/deeper", true)
	f("../bob", true)
	f("../../bob", false)
	f(top+"/inside/bob", true)
	f(top+"/apple", false)
	f(top+"/others/bob", false)

	if err := errors.Join(os.Remove(top+"/current"), os.Symlink("next", top+"/current"), own.Announce(top+"/current")); err != nil {
		t.Fatal(err)
	}
	f(top+"/next/bob", true)
	own.Close()
	f(top+"/next/bob", false)
}

func TestRedirectedOutput(t *testing.T) {
	dir, others := t.TempDir(), &Announcer{User: os.Geteuid() + 1}
	defer others.Close()
	file, err := os.Create(dir + "/rows.csv")
	if err := errors.Join(err, others.Announce(dir), file.Chmod(0o644)); err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := CheckOutput(file); err == nil || !strings.Contains(err.Error(), "rows.csv") {
		t.Error("a file that all users can read:", err)
	}
	Mark(file.Name())
	if err := CheckOutput(file); err != nil {
		t.Error("a private file:", err)
	}
	if info, err := file.Stat(); err != nil || !IsMarked(info.Mode()) {
		t.Error(info, err)
	}
}
