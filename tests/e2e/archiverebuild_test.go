//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/testkit/history"
	"github.com/stead-io/stead/internal/testkit/s3"
	"github.com/stead-io/stead/tests/chaos"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// lostArchive is all that is left of a cluster.
type lostArchive struct {
	api.ArchiveLocation
	id      string
	keyFile string
	key     archive.Key
	bucket  bucket.Bucket
	flags   []string // of nodes
	cache   string   // of the operator
}

// newLostArchive returns an empty archive on a server, or in a directory if that is nil.
func newLostArchive(t *testing.T, server *s3.Server) *lostArchive {
	dir := t.TempDir()
	a := &lostArchive{keyFile: filepath.Join(t.TempDir(), "key"), cache: t.TempDir(), bucket: bucket.Dir(dir)}
	a.URL, a.flags = "file://"+dir, []string{"--archive-key-file", a.keyFile}
	if server != nil {
		a.ArchiveLocation, a.bucket = server.Location("prod"), server.Open(t, "prod")
		a.flags = append(a.flags, "--archive-credentials-file", server.CredentialsFile)
	}
	var err error
	if a.key, err = archive.CreateKey(a.keyFile); err != nil {
		t.Fatal(err)
	}
	return a
}

// enable returns when the archive has all slots.
func (a *lostArchive) enable(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	asked := api.ArchiveEnable{ArchiveLocation: a.ArchiveLocation, Every: api.Duration(50 * time.Millisecond)}
	enabled, err := c.Client.EnableArchive(t.Context(), asked)
	if err != nil {
		t.Fatal(err)
	}
	a.id = enabled.ID
	a.awaitUploads(t, c)
}

// awaitUploads returns when the archive has the last record of each slot.
func (a *lostArchive) awaitUploads(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	wait.NoError(t, func() error {
		reader, err := archive.Open(a.bucket, a.key, a.id).Read(t.Context(), archive.ReadOptions{})
		feed, feedErr := c.Client.Slots(t.Context())
		if err = errors.Join(err, feedErr); err != nil {
			return err
		}
		last := make([]uint64, len(feed.Slots))
		for _, node := range feed.Nodes {
			var holdings []ownership.Holding
			got, err := try(t.Context(), "GET", "http://"+node.Address+"/.stead/slots", nil)
			if err = errors.Join(err, json.Unmarshal(got.body, &holdings)); err != nil {
				return err
			}
			for _, held := range holdings {
				if held.Role == "primary" {
					last[held.Slot] = uint64(held.Last)
				}
			}
		}
		for slot, seq := range last {
			if at, lacks, err := reader.Latest(api.Slot(slot)); lacks != nil || err != nil || at.Seq != seq {
				return fmt.Errorf("slot %d has %d records, and the archive %d: %v", slot, seq, at.Seq, errors.Join(lacks, err))
			}
		}
		return nil
	})
}

func (a *lostArchive) command(t *testing.T, c *cluster.Cluster, flags ...string) *exec.Cmd {
	args := []string{"archive", "rebuild", a.URL, "--yes", "--endpoint=" + a.Endpoint}
	command := exec.CommandContext(t.Context(), cluster.Binary(t), append(args, flags...)...)
	command.Env = slices.Concat(os.Environ(), c.Environment(), []string{"XDG_CACHE_HOME=" + a.cache})
	return command
}

// rebuild runs the command, and expects an exit code and texts in its output.
func (a *lostArchive) rebuild(t *testing.T, c *cluster.Cluster, flags []string, code int, texts ...string) {
	t.Helper()
	command := a.command(t, c, flags...)
	output, _ := command.CombinedOutput()
	if command.ProcessState.ExitCode() != code ||
		slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(output), text) }) {
		t.Fatalf("%v: %v, want exit code %d and %q:\n%s", flags, command.ProcessState, code, texts, output)
	}
}

// startEmpty starts a member with other settings than the lost cluster had, and nodes of the key-value store.
func startEmpty(t *testing.T, nodes int, flags []string) *cluster.Cluster {
	return cluster.Start(t, cluster.Options{
		Members: 1, Nodes: nodes, NodeArgs: flags, State: api.StateManaged, ControlArgs: append([]string{"--slots", "512"}, planAtOnce...),
	})
}

func addReadyProxy(c *cluster.Cluster) {
	c.AddProxy()
	c.AwaitProxy(0)
}

func expectRebuilding(t *testing.T, url string) {
	t.Helper()
	wait.NoError(t, func() error {
		got := must(t, http.MethodGet, url, nil)
		if got.status != http.StatusServiceUnavailable {
			t.Fatalf("a cluster that is not complete responds with %d %s", got.status, got.body)
		} else if !strings.Contains(string(got.body), "being rebuilt") {
			return errors.New(string(got.body))
		}
		return nil
	})
}

// TestArchiveRebuildsDatabases: two sidecars are lost, and three get their databases from S3. The first command is killed, and then a node.
func TestArchiveRebuildsDatabases(t *testing.T) {
	t.Parallel()
	server := s3.Start(t)
	a := newLostArchive(t, server)
	if !t.Run("lost", func(t *testing.T) {
		c := cluster.Start(t, cluster.Options{
			Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
			ControlArgs: append([]string{"--keys", "path:/notes/{key}", "--slots", "256"}, planAtOnce...),
		})
		startSite(t, c, a.flags, "s1", "s2")
		c.Settle()
		for i := range lostTenants {
			if i == lostTenants/2 {
				a.enable(t, c)
			}
			got := must(t, "POST", fmt.Sprintf("http://%s/notes/t%d", c.ProxyAddrs[0], i), fmt.Append(nil, "note ", i))
			if got.status != http.StatusOK {
				t.Fatalf("%d %s", got.status, got.body)
			}
		}
		a.awaitUploads(t, c)
	}) {
		return
	}
	a.rebuild(t, startEmpty(t, 1, a.flags), nil, 1, "nothing was changed", "of kind")

	c := startEmpty(t, 0, nil)
	startSite(t, c, a.flags, "m1", "m2")
	third := startNotes(t, c, "m3", t.TempDir(), a.flags...)
	var isHanging atomic.Bool
	server.SetFaults(func(s3.Request) s3.Fault {
		if restrictions, _ := c.Client.Restrictions(t.Context()); restrictions.Rebuild == nil {
			return s3.None
		}
		isHanging.Store(true)
		return s3.Hang
	})
	first := a.command(t, c)
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the nodes to fill their slots", isHanging.Load)
	_ = errors.Join(first.Process.Kill(), first.Wait())
	addReadyProxy(c)
	expectRebuilding(t, "http://"+c.ProxyAddrs[0]+"/notes/t0")
	if found, _ := steadTry(t, c, "doctor"); !strings.Contains(found, "being rebuilt") {
		t.Errorf("stead doctor says:\n%s", found)
	}
	a.rebuild(t, c, []string{"--at", "1 second ago"}, 1, "another moment")
	server.SetFault(s3.None)
	third.Stop()
	third.Start()
	a.rebuild(t, c, []string{"--archive-key-file", a.keyFile}, 0, "continuing", "256 slots, 20 keys", "last change")
	expectNotes(t, c)
	status, err := c.Client.ArchiveStatus(t.Context())
	if err != nil || status.Settings == nil || status.Settings.Parent != a.id || status.Settings.Round() != 3*time.Second {
		t.Fatalf("the new archive is %+v, want one that continues %s: %v", status.Settings, a.id, err)
	}
	a.rebuild(t, c, nil, 1, "nothing was changed")
}

// TestArchiveRebuildsValues returns the key-value store to its last state and to an earlier one, also from an archive with damage.
func TestArchiveRebuildsValues(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newLostArchive(t, nil)
	var between time.Time
	write := func(t *testing.T, c *cluster.Cluster, method, key, value string) {
		if got := must(t, method, kvURL(c.ProxyAddrs[0], []byte(key)), []byte(value)); got.status/100 != 2 {
			t.Fatalf("%d %s", got.status, got.body)
		}
	}
	if !t.Run("lost", func(t *testing.T) {
		c := cluster.Start(t, cluster.Options{
			Members: 1, Proxies: 1, Nodes: 1, NodeArgs: a.flags, State: api.StateManaged,
			ControlArgs: append([]string{"--slots", "256"}, planAtOnce...),
		})
		c.Settle()
		write(t, c, "PUT", "changed", "old")
		a.enable(t, c)
		write(t, c, "PUT", "deleted", "old")
		schedule(t, c, "changed", "later", `{"in": 9000, "path": "/kv/changed"}`)
		between = time.Now()
		write(t, c, "PUT", "changed", "new")
		write(t, c, "DELETE", "deleted", "")
		write(t, c, "PUT", "added", "new")
		a.awaitUploads(t, c)
	}) {
		return
	}
	expect := func(t *testing.T, c *cluster.Cluster, status api.AlarmStatus, values ...string) {
		t.Helper()
		c.Settle()
		for i, key := range []string{"changed", "deleted", "added"} {
			got := must(t, "GET", kvURL(c.ProxyAddrs[0], []byte(key)), nil)
			if values[i] == "" && got.status != http.StatusNotFound || values[i] != "" && string(got.body) != values[i] {
				t.Errorf("%s: %d %s, want %q", key, got.status, got.body, values[i])
			}
		}
		if list := listAlarms(t, c, "--key", "changed"); len(list.Alarms) != 1 || list.Alarms[0].Status != status {
			t.Errorf("the alarms are %+v, want one that is %s", list.Alarms, status)
		}
	}
	t.Run("refusals", func(t *testing.T) {
		a.rebuild(t, startEmpty(t, 1, newLostArchive(t, nil).flags), nil, 1, "nothing was changed", "key file")
		c := startEmpty(t, 1, a.flags)
		a.rebuild(t, c, []string{"--at", "1 day ago"}, 1, "nothing was changed", "the archive begins later")
		a.rebuild(t, c, []string{"--at", time.Now().Format(time.RFC3339Nano)}, 1, "nothing was changed", "cannot show that none followed")
		addReadyProxy(c)
		c.Settle()
		write(t, c, "PUT", "early", "kept")
		a.rebuild(t, c, nil, 1, "nothing was changed", "not empty")
	})
	t.Run("earlier", func(t *testing.T) {
		c := startEmpty(t, 1, a.flags)
		a.rebuild(t, c, []string{"--no-archive", "--at", between.Format(time.RFC3339Nano)}, 0, "2 keys",
			"has 512 slots, and gets the 256 of the archive", "256 slots instead of 512")
		addReadyProxy(c)
		expect(t, c, api.AlarmPaused, "old", "old", "")
	})
	t.Run("damaged", func(t *testing.T) {
		name := a.id + "/" + addDamagedUpload(t, a)
		c := startEmpty(t, 2, a.flags)
		a.rebuild(t, c, nil, 1, name, "--partial")
		addReadyProxy(c)
		expectRebuilding(t, kvURL(c.ProxyAddrs[0], []byte("added")))
		a.rebuild(t, c, []string{"--partial", "--no-archive"}, 1, name, "is served")
		expect(t, c, api.AlarmWaiting, "new", "", "new")
		if dirs, err := a.bucket.Dirs(context.Background()); len(dirs) != 1 {
			t.Errorf("the bucket has the archives %v: %v", dirs, err)
		}
	})
}

// addDamagedUpload adds a last upload that cannot be read, and returns its name.
func addDamagedUpload(t *testing.T, a *lostArchive) string {
	t.Helper()
	before, _ := a.bucket.List(t.Context(), a.id+"/in/")
	err := archive.Open(a.bucket, a.key, a.id).Upload(t.Context(), new(archive.Bundle))
	after, listErr := a.bucket.List(t.Context(), a.id+"/in/")
	if err = errors.Join(err, listErr); err != nil {
		t.Fatal(err)
	}
	added := slices.DeleteFunc(after, func(o bucket.Object) bool { return slices.Contains(before, o) })[0]
	data, err := a.bucket.Get(t.Context(), added.Name)
	if err == nil {
		data[len(data)-1] ^= 1
		err = a.bucket.Put(t.Context(), added.Name, data)
	}
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimPrefix(added.Name, a.id+"/")
}

// checkRebuiltSQLite rebuilds a cluster of service.py after its faults. What it has of each key counts as a last read in the key's history.
func checkRebuiltSQLite(t *testing.T, c *cluster.Cluster, a *lostArchive, recorder *history.Recorder, operations *chaos.Operations) {
	t.Helper()
	a.awaitUploads(t, c)
	second := startEmpty(t, 0, nil)
	nodes := []*sqliteNode{startSQLiteNode(t, second, "m1", false, a.flags...), startSQLiteNode(t, second, "m2", false, a.flags...)}
	a.rebuild(t, second, []string{"--no-archive"}, 0)
	addReadyProxy(second)
	second.Settle()
	checkSQLite(t, second, nodes, recorder, operations)
}
