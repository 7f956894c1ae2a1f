package bucket_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
)

func TestMissingDirectoryIsNotEmpty(t *testing.T) {
	root := filepath.Join(t.TempDir(), "unmounted")
	for _, err := range allCalls(t.Context(), bucket.Dir(root)) {
		wantError(t, err, nil, root+" does not exist")
	}
	if _, err := os.Stat(root); err == nil {
		t.Error("the directory was created")
	}
}

func TestTemporaryFilesAreHiddenAndRemoved(t *testing.T) {
	root := t.TempDir()
	old, fresh := filepath.Join(root, ".stead-tmp-1"), filepath.Join(root, ".stead-tmp-2")
	must(t, os.WriteFile(old, nil, 0o600))
	must(t, os.WriteFile(fresh, nil, 0o600))
	must(t, os.Chtimes(old, time.Time{}, time.Now().Add(-2*time.Hour)))
	wantNames(t, bucket.Dir(root), "")
	if left, _ := filepath.Glob(root + "/.s*"); len(left) != 1 || left[0] != fresh {
		t.Errorf("left: %q", left)
	}
}

func TestObjectsGetTheModeOfTheDirectory(t *testing.T) {
	root := filepath.Join(t.TempDir(), "a b")
	must(t, os.Mkdir(root, 0o700))
	must(t, os.Chmod(root, 0o770))
	b, _, err := bucket.Open(api.ArchiveLocation{URL: "file://" + filepath.Dir(root) + "/a%20b/"}, bucket.Options{})
	must(t, err)
	put(t, b, "a/in/o", "x")
	for name, want := range map[string]fs.FileMode{"a": 0o770, "a/in": 0o770, "a/in/o": 0o660} {
		if info, err := os.Stat(filepath.Join(root, name)); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v; want mode %v", name, info, err, want)
		}
	}
	wantError(t, b.Put(t.Context(), "../outside", nil), nil, "no name")
}
