//go:build e2e && linux

package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/stead-io/stead/internal/testkit/kubeapi"
	"github.com/stead-io/stead/tests/wait"
)

// pod is a pod on its own host, with one container at a time.
type pod struct {
	cluster  *kubernetes
	name     string
	host     string
	template corev1.PodTemplateSpec
	service  string // that has published its address; kubernetes.mu guards it

	running  container
	process  *exec.Cmd
	log      tail
	ready    atomic.Bool
	stopping atomic.Bool
	ended    chan struct{} // closed when the main container has ended
}

// start runs the init containers, starts the main one and its probes, and returns.
func (p *pod) start(ctx context.Context) error {
	for _, init := range p.template.Spec.InitContainers {
		if err := p.runOnce(ctx, init); err != nil {
			return err
		}
	}
	main := p.template.Spec.Containers[0]
	if err := p.launch(ctx, main); err != nil {
		return err
	}
	p.ended = make(chan struct{})
	go func() {
		_ = p.process.Wait() // its state says how it ended
		close(p.ended)
	}()
	go p.probe(main)
	return nil
}

// runOnce runs a container to its end.
func (p *pod) runOnce(ctx context.Context, spec corev1.Container) error {
	if err := p.launch(ctx, spec); err != nil {
		return err
	}
	if err := p.process.Wait(); err != nil {
		return fmt.Errorf("%s, container %s: %w\n%s", p.name, spec.Name, err, &p.log)
	}
	return nil
}

func (p *pod) launch(ctx context.Context, spec corev1.Container) (err error) {
	if p.running, err = p.containerOf(ctx, spec); err == nil {
		p.process, err = p.running.start(p.host, &p.log)
	}
	if err != nil {
		return fmt.Errorf("cannot start %s, container %s: %w", p.name, spec.Name, err)
	}
	return nil
}

// containerOf returns what a runtime is told about a container.
func (p *pod) containerOf(ctx context.Context, spec corev1.Container) (c container, err error) {
	general := p.template.Spec.SecurityContext
	c = container{
		Program: p.cluster.program, Userland: !strings.Contains(spec.Image, "/stead:"),
		ReadOnly: *spec.SecurityContext.ReadOnlyRootFilesystem, User: int(*general.RunAsUser), Group: int(*general.FSGroup),
		Files: map[string]string{
			"/etc/resolv.conf":   fmt.Sprintf("nameserver %s\nsearch %[2]s.svc.%[3]s svc.%[3]s %[3]s\noptions ndots:5\n", p.cluster.address, kubeapi.Namespace, domain),
			"/etc/nsswitch.conf": "hosts: files dns\n",
			"/etc/hosts":         "127.0.0.1 localhost\n" + p.address() + " " + p.name + "\n",
		},
	}
	if c.Root, err = os.MkdirTemp(p.cluster.dir, "root-"); err != nil {
		return c, err
	}
	variables := map[string]string{"KUBERNETES_SERVICE_HOST": p.cluster.address, "KUBERNETES_SERVICE_PORT": apiPort, "PATH": "/usr/local/bin:/usr/bin:/bin"}
	c.Env = []string{"HOSTNAME=" + p.name, "GODEBUG=netdns=go"} // the image's build has only Go's resolver
	for _, variable := range spec.Env {
		value := expand(variable.Value, variables)
		if variable.ValueFrom != nil {
			if value, err = p.field(variable.ValueFrom.FieldRef.FieldPath); err != nil {
				return c, err
			}
		}
		variables[variable.Name] = value
	}
	for name, value := range variables {
		c.Env = append(c.Env, name+"="+value)
	}
	for _, arg := range append(spec.Command, spec.Args...) {
		c.Command = append(c.Command, expand(arg, variables))
	}
	if p.template.Spec.AutomountServiceAccountToken == nil || *p.template.Spec.AutomountServiceAccountToken {
		source, err := p.writeFiles(p.cluster.api.AccountFiles(p.template.Spec.ServiceAccountName))
		if err != nil {
			return c, err
		}
		c.Mounts = append(c.Mounts, mount{source, "/var/run/secrets/kubernetes.io/serviceaccount", true})
	}
	if c.Userland {
		c.Mounts = append(c.Mounts, mount{p.cluster.app, "/app", true})
	}
	for _, wanted := range spec.VolumeMounts {
		source, err := p.volume(ctx, wanted.Name)
		if err == nil && wanted.SubPath != "" {
			source = filepath.Join(source, wanted.SubPath)
			err = makeShared(source)
		}
		if err != nil {
			return c, err
		}
		c.Mounts = append(c.Mounts, mount{source, wanted.MountPath, wanted.ReadOnly})
	}
	return c, nil
}

var reference = regexp.MustCompile(`\$\$|\$\([A-Za-z0-9_]+\)`)

// expand replaces $(NAME) by the variable's value. Unknown variables stay as they are.
func expand(text string, variables map[string]string) string {
	return reference.ReplaceAllStringFunc(text, func(found string) string {
		if found == "$$" {
			return "$"
		}
		if value, known := variables[found[2:len(found)-1]]; known {
			return value
		}
		return found
	})
}

// field returns a field of the pod, as the downward API does.
func (p *pod) field(path string) (string, error) {
	switch path {
	case "metadata.name":
		return p.name, nil
	case "status.podIP":
		return p.address(), nil
	case "metadata.labels['topology.kubernetes.io/zone']":
		return "zone-" + p.name[len(p.name)-1:], nil
	}
	return "", fmt.Errorf("the test does not know the field %s", path)
}

func (p *pod) address() string { return p.cluster.segment.Address(p.host) }

// probe asks the container again and again whether it is ready, until it ends.
func (p *pod) probe(spec corev1.Container) {
	probe := spec.ReadinessProbe
	if probe == nil {
		p.ready.Store(true)
		return
	}
	client := http.Client{Timeout: time.Duration(probe.TimeoutSeconds) * time.Second}
	defer client.CloseIdleConnections()
	url := "http://" + p.address() + ":" + portOf(spec, probe.HTTPGet.Port.StrVal) + probe.HTTPGet.Path
	ticker := time.NewTicker(time.Duration(probe.PeriodSeconds) * time.Second)
	defer ticker.Stop()
	for failures := 0; ; {
		response, err := client.Get(url)
		if err == nil {
			_ = response.Body.Close()
		}
		if err == nil && response.StatusCode == http.StatusOK {
			failures = 0
			p.ready.Store(true)
		} else if failures++; failures >= max(1, int(probe.FailureThreshold)) {
			p.ready.Store(false)
		}
		select {
		case <-p.ended:
			p.ready.Store(false)
			return
		case <-ticker.C:
		}
	}
}

func portOf(spec corev1.Container, name string) string {
	for _, port := range spec.Ports {
		if port.Name == name {
			return fmt.Sprint(port.ContainerPort)
		}
	}
	return name
}

// awaitReady waits until the pod is ready. A container that ends is not restarted: none has a reason to.
func (p *pod) awaitReady(ctx context.Context) error {
	var ended error
	err := wait.Poll(ctx, func() error {
		if p.ready.Load() {
			return nil
		}
		select {
		case <-p.ended:
			ended = fmt.Errorf("%s has ended: %v\n%s", p.name, p.process.ProcessState, &p.log)
			return nil
		default:
			return fmt.Errorf("%s is not ready", p.name)
		}
	})
	if err != nil {
		return fmt.Errorf("%w: %w\n%s", err, ctx.Err(), &p.log)
	}
	return ended
}

// delete ends the pod as Kubernetes does: the hook, SIGTERM, and SIGKILL after the grace period, which is an error here.
func (p *pod) delete(ctx context.Context) error {
	p.stopping.Store(true)
	grace := time.Duration(*p.template.Spec.TerminationGracePeriodSeconds) * time.Second
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	if lifecycle := p.template.Spec.Containers[0].Lifecycle; lifecycle != nil {
		output, err := p.running.exec(ctx, p.process.Process, lifecycle.PreStop.Exec.Command...)
		if err != nil && !p.hasEnded() {
			return fmt.Errorf("the hook of %s: %w: %s\n%s", p.name, err, output, &p.log)
		}
	}
	_ = p.process.Process.Signal(syscall.SIGTERM) // it may have ended during the hook
	select {
	case <-p.ended:
		return nil
	case <-ctx.Done():
		_ = p.process.Process.Kill()
		return errors.Join(fmt.Errorf("%s did not end within %v:\n%s", p.name, grace, &p.log), ctx.Err())
	}
}

func (p *pod) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	case <-time.After(time.Second):
		return false
	}
}
