//go:build e2e && linux

package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/internal/testkit/kubeapi"
	"github.com/stead-io/stead/internal/testkit/nameserver"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

const (
	domain    = "cluster.local"
	apiPort   = "443"
	dnsPort   = 53
	podsMax   = 30 // in a whole test: each has its own host and address
	syncEvery = time.Second
)

// kubernetes stands in for a Kubernetes cluster: it starts, replaces and stops pods by the rules of its controllers.
type kubernetes struct {
	dir, program string
	app          string // directory that is /app in images other than Stead's
	address      string // of the API and the name server
	segment      *hosts.Segment
	names        *nameserver.Server
	api          *kubeapi.Server

	mu     sync.Mutex
	chart  *rendered
	hosts  []string // that no pod has had
	pods   map[string]*pod
	placed []*pod // also those that were replaced
}

// newKubernetes starts an empty cluster for a chart.
func newKubernetes(t *testing.T, chart *rendered) *kubernetes {
	t.Helper()
	k := &kubernetes{dir: t.TempDir(), program: cluster.Binary(t), chart: chart, pods: make(map[string]*pod)}
	for i := range podsMax {
		k.hosts = append(k.hosts, fmt.Sprintf("pod%d", i+1))
	}
	var err error
	if k.segment, err = hosts.NewSegment(k.hosts...); err != nil {
		t.Skip(err)
	}
	k.address = k.segment.Address("")
	k.names = nameserver.StartAt(t, netip.AddrPortFrom(netip.MustParseAddr(k.address), dnsPort))
	k.api = kubeapi.Start(t, net.JoinHostPort(k.address, apiPort), k.allows)
	t.Cleanup(func() {
		for _, p := range k.placed {
			if p.process != nil {
				_ = p.process.Process.Kill()
			}
			if t.Failed() {
				t.Logf("--- last lines of %s on %s ---\n%s", p.name, p.host, &p.log)
			}
		}
	})
	return k
}

// allows reports whether the chart's roles allow a request.
func (k *kubernetes) allows(account, verb, resource, name string) bool {
	chart := k.current()
	for _, binding := range chart.bindings {
		for _, rule := range chart.roles[binding.RoleRef.Name].Rules {
			named := rule.ResourceNames == nil || slices.Contains(rule.ResourceNames, name)
			if binding.Subjects[0].Name == account && slices.Contains(rule.Verbs, verb) && slices.Contains(rule.Resources, resource) && named {
				return true
			}
		}
	}
	return false
}

// place gives a pod a new host, and so another address than its predecessor had.
func (k *kubernetes) place(name string, template corev1.PodTemplateSpec) (*pod, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.hosts) == 0 {
		return nil, errors.New("there are no hosts left")
	}
	p := &pod{cluster: k, name: name, host: k.hosts[0], template: template}
	k.hosts = k.hosts[1:]
	k.pods[name], k.placed = p, append(k.placed, p)
	return p, nil
}

// create starts a pod on a new host. service is the Service that gives it a DNS name, if any.
func (k *kubernetes) create(ctx context.Context, name, service string, template corev1.PodTemplateSpec) (*pod, error) {
	p, err := k.place(name, template)
	if err != nil {
		return nil, err
	}
	early := service != "" && k.current().services[service].Spec.PublishNotReadyAddresses
	if early {
		k.publish(p, service)
	}
	if err := p.start(ctx); err != nil {
		return nil, err
	}
	err = p.awaitReady(ctx)
	if service != "" && !early {
		k.publish(p, service)
	}
	return p, err
}

// publish gives a pod its DNS name, and adds its address to those of its headless Service.
func (k *kubernetes) publish(p *pod, service string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p.service = service
	var addresses []string
	for _, other := range k.pods {
		if other.service == service {
			addresses = append(addresses, other.address())
		}
	}
	name := fmt.Sprintf("%s.%s.svc.%s", service, kubeapi.Namespace, domain)
	k.names.Set(name, addresses...)
	k.names.Set(p.name+"."+name, p.address())
}

// install does what the controllers do with a new chart: they start everything at once.
func (k *kubernetes) install(ctx context.Context) error { return k.start(ctx, k.current()) }

// installBeside installs a further release.
func (k *kubernetes) installBeside(ctx context.Context, added *rendered) error {
	k.mu.Lock()
	k.chart = k.chart.with(added)
	k.mu.Unlock()
	return k.start(ctx, added)
}

func (k *kubernetes) start(ctx context.Context, chart *rendered) error {
	all, ctx := errgroup.WithContext(ctx)
	all.Go(func() error { return k.runJobs(ctx, chart) })
	for _, set := range chart.statefulSets {
		k.api.Scale(set.Name, int(*set.Spec.Replicas))
		all.Go(func() error { return k.createNumbers(ctx, set, 0, int(*set.Spec.Replicas)) })
	}
	for _, deployment := range chart.deployments {
		for i := range *deployment.Spec.Replicas {
			all.Go(func() error {
				_, err := k.create(ctx, fmt.Sprintf("%s-1-%d", deployment.Name, i), "", deployment.Spec.Template)
				return err
			})
		}
	}
	return all.Wait()
}

// runJobs runs the chart's jobs. Their names change with what they do, so those of a changed chart run again.
func (k *kubernetes) runJobs(ctx context.Context, chart *rendered) error {
	all, ctx := errgroup.WithContext(ctx)
	for name, job := range chart.jobs {
		all.Go(func() error {
			p, err := k.place(name, job.Spec.Template)
			if err != nil {
				return err
			}
			return p.runOnce(ctx, job.Spec.Template.Spec.Containers[0])
		})
	}
	return all.Wait()
}

// createNumbers starts pods of a StatefulSet: all at once, or one after the other is ready.
func (k *kubernetes) createNumbers(ctx context.Context, set *appsv1.StatefulSet, from, to int) error {
	all, ctx := errgroup.WithContext(ctx)
	for i := from; i < to; i++ {
		create := func() error {
			_, err := k.create(ctx, fmt.Sprintf("%s-%d", set.Name, i), set.Spec.ServiceName, set.Spec.Template)
			return err
		}
		if set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement {
			all.Go(create)
		} else if err := create(); err != nil {
			return err
		}
	}
	return all.Wait()
}

// upgrade does what the controllers do with a changed chart: each replaces its pods, all at the same time.
func (k *kubernetes) upgrade(ctx context.Context, chart *rendered) error {
	k.mu.Lock()
	k.chart = chart
	k.mu.Unlock()
	all, ctx := errgroup.WithContext(ctx)
	all.Go(func() error { return k.runJobs(ctx, chart) })
	for _, set := range chart.statefulSets {
		all.Go(func() error { return k.replaceNumbers(ctx, set) })
	}
	for _, deployment := range chart.deployments {
		all.Go(func() error { return k.replaceAll(ctx, deployment) })
	}
	return all.Wait()
}

// replaceNumbers adds the pods that a StatefulSet lacks. Then it replaces the others from the highest number down, each when the one
// before is ready.
func (k *kubernetes) replaceNumbers(ctx context.Context, set *appsv1.StatefulSet) error {
	before := 0
	for k.podNamed(fmt.Sprintf("%s-%d", set.Name, before)) != nil {
		before++
	}
	if err := k.createNumbers(ctx, set, before, int(*set.Spec.Replicas)); err != nil {
		return err
	}
	for i := before - 1; i >= 0; i-- {
		if err := k.podNamed(fmt.Sprintf("%s-%d", set.Name, i)).delete(ctx); err != nil {
			return err
		}
		if err := k.createNumbers(ctx, set, i, i+1); err != nil {
			return err
		}
	}
	return nil
}

// replaceAll replaces the pods of a Deployment whose maxSurge is 1 and maxUnavailable 0. It does not wait for the end of one before it
// starts the next.
func (k *kubernetes) replaceAll(ctx context.Context, deployment *appsv1.Deployment) error {
	ending := new(errgroup.Group)
	for i := range *deployment.Spec.Replicas {
		if _, err := k.create(ctx, fmt.Sprintf("%s-2-%d", deployment.Name, i), "", deployment.Spec.Template); err != nil {
			return errors.Join(err, ending.Wait())
		}
		old := k.podNamed(fmt.Sprintf("%s-1-%d", deployment.Name, i))
		ending.Go(func() error { return old.delete(ctx) })
	}
	return ending.Wait()
}

// scale changes the number of a StatefulSet's pods whose policy is Parallel: the last ones end at the same time.
func (k *kubernetes) scale(ctx context.Context, name string, replicas int) error {
	set := k.current().statefulSets[name]
	before := int(*set.Spec.Replicas)
	*set.Spec.Replicas = int32(replicas)
	k.api.Scale(name, replicas)
	ending := new(errgroup.Group)
	for i := replicas; i < before; i++ {
		ending.Go(func() error { return k.podNamed(fmt.Sprintf("%s-%d", name, i)).delete(ctx) })
	}
	if err := ending.Wait(); err != nil {
		return err
	}
	return k.createNumbers(ctx, set, before, replicas)
}

// current returns the chart as it was installed or upgraded last.
func (k *kubernetes) current() *rendered {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.chart
}

func (k *kubernetes) podNamed(name string) *pod {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.pods[name]
}

// endpoints returns the addresses of a Service's pods to which clients are sent now.
func (k *kubernetes) endpoints(service string) (addresses []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	spec := k.chart.services[service].Spec
	selector := labels.SelectorFromSet(spec.Selector)
	for _, p := range slices.Collect(maps.Values(k.pods)) {
		if p.ready.Load() && !p.stopping.Load() && selector.Matches(labels.Set(p.template.Labels)) {
			addresses = append(addresses, net.JoinHostPort(p.address(), portOf(p.template.Spec.Containers[0], spec.Ports[0].TargetPort.StrVal)))
		}
	}
	return addresses
}

// dialer returns a function that connects to a Service. Like the rules on a Kubernetes machine, it learns of changes with a delay.
func (k *kubernetes) dialer(ctx context.Context, service string) func(context.Context, string, string) (net.Conn, error) {
	var mu sync.Mutex
	known := k.endpoints(service)
	go func() {
		for ctx.Err() == nil {
			time.Sleep(syncEvery)
			fresh := k.endpoints(service)
			mu.Lock()
			known = fresh
			mu.Unlock()
		}
	}()
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		mu.Lock()
		defer mu.Unlock()
		if len(known) == 0 {
			return nil, errors.New("the Service has no endpoints")
		}
		return new(net.Dialer).DialContext(ctx, network, known[rand.IntN(len(known))])
	}
}
