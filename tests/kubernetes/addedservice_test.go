//go:build e2e && linux

package kubernetes

import (
	"context"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

const addedValues = "addTo.release=stead,cluster.service=notes"

func mustRenderAdded(t *testing.T, values ...string) *rendered {
	t.Helper()
	chart, err := renderAs("notes", append([]string{addedValues}, values...)...)
	if err != nil {
		t.Fatal(err)
	}
	return chart
}

// TestChartOfAddedService: such a release has only objects with its own name, so its removal touches no other service.
func TestChartOfAddedService(t *testing.T) {
	needHelm(t)
	f := func(values, workload string) *rendered {
		t.Helper()
		r := mustRenderAdded(t, values)
		checkReferences(t, values, r)
		workloads := slices.Concat(slices.Collect(maps.Keys(r.statefulSets)), slices.Collect(maps.Keys(r.deployments)))
		names := slices.Concat(slices.Collect(maps.Keys(r.templates())), slices.Collect(maps.Keys(r.services)), slices.Collect(maps.Keys(r.roles)),
			slices.Collect(maps.Keys(r.policies)))
		isForeign := func(name string) bool { return !strings.HasPrefix(name, "notes-stead-") }
		if !slices.Equal(workloads, []string{"notes-stead-" + workload}) || slices.ContainsFunc(names, isForeign) {
			t.Errorf("%s: the objects are %v", values, names)
		}
		return r
	}
	for _, rule := range f("addTo.routes={notes.test}", "node").roles["notes-stead-certificates"].Rules {
		if slices.Contains(rule.ResourceNames, "stead-ca") && !slices.Equal(rule.Verbs, []string{"get"}) {
			t.Errorf("the job may do this to the cluster's CA: %v", rule.Verbs)
		}
	}
	f("sync.service=web,cluster.state=none,addTo.stateless=true", "sync")
	f("sync.service=web,cluster.state=none,addTo.args={--cache},tls.enabled=false", "sync")
	volumes := f("tls.issuer.name=ca", "node").statefulSets["notes-stead-node"].Spec.Template.Spec.Volumes
	if unit := volumes[0].CSI.VolumeAttributes["csi.cert-manager.io/organizationalunits"]; unit != "stead-service-notes" {
		t.Errorf("the nodes' certificates have the unit %q", unit)
	}

	refused := func(name, values, want string) {
		t.Helper()
		if _, err := renderAs(name, values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
	refused("notes", "addTo.release=stead", "needs cluster.service")
	refused("notes", "addTo.release=stead,cluster.service=Notes", "needs cluster.service")
	refused("stead", addedValues, "needs another name")
	refused("notes", addedValues+",addTo.stateless=true", "needs cluster.state none")
	refused("stead", "addTo.routes={a.test}", "need addTo.release")
}

func TestPoliciesOfAddedService(t *testing.T) {
	needHelm(t)
	both := mustRender(t, "tls.enabled=false").with(mustRenderAdded(t, "tls.enabled=false"))
	f := func(from, to string, port int32, want bool) {
		t.Helper()
		if got := both.admits(both.templates()[to].Labels, port, both.templates()[from].Labels); got != want {
			t.Errorf("%s reaches %s:%d: %t", from, to, port, got)
		}
	}
	f("notes-stead-node", "stead-control", 7400, true)
	f("stead-node", "stead-control", 7400, true)
	f("stead-proxy", "notes-stead-node", 7500, true)
	f("stead-control", "notes-stead-node", 7500, true)
	f("notes-stead-node", "notes-stead-node", 7500, true)
	f("notes-stead-node", "stead-control", 7401, false)
	f("notes-stead-node", "stead-node", 7500, false)
	f("stead-node", "notes-stead-node", 7500, false)
	f("another pod", "notes-stead-node", 7500, false)
}

// TestAddedService: a second release adds a service to a cluster with TLS, changes its routes, and ends. The first service notices nothing.
func TestAddedService(t *testing.T) {
	needHelm(t)
	cluster.Binary(t)
	if !hosts.IsolateTest(t) {
		return
	}
	k := newKubernetes(t, mustRender(t, "control.replicas=1,nodes.replicas=1,proxies.replicas=1,cluster.slots=256"))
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
	l.repeat(ctx, t, http.MethodPut, "http://"+release+"/kv/first", "x")
	l.start()
	notes := func(route string) *rendered {
		return mustRenderAdded(t, "addTo.routes={"+route+"},nodes.replicas=2,cluster.slots=256,cluster.keys[0]=path:/notes/{key}",
			"service.image=example.com/notes:1,service.command={python3,/app/app.py,8000,/data},service.sqlite=/data/{key}.db")
	}
	l.scene(t, "add a service", func() error { return k.installBeside(ctx, notes("notes.test")) })
	if output, err := k.exec(ctx, "nodes", "wait", "notes-stead-node-1", "--service", "notes", "--timeout", "1m"); err != nil {
		t.Fatalf("stead nodes wait: %v: %s", err, output)
	}
	l.scene(t, "run its jobs again", func() error {
		l.send(http.MethodPost, "http://notes.test/notes/ann", "buy milk", "")
		return k.runJobs(ctx, notes("notes.test"))
	})
	l.scene(t, "change its routes", func() error {
		err := k.runJobs(ctx, notes("/notes"))
		l.send(http.MethodGet, "http://other.test/notes/ann", "", "buy milk\n")
		return err
	})
	l.scene(t, "uninstall it", func() error { return k.scale(ctx, "notes-stead-node", 0) })
	l.scene(t, "read all keys again", func() error {
		l.end()
		return nil
	})
}
