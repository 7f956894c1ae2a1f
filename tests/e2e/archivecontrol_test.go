//go:build e2e

package e2e

import (
	"crypto/rand"
	"errors"
	"fmt"

	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/testkit/s3"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// checkCommand returns an error unless a command has an exit code, and prints all of some words.
func checkCommand(t *testing.T, c *cluster.Cluster, line string, wantCode int, words ...string) error {
	output, err := steadTry(t, c, strings.Fields(line)...)
	code := 0
	if exit, isExit := errors.AsType[*exec.ExitError](err); isExit {
		code = exit.ExitCode()
	}
	if code != wantCode || slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(output, word) }) {
		return fmt.Errorf("stead %s: exit code %d, want %d and the words %q:\n%s", line, code, wantCode, words, output)
	}
	return nil
}

func mustCommand(t *testing.T, c *cluster.Cluster, line string, wantCode int, words ...string) {
	t.Helper()
	if err := checkCommand(t, c, line, wantCode, words...); err != nil {
		t.Fatal(err)
	}
}

// awaitArchiveFinding waits until both status and doctor say something. With one member, the exit code of doctor is never 0.
func awaitArchiveFinding(t *testing.T, c *cluster.Cluster, words ...string) {
	t.Helper()
	wait.NoError(t, func() error {
		status := checkCommand(t, c, "archive status", 0, append(words, "degraded")...)
		return errors.Join(status, checkCommand(t, c, "doctor", 1, append(words, "warn  archive")...))
	})
}

func putValue(t *testing.T, c *cluster.Cluster, key, value string) {
	t.Helper()
	wait.NoError(t, func() error {
		got, err := try(t.Context(), "PUT", kvURL(c.ProxyAddrs[0], []byte(key)), []byte(value))
		if err == nil && got.status/100 != 2 {
			err = fmt.Errorf("status %d: %s", got.status, got.body)
		}
		return err
	})
}

func TestArchiveNamesNodesThatCannotUpload(t *testing.T) {
	t.Parallel()
	a, server := newTestArchive(t), s3.Start(t)
	c := cluster.Start(t, cluster.Options{Members: 1, State: api.StateManaged, Replicas: 1, ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms"}})
	credentials := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(credentials, []byte(strings.Join(server.Env()[:2], "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	dirs, addresses, running := t.TempDir(), map[string]string{"n1": cluster.FreeAddress(t), "n2": cluster.FreeAddress(t)}, map[string]*cluster.Process{}
	start := func(id string, key *testArchive) {
		args := []string{"node", "--id", id, "--listen", addresses[id], "--control", c.APIs[0], "--data-dir", filepath.Join(dirs, id)}
		if key != nil {
			args = append(args, "--archive-key-file", key.keyFile, "--archive-credentials-file", credentials)
		}
		if running[id] != nil {
			running[id].Kill()
		}
		running[id] = c.Run(t, id, cluster.Binary(t), args...)
	}
	location := server.Location("prod")
	enable := fmt.Sprintf("archive enable %s --endpoint %s --every %s", location.URL, location.Endpoint, archiveEvery)
	refused := func(words ...string) {
		t.Helper()
		wait.NoError(t, func() error { return checkCommand(t, c, enable, 1, words...) })
	}
	start("n1", a)
	start("n2", nil)
	wait.NoError(t, func() error { _, err := c.Client.Node(t.Context(), "n2"); return err })
	refused("node n2", "--archive-key-file")
	start("n2", a)
	server.SetFault(s3.Refuse)
	refused("node n1", "node n2", "credentials")
	if status := archiveStatusOf(t, c); status.State != api.ArchiveOff {
		t.Fatalf("a refused command has left %+v", status)
	}
	server.SetFault(s3.None)
	mustCommand(t, c, enable, 0, "enabled")

	start("n2", newTestArchive(t))
	awaitArchiveFinding(t, c, "wrong key file upload nothing: n2")
	refused("node n2 has the wrong key file", a.key.ID())
	start("n2", nil)
	awaitArchiveFinding(t, c, "without a key file upload nothing: n2")
	server.SetFault(s3.Refuse)
	start("n2", a)
	awaitArchiveFinding(t, c, "cannot upload")
	server.SetFault(s3.None)
	wait.NoError(t, func() error { return checkCommand(t, c, "doctor", 1, "ok    archive     restores since") })
}

func TestArchiveFaultsErasureAndDrop(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newTestArchive(t)
	c := startArchiveCluster(t, a, 2)
	wait.NoError(t, func() error { return checkCommand(t, c, "doctor", 1, "ok    archive     no archive, and no backup") })
	mustCommand(t, c, "backup --out "+filepath.Join(t.TempDir(), "backup"), 0)
	wait.NoError(t, func() error { return checkCommand(t, c, "doctor", 1, "the last backup is of") })
	mustCommand(t, c, "archive enable "+a.url+"/missing", 1, "node n1", "must exist")
	mustCommand(t, c, "archive enable "+a.url+" --keep 1m", 1, "at least 10m")

	inBase, inRecord, kept := rand.Text(), rand.Text(), rand.Text()
	putValue(t, c, "acme", inBase)
	first := a.enable(t, c)
	putValue(t, c, "acme", inRecord)
	putValue(t, c, "other", kept)
	a.awaitArchived(t, c)
	has := func(marker string) bool { return strings.Contains(a.decryptAll(t, first.ID), marker) }
	if !has(inBase) || !has(inRecord) {
		t.Fatal("the archive lacks a marker before the erasure")
	}
	mustCommand(t, c, "keys delete acme --erase --yes", 0, "erased on all nodes")
	if has(inBase) || has(inRecord) || !has(kept) {
		t.Fatalf("after the erasure, the archive has the markers %v and %v, and the other key %v", has(inBase), has(inRecord), has(kept))
	}

	strays := map[string]string{"notes.txt": "not an object of Stead", "0000000000000001-00000000000000aa": "stead-archive, cut short"}
	for name, content := range strays {
		if err := bucket.Dir(a.dir).Put(t.Context(), first.ID+"/in/"+name, []byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	putValue(t, c, "other", "again")
	awaitArchiveFinding(t, c, "notes.txt: it does not belong", "00000000000000aa: it is damaged")
	for name, content := range strays {
		if got, err := os.ReadFile(filepath.Join(a.dir, first.ID, "in", name)); string(got) != content {
			t.Fatalf("%s has %q, %v", name, got, err)
		}
	}

	mustCommand(t, c, "archive enable "+a.url+" --keep 1d", 2, "--yes")
	mustCommand(t, c, "archive enable "+a.url+" --keep 1d --yes", 0, "changed", first.ID, "keep 1d, every "+archiveEvery)
	mustCommand(t, c, "archive drop --yes "+first.ID, 1, "is the current archive")
	mustCommand(t, c, "archive disable", 0)
	if second := a.enable(t, c); second.ID == first.ID || second.Parent != first.ID {
		t.Fatalf("after %s comes %+v", first.ID, second)
	}
	mustCommand(t, c, "keys delete other --erase --yes", 3, "former archives", first.ID)
	mustCommand(t, c, "archive drop "+first.ID, 2, "--yes")
	wait.NoError(t, func() error { return checkCommand(t, c, "archive drop --yes "+first.ID, 0, "dropped") })
	if left, err := bucket.Dir(a.dir).List(t.Context(), first.ID+"/"); err != nil || len(left) != 1 || !strings.HasSuffix(left[0].Name, "notes.txt") {
		t.Fatalf("the drop has left %v, %v", left, err)
	}
	mustCommand(t, c, "keys delete other --erase --yes", 0)
}
