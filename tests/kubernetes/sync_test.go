//go:build e2e && linux

package kubernetes

import (
	"context"
	"net"
	"net/netip"
	"os"
	"reflect"
	"runtime"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/churn"
	"github.com/stead-io/stead/tests/internal/hosts"
)

const syncValues = "sync.service=web,cluster.state=none,tls.enabled=false"

// TestSyncHasLeastRights: only its pods get a token, which only lists EndpointSlices. The release's pods reach the members.
func TestSyncHasLeastRights(t *testing.T) {
	needHelm(t)
	r := mustRender(t, syncValues)
	want := []rbacv1.PolicyRule{{APIGroups: []string{discovery.GroupName}, Resources: []string{"endpointslices"}, Verbs: []string{"list"}}}
	if len(r.roles) != 1 || !reflect.DeepEqual(r.roles["stead-sync"].Rules, want) {
		t.Errorf("the roles are %v", r.roles)
	}
	for name, template := range r.templates() {
		mounts := template.Spec.AutomountServiceAccountToken
		if hasToken := mounts == nil || *mounts; hasToken != (name == "stead-sync") {
			t.Errorf("%s has a token: %t", name, hasToken)
		}
		if !r.admits(r.templates()["stead-control"].Labels, 7400, template.Labels) {
			t.Errorf("%s does not reach the members", name)
		}
	}
}

// TestExistingService has the scenes of package churn, for a Service that the chart does not run.
func TestExistingService(t *testing.T) {
	needHelm(t)
	cluster.Binary(t)
	if !hosts.IsolateTest(t) {
		return
	}
	k := newKubernetes(t, mustRender(t, syncValues, "control.replicas=1,proxies.replicas=1,cluster.slots=256",
		"control.args={--cache,--plan-delay=100ms}", "sync.args={--interval=200ms}"))
	ctx, cancel := context.WithTimeout(t.Context(), sceneTimeout)
	defer cancel()
	if err := k.install(ctx); err != nil {
		t.Fatal(err)
	}
	member := k.podNamed("stead-control-0").address() + ":7400"
	members, err := client.New(client.Config{Members: []string{member}})
	if err != nil {
		t.Fatal(err)
	}
	defer members.Close()
	first, second := k.podNamed("stead-sync-1-0"), k.podNamed("stead-sync-1-1")
	churn.Run(t, churn.Setup{
		Members: members, Member: member, Proxy: k.endpoints(release)[0],
		Listen:  func() net.Listener { return k.listenOnNewHost(t) },
		Publish: k.publishEndpoints, KnowsEnds: true,
		Break: func() { k.api.FailLists(true) },
		Log:   func() string { return first.log.String() + second.log.String() },
		Once: func(flags ...string) (string, error) {
			return first.running.exec(t.Context(), first.process.Process, append([]string{"stead", "nodes", "sync", "--kubernetes=web"}, flags...)...)
		},
	})
	if err := first.delete(t.Context()); err != nil || !first.process.ProcessState.Success() {
		t.Errorf("the pod has ended with %v: %v", first.process.ProcessState, err)
	}
}

// listenOnNewHost stands in for a pod of another chart.
func (k *kubernetes) listenOnNewHost(t *testing.T) (listener net.Listener) {
	k.mu.Lock()
	host := k.hosts[0]
	k.hosts = k.hosts[1:]
	k.mu.Unlock()
	listening := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked, so the thread ends with the goroutine
		listening <- onHost(host, func() (err error) {
			listener, err = net.Listen("tcp", net.JoinHostPort(k.segment.Address(host), "8000"))
			return err
		})
	}()
	if err := <-listening; err != nil {
		t.Fatal(err)
	}
	return listener
}

// publishEndpoints does what the controller of EndpointSlices does for the Service web.
func (k *kubernetes) publishEndpoints(addresses map[string]string, ending string) {
	slice := discovery.EndpointSlice{AddressType: discovery.AddressTypeIPv4, Ports: []discovery.EndpointPort{{Port: new(int32(8000))}}}
	for name, address := range addresses {
		slice.Endpoints = append(slice.Endpoints, discovery.Endpoint{
			Addresses: []string{netip.MustParseAddrPort(address).Addr().String()}, TargetRef: &corev1.ObjectReference{Kind: "Pod", Name: name},
			Conditions: discovery.EndpointConditions{Ready: new(name != ending), Serving: new(true), Terminating: new(name == ending)},
		})
	}
	k.api.SetEndpoints("web", []discovery.EndpointSlice{slice})
	k.api.FailLists(false)
}

// TestEndpointSlicesOfShortTests: the list with which package nodesync is tested has only fields that Kubernetes has.
func TestEndpointSlicesOfShortTests(t *testing.T) {
	list, err := os.ReadFile("../../cmd/stead/internal/nodesync/testdata/endpointslices.yaml")
	if err == nil {
		err = yaml.UnmarshalStrict(list, new([]discovery.EndpointSlice))
	}
	if err != nil {
		t.Error(err)
	}
}
