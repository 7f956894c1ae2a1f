package controlplane

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/random"
	"github.com/stead-io/stead/internal/testkit/fakelog"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// sendSnapshot restores a snapshot through a member. It repeats the request while there is no leader.
func (c *cluster) sendSnapshot(member *Member, query string, snapshot []byte) (status int, body []byte) {
	c.t.Helper()
	wait.For(c.t, "a leader to respond to a snapshot", func() bool {
		response, content := roundTrip(c.t, member, "PUT", "/v1/snapshot"+query, snapshot)
		status, body = response.StatusCode, content
		return status != http.StatusServiceUnavailable
	})
	return status, body
}

// knowLeader reports whether every member can forward requests to the leader.
func knowLeader(c *cluster) bool {
	for _, member := range c.members {
		if _, known := member.first.local.LeaderURL(); !known && !member.first.local.IsLeader() {
			return false
		}
	}
	return true
}

// announce sends the header of a request, and returns the status of the first response. It waits for permission to send the
// body.
func announce(t *testing.T, member *Member, method, path string, length int) int {
	t.Helper()
	conn, err := net.Dial("tcp", member.APIAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", method, path, length)
	_ = conn.SetReadDeadline(time.Now().Add(wait.Limit))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	return response.StatusCode
}

// TestRestore: a snapshot from any member can be restored through any member. All members then have its state.
func TestRestore(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for i := range 3 {
		c.send("POST", "/v1/nodes", registration(fmt.Sprintf("n%d", i), 9000+i), nil)
	}
	wait.For(t, "all to know the leader", func() bool { return knowLeader(c) })
	wait.For(t, "the ring", func() bool { return len(c.leading().first.local.State().Slots.Held()) == 3 })
	response, snapshot := roundTrip(t, c.members[1], "GET", "/v1/snapshot", nil)
	if response.StatusCode != http.StatusOK || response.Header.Get(api.HeaderGeneration) != "1" || response.Header.Get(api.HeaderVersion) == "" {
		t.Fatalf("%d %v", response.StatusCode, response.Header)
	}
	facts, err := ReadSnapshot(bytes.NewReader(snapshot))
	if err != nil || facts.Nodes != 3 || facts.Slots != 256 || facts.Bytes != int64(len(snapshot)) || facts.Settings.HashKey != "" {
		t.Fatalf("%+v, %v", facts, err)
	}
	if !strings.HasPrefix(string(snapshot), "stead-snapshot/1 "+facts.Digest+"\n") {
		t.Errorf("digest is %s", facts.Digest)
	}
	c.sendTo(c.member(0), "DELETE", "/v1/nodes/n2?force=lossy", nil, nil)
	wait.For(t, "the removal of n2", func() bool { return len(c.leading().first.local.State().Slots.Held()) == 2 })
	before := c.leading().first.local.State()
	for i, member := range c.members { // one is the leader, the others forward the request
		var changed api.ChangeResponse
		status, body := c.sendSnapshot(member, "", snapshot)
		if err := json.Unmarshal(body, &changed); err != nil || status != http.StatusOK {
			t.Fatalf("member %d: %d %s", i, status, body)
		}
		if changed.Change <= before.History().NewestChange() || changed.Version.Number <= before.Number {
			t.Errorf("%+v follows %s, change %d", changed, before.Version(), before.History().NewestChange())
		}
	}
	for _, member := range c.members {
		wait.For(t, "the restored state", func() bool {
			state := member.first.local.State()
			return state.Generation >= 4 && state.Nodes.Get("n2") != nil && len(state.Slots.Held()) == 3
		})
	}
	c.send("POST", "/v1/nodes", registration("n9", 9009), nil)
	wait.For(t, "the next log entry", func() bool { return c.members[2].first.local.State().Nodes.Get("n9") != nil })
}

// TestRestoreWithoutAMajority: a leader without a majority does not restore a snapshot. When the other members are back, all
// have the same state, restored or not.
func TestRestoreWithoutAMajority(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newCluster(t)
	c.send("POST", "/v1/nodes", registration("n1", 9001), nil)
	leading := c.leading()
	command, err := fsm.NewRestore(leading.first.local.State(), false)
	if err != nil {
		t.Fatal(err)
	}
	before := leading.first.local.State().Generation
	alone := slices.Index(c.members[:], leading)
	others := slices.DeleteFunc([]int{0, 1, 2}, func(i int) bool { return i == alone })
	var stopped sync.WaitGroup
	for _, i := range others {
		stopped.Go(func() { c.stop(i) })
	}
	stopped.Wait()
	if _, err := leading.first.proposer.Propose(t.Context(), fsm.By("ann"), command); err == nil {
		t.Fatal("restored without a majority")
	}
	if now := leading.first.local.State().Generation; now != before {
		t.Fatalf("the generation changed from %d to %d without a majority", before, now)
	}
	c.stop(alone)
	for i := range c.members {
		c.start(i)
	}
	c.send("POST", "/v1/nodes", registration("n2", 9002), nil)
	wait.For(t, "the same state on all members", func() bool {
		first := c.members[0].first.local.State()
		return first.Nodes.Get("n2") != nil && !slices.ContainsFunc(c.members[:], func(member *Member) bool {
			state := member.first.local.State()
			return state.Version() != first.Version() || state.History().NewestChange() != first.History().NewestChange()
		})
	})
}

// TestRestoreRefuses: each invalid snapshot is refused with its code, and changes nothing.
func TestRestoreRefuses(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	wait.For(t, "all to know the leader", func() bool { return knowLeader(c) })
	c.send("POST", "/v1/nodes", registration("n1", 9001), nil)
	wait.For(t, "the ring", func() bool { return len(c.leading().first.local.State().Slots.Held()) == 1 })
	_, snapshot := roundTrip(t, c.leading(), "GET", "/v1/snapshot", nil)
	foreign := func() []byte {
		config := c.config(0)
		config.Name, config.DataDir, config.Join, config.Expect = "x1", t.TempDir(), nil, 1
		other, err := Open(config)
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close(t.Context())
		wait.For(t, "the other cluster", other.first.local.IsLeader)
		_, data := roundTrip(t, other, "GET", "/v1/snapshot", nil)
		if status, body := c.sendSnapshot(other, "", snapshot); status != http.StatusOK {
			t.Errorf("a new cluster refused the snapshot of another one: %d %s", status, body)
		}
		return data
	}()
	before := c.leading().first.local.State().Version()
	f := func(query string, body []byte, want api.Code) {
		t.Helper()
		for _, member := range c.members {
			status, response := c.sendSnapshot(member, query, body)
			var problem api.Problem
			if err := json.Unmarshal(response, &problem); err != nil || problem.Code != want || status != api.Codes[want].Status {
				t.Errorf("%d %s, want %s", status, response, want)
			}
		}
	}
	f("", nil, api.CodeSnapshotDamaged)
	f("", []byte("{}"), api.CodeSnapshotDamaged)
	f("", snapshot[:len(snapshot)-1], api.CodeSnapshotDamaged)
	f("", append(bytes.Clone(snapshot), 'x'), api.CodeSnapshotDamaged)
	f("", bytes.Replace(snapshot, []byte(`"n1"`), []byte(`"n2"`), 1), api.CodeSnapshotDamaged)
	f("", bytes.Repeat([]byte{'a'}, 1<<20), api.CodeSnapshotDamaged)
	f("", foreign, api.CodeWrongCluster)
	f("?force=yes", snapshot, api.CodeInvalid)
	f("?force=other-cluster&force=", snapshot, api.CodeInvalid)
	for _, member := range c.members {
		if status := announce(t, member, "PUT", "/v1/snapshot", api.ServicesMax*256<<20+1); status != http.StatusRequestEntityTooLarge {
			t.Errorf("a Content-Length over the limit: %d", status)
		}
	}
	if now := c.leading().first.local.State().Version(); now != before {
		t.Errorf("the ring changed from %s to %s", before, now)
	}
	status, body := c.sendSnapshot(c.leading(), "?force=other-cluster", foreign)
	if status != http.StatusOK || c.leading().first.local.State().Generation != 2 {
		t.Errorf("with force: %d %s", status, body)
	}
}

// TestReportsOverTheAPI: after a restore a node must register again, and report its slots.
func TestReportsOverTheAPI(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	control, err := client.New(client.Config{Members: []string{c.members[0].APIAddr(), c.members[1].APIAddr(), c.members[2].APIAddr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	node := api.Registration{ID: "n1", Address: "127.0.0.1:9001", Reports: true, TTL: api.Duration(api.TTLMax)} // it sends no beats
	registered, err := control.Register(t.Context(), node)
	if err != nil || registered.Report {
		t.Fatalf("%+v, %v", registered, err)
	}
	wait.For(t, "the ring", func() bool { return len(c.leading().first.local.State().Slots.Held()) == 1 })
	view, err := control.Ring(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	saved, err := control.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := io.ReadAll(saved)
	if _ = saved.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := control.Restore(t.Context(), bytes.NewReader(snapshot), int64(len(snapshot)), false); err != nil {
		t.Fatal(err)
	}
	var shown api.Cluster
	c.send("GET", "/v1/cluster", nil, &shown)
	if shown.Recovering != 256 || shown.Unassigned != 0 || len(shown.Alarms) != 1 || !strings.Contains(shown.Alarms[0], "n1") {
		t.Errorf("cluster says %+v", shown)
	}
	wait.For(t, "a member to respond to a beat in time", func() bool {
		_, err = control.Beat(t.Context(), "n1", api.Beat{Session: registered.Session})
		return !errors.Is(err, client.ErrUnreachable)
	})
	if api.CodeOf(err) != api.CodeUnknownSession {
		t.Errorf("a beat of the old session: %v", err)
	}
	if registered, err = control.Register(t.Context(), node); err != nil || !registered.Report {
		t.Fatalf("%+v, %v", registered, err)
	}
	if err := control.Report(t.Context(), "n1", registered.Session, view); err != nil {
		t.Fatal(err)
	}
	c.send("GET", "/v1/cluster", nil, &shown)
	if state := c.leading().first.local.State(); shown.Recovering != 0 || state.Ring().InRecovery() || state.Ring().Table().Epochs[7] <= view.Table.Epochs[7] {
		t.Errorf("after the report: %+v", shown)
	}
	if status := c.send("POST", "/v1/nodes/n1/report?session=x", nil, nil); status != http.StatusOK {
		t.Errorf("a report that is not awaited: %d", status)
	}
}

// TestScheduledSnapshots: the saved files are complete, the newest ones are kept, nothing is saved without a change, and files
// of other clusters are not removed.
func TestScheduledSnapshots(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	config := NewConfig()
	config.Listen, config.RaftListen, config.DataDir, config.Expect = "127.0.0.1:0", "127.0.0.1:0", t.TempDir(), 1
	config.SnapshotDir, config.SnapshotEvery, config.SnapshotKeep = filepath.Join(dir, "snapshots"), time.Hour, 2
	member, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close(context.WithoutCancel(t.Context()))
	wait.For(t, "the first snapshot", func() bool {
		return member.first.local.IsLeader() && !member.first.snapshots.Snapshots().Saved.IsZero()
	})
	foreign := filepath.Join(config.SnapshotDir, "stead-00000000-1-1-20200101T000000Z.snapshot")
	if err := os.WriteFile(foreign, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for i := range 4 {
		call(t, member, "POST", "/v1/nodes", registration(fmt.Sprintf("n%d", i), 9000+i), nil)
		now = now.Add(time.Minute)
		state := member.services.Cluster()
		if saved, err := member.first.snapshots.save(state, now); err != nil || !saved {
			t.Fatalf("%v, %v", saved, err)
		}
		if saved, err := member.first.snapshots.save(state, now.Add(time.Second)); err != nil || saved {
			t.Fatalf("saved again though nothing changed: %v", err)
		}
	}
	files, err := filepath.Glob(filepath.Join(config.SnapshotDir, "*"))
	if err != nil || len(files) != 3 || files[0] != foreign {
		t.Fatalf("%v, %v", files, err)
	}
	for _, path := range files[1:] {
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := ReadSnapshot(file); err != nil {
			t.Error(err)
		}
		_ = file.Close()
	}
	call(t, member, "POST", "/v1/nodes", registration("n9", 9009), nil)
	past := now.Add(-25 * time.Hour) // the clock was wrong before, or is wrong now
	if _, err := member.first.snapshots.save(member.services.Cluster(), past); err != nil {
		t.Fatal(err)
	}
	if kept, _ := filepath.Glob(filepath.Join(config.SnapshotDir, "*"+past.UTC().Format("T150405Z")+".snapshot")); len(kept) != 1 {
		t.Errorf("the newest was removed: %v", kept)
	}
	member.first.snapshots.dir = filepath.Join(foreign, "no-directory")
	restored := member.services.Cluster().WithNewGeneration(fsm.GenerationStart{Kind: "restore", Time: now})
	member.first.snapshots.record(member.first.snapshots.save(restored, now))
	if warnings := member.first.apiControl().Health.Alarms(now); len(warnings) != 1 || member.first.snapshots.Snapshots().Failures != 1 {
		t.Errorf("a directory that cannot be written: %v", warnings)
	}
}

// TestCheckRestore checks snapshots of other levels and clusters.
func TestCheckRestore(t *testing.T) {
	state := func(cluster api.ClusterID, level int, nodes int) *fsm.State {
		founding := fakelog.Founding()
		founding.Cluster, founding.Level = cluster, level
		log := fakelog.New(t, founding)
		for i := range nodes {
			log.Apply(ringstate.Register{Registration: registration(fmt.Sprintf("n%d", i), 9000+i)})
		}
		return log.State()
	}
	own, other := api.ClusterID(random.Hex(16)), api.ClusterID(random.Hex(16))
	f := func(present, from *fsm.State, force bool, want api.Code) {
		t.Helper()
		problem := present.CheckRestore(from, force)
		if problem == nil && want != "" || problem != nil && problem.Code != want {
			t.Errorf("got %v, want %q", problem, want)
		}
	}
	f(state(own, 2, 1), state(own, 1, 1), false, "")
	f(state(own, 1, 1), state(own, 1, 1), true, api.CodeUnsupported)
	future := state(own, 2, 1)
	future.Level = api.LevelSupported + 1
	f(state(own, 2, 1), future, true, api.CodeUnsupported)
	f(state(own, 2, 1), state(other, 2, 1), false, api.CodeWrongCluster)
	f(state(own, 2, 1), state(other, 2, 1), true, "")
	f(state(own, 2, 0), state(other, 2, 1), false, "")
	f(state(own, 2, 0), fsm.New(), true, api.CodeSnapshotDamaged)
}
