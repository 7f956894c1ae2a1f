package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// Commits of the releases whose binaries the tests run. Each costs minutes to build, so tests/compat has recordings of the others.
const (
	// LastRelease is the only release whose processes run beside today's.
	LastRelease = "16ecb58"
	// FirstSetupRelease is the first release with stead setup and deploys. It shows what no recording has: installed machines, secrets
	// without a checksum, and a rollback that can still be undone.
	FirstSetupRelease = "7ad4e89"
)

// buildingEarlier is locked while an earlier version is built: tests run concurrently.
var buildingEarlier sync.Mutex

// BinaryOf builds the binary of an earlier commit from the repository's own history, once for all packages, as bin/stead-COMMIT. It skips
// the test if this clone does not have the commit. Only long tests and benchmarks may call it.
func BinaryOf(t testing.TB, commit string) string {
	t.Helper()
	if testing.Short() {
		t.Fatal("a test that builds an earlier commit must call tier.Long first")
	}
	buildingEarlier.Lock()
	defer buildingEarlier.Unlock()
	binary := filepath.Join(Root(t), "bin", "stead-"+commit)
	if _, err := os.Stat(binary); err == nil {
		return binary
	}
	incomplete := fmt.Sprintf("%s.%d", binary, os.Getpid()) // tests of other packages use the binary, too
	if output, err := buildCommand(SourceOf(t, commit), incomplete).CombinedOutput(); err != nil {
		t.Fatalf("cannot build %s: %v\n%s", commit, err, output)
	}
	if err := os.Rename(incomplete, binary); err != nil {
		t.Fatal(err)
	}
	return binary
}

// SourceOf returns a directory with the files of an earlier commit. It skips the test if this clone does not have the commit.
func SourceOf(t testing.TB, commit string, paths ...string) string {
	t.Helper()
	dir := t.TempDir()
	archive := exec.Command("sh", "-c", `git cat-file -e "$1^{commit}" && commit=$1 dir=$2 && shift 2 && git archive "$commit" "$@" | tar -x -C "$dir"`,
		"sh", commit, dir)
	archive.Args = append(archive.Args, paths...)
	archive.Dir = Root(t)
	if output, err := archive.CombinedOutput(); err != nil {
		t.Skipf("commit %s is not in this clone: %v %s", commit, err, output)
	}
	return dir
}
