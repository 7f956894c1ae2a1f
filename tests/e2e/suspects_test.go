//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
)

// fragileCluster has sidecars with testdata/fragile.py.
type fragileCluster struct {
	*cluster.Cluster
	t        *testing.T
	dir      string
	sidecars map[api.NodeID]*cluster.Process
}

func startFragile(t *testing.T, options cluster.Options, nodes int, flags ...string) *fragileCluster {
	t.Helper()
	options.Members, options.Proxies, options.ControlArgs = 1, 1, []string{"--slots", "256", "--plan-delay", "100ms"}
	f := &fragileCluster{Cluster: cluster.Start(t, options), t: t, dir: t.TempDir(), sidecars: make(map[api.NodeID]*cluster.Process)}
	for i := range nodes {
		id, upstream := fmt.Sprintf("n%d", i+1), cluster.FreeAddress(t)
		args := []string{"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", f.APIs[0], "--data-dir", t.TempDir(), "--upstream", upstream}
		for _, flag := range flags {
			args = append(args, strings.ReplaceAll(flag, "DIR", t.TempDir()))
		}
		f.sidecars[api.NodeID(id)] = f.RunNode(t, id, cluster.Binary(t), append(args, "--", "python3", "testdata/fragile.py", port(upstream), f.dir)...)
	}
	f.Settle()
	f.awaitCode("bad", "/", "200")
	return f
}

// send returns the status of a response, or its code if it is a problem.
func (f *fragileCluster) send(key, path string) string {
	got, err := try(f.t.Context(), http.MethodPost, "http://"+f.ProxyAddrs[0]+path, nil, "X-Shard-Key", key)
	var problem api.Problem
	switch {
	case err != nil:
		return err.Error()
	case json.Unmarshal(got.body, &problem) == nil:
		return string(problem.Code)
	}
	return fmt.Sprint(got.status)
}

// awaitCode repeats a request until it has a result, as an insistent client does.
func (f *fragileCluster) awaitCode(key, path, want string) {
	f.t.Helper()
	f.Await(fmt.Sprintf("%s for %s of %s", want, path, key), func(context.Context) bool { return f.send(key, path) == want })
}

// received returns how often the services have got a path.
func (f *fragileCluster) received(path string) int {
	text, _ := os.ReadFile(filepath.Join(f.dir, "requests")) // it may not exist yet
	return strings.Count(string(text), path)
}

func (f *fragileCluster) expectReceived(path string, want int) {
	f.t.Helper()
	if got := f.received(path); got != want {
		f.t.Errorf("the services have got %s %d times, want %d", path, got, want)
	}
}

func (f *fragileCluster) nodeOf(key string) api.NodeID {
	f.t.Helper()
	location, err := f.Client.Locate(f.t.Context(), []byte(key))
	if err != nil {
		f.t.Fatal(err)
	}
	return location.Replicas[0].ID
}

// restricted returns the output of `stead keys suspended`, shortened.
func (f *fragileCluster) restricted() string {
	f.t.Helper()
	var list api.Restrictions
	if err := json.Unmarshal([]byte(stead(f.t, f.Cluster, "keys", "suspended", "-o", "json")), &list); err != nil {
		f.t.Fatal(err)
	}
	var keys []string
	for _, key := range list.Keys {
		keys = append(keys, fmt.Sprint(key.Key, " ", key.Status, " ", key.Until.Sub(key.Since)))
	}
	slices.Sort(keys)
	return strings.Join(keys, ", ")
}

func (f *fragileCluster) expectRestricted(want string) {
	f.t.Helper()
	if got := f.restricted(); got != want {
		f.t.Errorf("restricted keys: %q, want %q", got, want)
	}
}

// beginWait returns when the service works on a request of a key that does not end.
func (f *fragileCluster) beginWait(clients *sync.WaitGroup, key string) {
	f.t.Helper()
	before := f.received("/wait")
	clients.Go(func() { f.send(key, "/wait") })
	f.Await("the request of "+key, func(context.Context) bool { return f.received("/wait") > before })
}

var replicated = cluster.Options{ClientAlarms: true, State: api.StateManaged, Replicas: 2}

// TestAlarmThatCrashes: it costs one node. Operators learn of the key everywhere, and resume it. The next offence costs it more.
func TestAlarmThatCrashes(t *testing.T) {
	t.Parallel()
	f := startFragile(t, replicated, 2, "--sqlite", "DIR/{key}.db")
	first := f.sidecars[f.nodeOf("bad")]
	schedule(t, f.Cluster, "bad", "poison", `{"path": "/crash"}`)
	first.Ended()
	f.awaitCode("bad", "/", string(api.CodeKeySuspended))
	f.awaitCode("good", "/", "200")
	f.expectRestricted("bad suspended 1m0s")
	if !strings.Contains(first.Output(), "keys=bad") && !strings.Contains(first.Output(), `"keys":"bad"`) {
		t.Errorf("the log does not name the key:\n%s", first.Output())
	}
	if got := must(t, http.MethodGet, "http://"+f.ProxyAddrs[0]+"/.stead/alarms/poison", nil, "X-Shard-Key", "bad"); got.status != http.StatusOK {
		t.Errorf("the alarm of the suspended key: %d %s", got.status, got.body)
	}
	if d := diagnose(t, f.Cluster); !d.says("warn", "keys", "key bad is suspended") {
		t.Errorf("doctor: %+v", d)
	}
	if output, err := steadTry(t, f.Cluster, "keys", "resume", "good"); err == nil || !strings.Contains(output, "neither suspended nor a suspect") {
		t.Errorf("resume of another key: %v %s", err, output)
	}
	first.Start()
	f.Settle()
	f.expectReceived("/crash", 1)

	stead(t, f.Cluster, "keys", "resume", "bad", "--actor", "ann")
	f.Await("the second offence", func(context.Context) bool { return f.restricted() == "bad suspended 4m0s" })
	f.expectReceived("/crash", 2)
	for _, want := range []string{"suspend key bad", "resume key bad", "ann"} {
		if history := stead(t, f.Cluster, "ring", "history"); !strings.Contains(history, want) {
			t.Errorf("the history lacks %q:\n%s", want, history)
		}
	}
}

// TestCrashAmongOtherKeys: the key shows itself on the second node, and the innocent one goes on.
func TestCrashAmongOtherKeys(t *testing.T) {
	t.Parallel()
	f := startFragile(t, cluster.Options{State: api.StateManaged, Replicas: 3}, 3, "--memory-state")
	first, innocent := f.nodeOf("bad"), "good"
	for f.nodeOf(innocent) != first {
		innocent += "d"
	}
	var clients sync.WaitGroup
	f.beginWait(&clients, innocent)
	f.send("bad", "/crash")
	clients.Wait()
	f.sidecars[first].Ended()
	f.expectRestricted("bad suspect 30s, " + innocent + " suspect 30s")
	f.awaitCode(innocent, "/", "200")
	f.awaitCode("bad", "/crash", string(api.CodeKeySuspended))
	f.awaitCode(innocent, "/", "200")
	f.expectRestricted("bad suspended 1m0s")
	f.expectReceived("/crash", 2)
}

// TestKeyThatFreezes: the next node refuses the key.
func TestKeyThatFreezes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := startFragile(t, replicated, 2, "--memory-state", "--command-stop-timeout", "100ms")
	first := f.nodeOf("bad")
	var clients sync.WaitGroup
	clients.Go(func() { f.send("bad", "/freeze") })
	f.Await("another node to have the key", func(context.Context) bool { return f.nodeOf("bad") != first })
	f.awaitCode("bad", "/freeze", string(api.CodeKeySuspended))
	f.sidecars[first].Kill()
	clients.Wait()
	f.expectReceived("/freeze", 1)
}

// TestCrashWithoutReplicas: the node refuses the key from its first request after the restart. The console names and resumes it.
func TestCrashWithoutReplicas(t *testing.T) {
	t.Parallel()
	for state, flags := range map[api.State][]string{api.StateNone: nil, api.StateHooks: {"--hooks"}} {
		t.Run(string(state), func(t *testing.T) {
			t.Parallel()
			const key = "<b>bad"
			f := startFragile(t, cluster.Options{State: state}, 1, flags...)
			f.send(key, "/crash")
			f.sidecars["n1"].Ended()
			f.sidecars["n1"].Start()
			f.awaitCode(key, "/crash", string(api.CodeKeySuspended))
			f.expectReceived("/crash", 1)
			if state == api.StateHooks {
				return
			}
			page := browser.Open(t, "http://"+f.APIs[0]+"/")
			page.Await("Suspended keys", key, "exit status 1")
			page.Click("Resume …")
			page.Click("Resume the key")
			page.Await("The key runs again")
			f.awaitCode(key, "/", "200")
		})
	}
}

// TestServiceEndedByOperator: SIGTERM makes no suspects, and SIGKILL suspends a lone key only for a short time.
func TestServiceEndedByOperator(t *testing.T) {
	t.Parallel()
	f := startFragile(t, cluster.Options{}, 1)
	sidecar := f.sidecars["n1"]
	end := func(signal syscall.Signal) {
		var clients sync.WaitGroup
		f.beginWait(&clients, "good")
		for _, child := range cluster.ChildrenOf(sidecar.PID()) {
			_ = syscall.Kill(child, signal) // Ended fails if this does
		}
		clients.Wait()
		sidecar.Ended()
	}
	end(syscall.SIGTERM)
	f.expectRestricted("")
	sidecar.Start()
	f.awaitCode("good", "/", "200")
	end(syscall.SIGKILL)
	if history := stead(t, f.Cluster, "ring", "history", "-o", "json"); !strings.Contains(history, "for 10s, offence 1") {
		t.Errorf("history: %s", history)
	}
}
