package codepaths

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/exposure"
)

// TestFind has a home directory as the root of all paths.
func TestFind(t *testing.T) {
	home, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"loose.py": "", ".ssh/key": "", "keys/a.pem": "", "keys/b.pem": "",
		"app/main.py": "", "app/.env": "", "app/sub/.git/HEAD": "", "app/stead-secrets/x.py": "", "app/n1/lock": "", "app/n1/store.json": "",
		"app/tables/store.json": "", "app/start": "#!/bin/sh\nexec interpreter main.py\n",
		"web/package.json": "", "web/src/server.js": "",
		".local/bin/interpreter": "", ".local/bin/npm": "#!/bin/sh\n", ".local/lib/standard": "", ".local/share/keyring": "",
		".versions/shims/shimmed": "#!/bin/sh\n",
	} {
		path := filepath.Join(home, name)
		if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, []byte(text), 0o700) != nil {
			t.Fatal("cannot write", path)
		}
	}
	t.Setenv("HOME", home)
	t.Setenv("PATH", home+"/.local/bin:"+home+"/.versions/shims")
	describe := func(paths ...string) string {
		outermost := slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return isBelow(filepath.Dir(path), paths...) })
		slices.Sort(outermost)
		return strings.ReplaceAll(strings.Join(slices.Compact(outermost), " "), home+"/", "")
	}
	f := func(dir, readable string, words ...string) Paths {
		t.Helper()
		t.Chdir(filepath.Join(home, dir))
		found := Find(words, nil)
		if got := describe(found.Readable...); got != readable {
			t.Errorf("%q: got %q, want %q", words, got, readable)
		}
		return found
	}
	found := f(".", ".local/bin .local/lib app", "interpreter", "app/main.py", "{port}")
	if got := describe(found.OfStead...) + "; " + describe(found.Others...); got != "app/n1 app/stead-secrets; app/.env app/sub/.git" {
		t.Error("the secrets are", got)
	}
	f(".", "loose.py", "loose.py", ".", "/", home, "--prefix=/tmp")
	f(".", "keys/a.pem", "--key=keys/a.pem")
	f(".", "app", "sh", "-c", "cd {data} && exec x '"+home+"/app/main.py'")
	f(".", ".local/bin .local/lib app", "app/start")
	f(".", "web", "web/src/server")
	f(".", ".versions", "shimmed")
	f("app", "app", "gunicorn", "main:wsgi")
	f("web", ".local/bin .local/lib web", "npm", "start")
	f("keys", ".local/bin .local/lib app", "npm", "../app/main.py")
	f("keys", ".local/bin .local/lib", "interpreter")
	f("app", "", "--env-file=.env", "n1", "n1/store.json", "stead-secrets/x.py")
	if found := Find(nil, []string{home + "/keys/a.pem", "main.py"}); len(found.Readable) > 0 {
		t.Error("tools open", found.Readable)
	}
}

func TestSavedAndPrivateFilesAreWithheld(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	for name, mode := range map[string]os.FileMode{
		"app.py": 0o644, "dump.sql": 0o600, "named.pem": 0o600, "group.yml": 0o640, "out/bob.db": 0o644, "out/ann/diary": 0o644,
		"old/diary": 0o600, "conf/named.yml": 0o600, "conf/other.yml": 0o600, "venv/lib/a.py": 0o600,
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, mode), os.Chmod(name, mode)); err != nil {
			t.Fatal(err)
		}
	}
	exposure.Mark("out/bob.db")
	exposure.Mark("out/ann")
	f := func(mode os.FileMode, want string, shared ...string) {
		t.Helper()
		if err := errors.Join(os.Chmod(".", mode), os.Chmod("out", 0o755)); err != nil {
			t.Fatal(err)
		}
		withheld := Find([]string{"app.py", "--key=named.pem", "conf/named.yml", "venv", "out/ann"}, nil).Withheld(shared)
		slices.Sort(withheld)
		if got := strings.ReplaceAll(strings.Join(slices.Compact(withheld), " "), dir+"/", ""); got != want {
			t.Errorf("%v, %q: got %q, want %q", mode, shared, got, want)
		}
	}
	f(0o755, "conf/other.yml dump.sql old out/ann out/bob.db")
	f(0o755, "conf/other.yml old out/ann", "dump.sql", "out/bob.db")
	f(0o755, "out/ann out/bob.db", ".")
	f(0o700, "out/ann out/bob.db")
}
