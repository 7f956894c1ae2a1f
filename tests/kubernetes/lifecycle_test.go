//go:build e2e && linux

package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/wait"
)

// sceneTimeout is how long a step may take on a busy machine.
const sceneTimeout = 3 * time.Minute

// TestLifecycle: clients see no errors while the chart's pods are all replaced, and while nodes are added and removed.
func TestLifecycle(t *testing.T) {
	needHelm(t)
	cluster.Binary(t) // the isolated run uses it, too
	if !hosts.IsolateTest(t) {
		return
	}
	const slots = "cluster.slots=256" // fewer than by default, so that the test needs less time
	k := newKubernetes(t, mustRender(t, slots))
	ctx, cancel := context.WithTimeout(t.Context(), sceneTimeout)
	defer cancel()
	began := time.Now()
	if err := k.install(ctx); err != nil {
		t.Fatal(err)
	}
	if output, err := k.exec(ctx, "nodes", "wait", "--timeout", "1m"); err != nil {
		t.Fatalf("stead nodes wait: %v: %s", err, output)
	}
	l := newLoad(k, release)
	defer l.end()
	if err := k.awaitProxies(ctx, 2); err != nil {
		t.Fatal(err)
	}
	l.repeat(ctx, t, http.MethodPut, "http://"+release+"/kv/first", "x")
	t.Logf("%-20s %37.1f s", "install", time.Since(began).Seconds())
	l.start()
	l.scene(t, "replace all pods", func() error { return k.upgrade(ctx, mustRender(t, slots, "image.tag=0.1.1")) })
	l.scene(t, "3 to 5 nodes", func() error {
		if err := k.scale(ctx, "stead-node", 5); err != nil {
			return err
		}
		return k.awaitNodes(ctx, 5)
	})
	l.scene(t, "5 to 3 nodes", func() error {
		if err := k.scale(ctx, "stead-node", 3); err != nil {
			return err
		}
		return k.awaitNodes(ctx, 3)
	})
	l.scene(t, "3 to 4 nodes", func() error { // the fourth has the disk of one that has left
		if err := k.scale(ctx, "stead-node", 4); err != nil {
			return err
		}
		return k.awaitNodes(ctx, 4)
	})
	l.scene(t, "read all keys again", func() error {
		l.end()
		return nil
	})
}

// TestOwnService: a service runs in its own image, and keeps its SQLite files when its pods are replaced, here because members are
// added.
func TestOwnService(t *testing.T) {
	replaceOwnService(t, "service.command={python3,/app/app.py,8000,/data}", "service.sqlite=/data/{key}.db")
}

// TestProgramForEachKey is TestOwnService with a process and a directory for each key.
func TestProgramForEachKey(t *testing.T) {
	replaceOwnService(t, "service.perKey=true", "nodes.args={--create-on-request,--confine}", "service.command[0]=sh", "service.command[1]=-c",
		"service.command[2]=exec python3 $APP {port} {data}", "service.env[0].name=APP", "service.env[0].value=/app/app.py")
}

func replaceOwnService(t *testing.T, service ...string) {
	needHelm(t)
	cluster.Binary(t)
	if !hosts.IsolateTest(t) {
		return
	}
	values := append(service, "control.replicas=1", "nodes.replicas=2", "proxies.replicas=1", "tls.enabled=false", "cluster.keys[0]=path:/notes/{key}",
		"service.image=example.com/notes:1")
	k := newKubernetes(t, mustRender(t, values...))
	var err error
	if k.app, err = filepath.Abs("../../examples/notes-python"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), sceneTimeout)
	defer cancel()
	if err := k.install(ctx); err != nil {
		t.Fatal(err)
	}
	l := newLoad(k, release)
	defer l.end()
	const notes = "http://" + release + "/notes/ann"
	l.repeat(ctx, t, http.MethodPost, notes, "buy milk")
	l.clients.Go(func() {
		for ; l.ctx.Err() == nil; time.Sleep(loadInterval) {
			l.send(http.MethodGet, notes, "", "buy milk\n")
		}
	})
	l.scene(t, "1 to 3 members", func() error { // all pods get the new list of members
		running, ctx := errgroup.WithContext(ctx)
		chart := mustRender(t, append(values, "control.replicas=3")...)
		running.Go(func() error { return k.upgrade(ctx, chart) })
		running.Go(func() error { return k.addMembers(ctx) })
		return running.Wait()
	})
}

// TestFirstMemberIsAway: nodes that began with one member reach those that were added, also before their own pods are replaced.
func TestFirstMemberIsAway(t *testing.T) {
	needHelm(t)
	cluster.Binary(t)
	if !hosts.IsolateTest(t) {
		return
	}
	values := []string{"control.replicas=1", "nodes.replicas=2", "proxies.replicas=1", "tls.enabled=false", "cluster.slots=256"}
	k := newKubernetes(t, mustRender(t, values...))
	ctx, cancel := context.WithTimeout(t.Context(), sceneTimeout)
	defer cancel()
	if err := k.install(ctx); err != nil {
		t.Fatal(err)
	}
	members := mustRender(t, append(values, "control.replicas=3")...).statefulSets["stead-control"]
	var running errgroup.Group
	running.Go(func() error { return k.createNumbers(ctx, members, 1, 3) })
	if err := errors.Join(k.addMembers(ctx), running.Wait(), k.podNamed("stead-control-0").delete(ctx)); err != nil {
		t.Fatal(err)
	}
	p := k.podNamed("stead-control-1")
	if output, err := p.running.exec(ctx, p.process.Process, "stead", "nodes", "wait", "stead-node-0", "--timeout", "30s"); err != nil {
		t.Errorf("stead nodes wait: %v: %s", err, output)
	}
}

// TestNextWaits: a pod is ready long before its node has copies of all slots. The next one waits for that before it ends. Here the
// copies are in memory and take seconds, so values would be lost otherwise.
func TestNextWaits(t *testing.T) {
	needHelm(t)
	cluster.Binary(t)
	if !hosts.IsolateTest(t) {
		return
	}
	values := []string{"control.replicas=1", "nodes.replicas=2", "proxies.replicas=1", "tls.enabled=false", "cluster.slots=256",
		"nodes.args={--store=memory,--copy-out=400000}"}
	k := newKubernetes(t, mustRender(t, values...))
	ctx, cancel := context.WithTimeout(t.Context(), sceneTimeout)
	defer cancel()
	if err := k.install(ctx); err != nil {
		t.Fatal(err)
	}
	l := newLoad(k, release)
	defer l.end()
	value := strings.Repeat("x", 50_000)
	const keys = 40
	for i := range keys {
		l.repeat(ctx, t, http.MethodPut, l.url+fmt.Sprint(i), value)
	}
	l.scene(t, "copies take seconds", func() error {
		err := k.upgrade(ctx, mustRender(t, append(values, "image.tag=0.1.1")...))
		for i := range keys {
			l.send(http.MethodGet, l.url+fmt.Sprint(i), "", value)
		}
		return err
	})
}

func mustRender(t *testing.T, values ...string) *rendered {
	t.Helper()
	chart, err := render(values...)
	if err != nil {
		t.Fatal(err)
	}
	return chart
}

// exec runs a command as people do: kubectl exec stead-control-0 -- stead ... If the pod is replaced meanwhile, they run it again.
func (k *kubernetes) exec(ctx context.Context, args ...string) (output string, err error) {
	timedOut := wait.Poll(ctx, func() error {
		p := k.podNamed("stead-control-0")
		if !p.ready.Load() || p.stopping.Load() {
			return fmt.Errorf("%s is not ready", p.name)
		}
		if output, err = p.running.exec(ctx, p.process.Process, append([]string{"stead"}, args...)...); isKilled(err) {
			return err
		}
		return nil
	})
	return output, cmp.Or(timedOut, err)
}

func isKilled(err error) bool {
	var ended *exec.ExitError
	return errors.As(err, &ended) && !ended.Exited()
}

// addMembers gives the second and the third member a vote.
func (k *kubernetes) addMembers(ctx context.Context) error {
	for _, member := range []string{"stead-control-1", "stead-control-2"} {
		if output, err := k.exec(ctx, "members", "add", member); err != nil {
			return fmt.Errorf("stead members add: %w: %s", err, output)
		}
	}
	return nil
}

// awaitProxies waits until a number of proxies have the current ring. They are ready with any ring, also one without nodes.
func (k *kubernetes) awaitProxies(ctx context.Context, want int) error {
	return wait.Poll(ctx, func() error {
		output, err := k.exec(ctx, "proxies", "-o", "json")
		var list api.ProxyList
		if err == nil {
			err = json.Unmarshal([]byte(output), &list)
		}
		if len(list.Proxies) != want || slices.ContainsFunc(list.Proxies, func(p api.Proxy) bool { return p.Version != list.Version }) {
			return fmt.Errorf("there are not %d proxies with the current ring: %s, %w", want, output, err)
		}
		return err
	})
}

// awaitNodes waits until the cluster has a number of nodes, all of which serve slots.
func (k *kubernetes) awaitNodes(ctx context.Context, want int) error {
	return wait.Poll(ctx, func() error {
		output, err := k.exec(ctx, "nodes", "-o", "json")
		var list api.NodeList
		if err == nil {
			err = json.Unmarshal([]byte(output), &list)
		}
		serving := 0
		for _, node := range list.Nodes {
			if node.Status == api.NodeUp && !node.Draining && node.Slots > 0 && node.Zone != "" {
				serving++
			}
		}
		if err == nil && serving == want && len(list.Nodes) == want {
			return nil
		}
		return fmt.Errorf("there are not %d nodes that serve slots: %s, %w", want, output, err)
	})
}
