package cluster

import (
	"os"
	"os/exec"
	"sync"
	"testing"
)

var findPython = sync.OnceValues(exec.Command("python3", "-c", "import sys; print(sys.executable, end='')").Output)

// Python returns the path of the interpreter behind python3, or skips the test. It is for tests that start Python very often: a version
// manager's wrapper takes ten times as long to start.
func Python(t testing.TB) string {
	t.Helper()
	path, err := findPython()
	if err != nil {
		t.Skip("python3 is not installed")
	}
	return string(path)
}

// NewestSQLite returns the directory that has include and lib of the newest SQLite, or skips the test.
func NewestSQLite(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("NEWEST_SQLITE")
	if dir == "" {
		t.Skip("NEWEST_SQLITE names no directory with the newest SQLite")
	}
	if _, err := os.Stat(dir + "/lib/libsqlite3.so"); err != nil { // or the system's would take its place
		t.Fatal(err)
	}
	return dir
}
