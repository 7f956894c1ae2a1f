//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/kubeapi"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestPodRollouts has rollouts of 1, 2 and 20 pods, and a scale-down from 10 to 2, under load. A stranger has a pod's address as soon as
// the pod is gone, so no check ever fails. No request reaches one after stead nodes sync has read that.
func TestPodRollouts(t *testing.T) {
	tier.Long(t)
	cluster.Binary(t)
	if !hosts.IsolateTest(t) {
		return
	}
	kubernetes := startKubernetesAPI(t)
	for i, onDown := range []api.OnDown{api.OnDownReset, api.OnDownWait} {
		t.Run(string(onDown), func(t *testing.T) {
			d := startDeployment(t, kubernetes, onDown, fmt.Sprint("127.0.", i+1))
			defer d.startLoad()()
			for _, size := range []int{1, 2, 20} {
				d.replace(nil, size-len(d.pods))
				for old := range slices.Chunk(d.names(), max(1, size/4)) {
					d.replace(old, len(old))
				}
			}
			d.replace(d.names()[:10], 0)
			d.replace(d.names()[:8], 0)
		})
	}
}

// startKubernetesAPI makes the test's namespaces those of a pod.
func startKubernetesAPI(t *testing.T) *kubeapi.Server {
	const account = "/var/run/secrets/kubernetes.io/serviceaccount"
	for _, err := range []error{hosts.IP("", "link set lo up"), syscall.Mount("tmpfs", "/var/run", "tmpfs", 0, ""), os.MkdirAll(account, 0o755)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	server := kubeapi.Start(t, "127.0.0.1:6443", nil)
	server.WriteAccount(t, account, "sync")
	t.Setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
	t.Setenv("KUBERNETES_SERVICE_PORT", "6443")
	return server
}

type pod struct {
	ip            string
	isTerminating bool
	isGone        atomic.Bool // a stranger has its address
}

// deployment has the pods of the Service web.
type deployment struct {
	*cluster.Cluster
	t          *testing.T
	kubernetes *kubeapi.Server
	onDown     api.OnDown
	network    string
	pods       map[string]*pod
	started    int
	knownGone  sync.Map // since when the proxy knows, by what the stranger responds
	served     atomic.Int64
}

func startDeployment(t *testing.T, kubernetes *kubeapi.Server, onDown api.OnDown, network string) *deployment {
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, ControlArgs: append([]string{"--keys", "path:/kv/{key}"}, planAtOnce...)})
	d := &deployment{Cluster: c, t: t, kubernetes: kubernetes, onDown: onDown, network: network, pods: make(map[string]*pod)}
	d.publish()
	for _, name := range []string{"sync1", "sync2"} {
		cluster.Run(t, name, cluster.Binary(t), "nodes", "sync", "--control", c.APIs[0], "--kubernetes", "web", "--watch", "--interval", "100ms",
			"--on-down", string(onDown), "--check", `{"http":"/","interval":"200ms","timeout":"10s"}`)
	}
	d.replace(nil, 1)
	awaitServing(c, 1)
	return d
}

// startLoad returns what ends the load.
func (d *deployment) startLoad() func() {
	ctx, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	for i := range 4 {
		clients.Go(func() { d.sendLoad(ctx, i) })
	}
	return func() {
		stop()
		clients.Wait()
	}
}

func (d *deployment) names() []string { return slices.Sorted(maps.Keys(d.pods)) }

// replace starts pods, and lets others terminate in the same moment. Then those end.
func (d *deployment) replace(old []string, more int) {
	for range more {
		d.startPod()
	}
	for _, name := range old {
		d.pods[name].isTerminating = true
	}
	d.publish()
	d.awaitNodes(d.names(), func(node api.Node) bool {
		return node.Status == api.NodeUp && node.UnlistedSince.IsZero() != d.pods[string(node.ID)].isTerminating
	})
	d.AwaitConverged()
	for _, name := range old {
		d.pods[name].isGone.Store(true)
		delete(d.pods, name)
	}
	d.publish()
	d.awaitNodes(old, api.Node.StaysDown)
	d.AwaitConverged()
	for _, name := range old {
		d.knownGone.Store("stranger at "+name, time.Now())
	}
	served := d.served.Load()
	wait.For(d.t, "more requests", func() bool { return d.started == 1 || d.served.Load() > served+50 })
}

func (d *deployment) awaitNodes(names []string, isReached func(api.Node) bool) {
	for _, name := range names {
		d.Await("the node of "+name, func(ctx context.Context) bool {
			node, err := d.Client.Node(ctx, api.NodeID(name))
			return err == nil && isReached(node)
		})
	}
}

func (d *deployment) startPod() {
	d.started++
	name, p := fmt.Sprintf("web-%03d", d.started), &pod{ip: fmt.Sprint(d.network, ".", d.started)}
	listener, err := net.Listen("tcp", p.ip+":8000")
	if err != nil {
		d.t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if p.isGone.Load() {
			fmt.Fprint(w, "stranger at ")
		}
		fmt.Fprint(w, name)
	})}
	go func() { _ = server.Serve(listener) }()
	d.t.Cleanup(func() { _ = server.Close() })
	d.pods[name] = p
}

func (d *deployment) publish() {
	type object = map[string]any
	var endpoints []object
	for name, p := range d.pods {
		conditions := object{"ready": !p.isTerminating, "serving": true, "terminating": p.isTerminating}
		endpoints = append(endpoints, object{"addresses": []string{p.ip}, "targetRef": object{"name": name}, "conditions": conditions})
	}
	d.kubernetes.SetEndpoints("web", []object{{"ports": []object{{"port": 8000}}, "endpoints": endpoints}})
}

// sendLoad fails the test if a request reaches a stranger although the proxy knew of the pod's end before. The keys of an ended pod with
// on_down wait get 503; with reset, no request fails.
func (d *deployment) sendLoad(ctx context.Context, client int) {
	for i := 0; ctx.Err() == nil; i++ {
		began := time.Now()
		response, err := http.Get(fmt.Sprintf("http://%s/kv/%d-%d", d.ProxyAddrs[0], client, i))
		if err != nil {
			d.t.Error(err)
			return
		}
		body, _ := io.ReadAll(response.Body) // a short one fails the comparison below
		_ = response.Body.Close()
		since, isKnown := d.knownGone.Load(string(body))
		hasFailed := response.StatusCode != http.StatusOK && d.onDown == api.OnDownReset
		if hasFailed || isKnown && began.After(since.(time.Time)) {
			d.t.Errorf("a request has got %s: %s", response.Status, body)
			return
		}
		d.served.Add(1)
		time.Sleep(2 * time.Millisecond)
	}
}
