package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

var build struct {
	once sync.Once
	path string
	err  error
}

// binaryVariable names the build for a test program that this one starts.
const binaryVariable = "STEAD_TEST_BINARY"

// Binary builds stead, once for each test program, and returns its path.
func Binary(t testing.TB) string {
	t.Helper()
	if path := os.Getenv(binaryVariable); path != "" {
		return path
	}
	build.once.Do(func() {
		dir, err := os.MkdirTemp("", "stead-e2e-")
		if err != nil {
			build.err = err
			return
		}
		build.path = filepath.Join(dir, "stead")
		if output, err := buildCommand(Root(t), build.path).CombinedOutput(); err != nil {
			build.err = fmt.Errorf("%w: %s", err, output)
			return
		}
		build.err = os.Setenv(binaryVariable, build.path)
	})
	if build.err != nil {
		t.Fatalf("cannot build stead: %v", build.err)
	}
	return build.path
}

// buildCommand builds the stead of a directory with the flags in GOFLAGS, which the Makefile sets. It turns cgo off, as releases do,
// although a test with the race detector has it on.
func buildCommand(source, binary string) *exec.Cmd {
	command := exec.Command("go", "build", "-o", binary, "./cmd/stead")
	command.Dir = source
	command.Env = append(os.Environ(), "CGO_ENABLED=0")
	return command
}

// RemoveBinary removes the build. A TestMain calls it at the end.
func RemoveBinary() {
	if build.path != "" {
		_ = os.RemoveAll(filepath.Dir(build.path))
	}
}

// Root returns the repository's directory. It searches from the working directory, because a program built with -trimpath does not know
// where its source is.
func Root(t testing.TB) string {
	t.Helper()
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("the working directory is not in the repository")
	return ""
}
