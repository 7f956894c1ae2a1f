//go:build e2e && linux

package kubernetes

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

// TestCommandsHaveADirectory: the root of a member's pod is read-only, and its own volume must not fill up.
func TestCommandsHaveADirectory(t *testing.T) {
	needHelm(t)
	for _, values := range []string{"tls.enabled=true", "tls.enabled=false"} {
		container := mustRender(t, values).templates()["stead-control"].Spec.Containers[0]
		isMounted := slices.ContainsFunc(container.VolumeMounts, func(mount corev1.VolumeMount) bool {
			return mount.Name == "tmp" && mount.MountPath == "/tmp" && !mount.ReadOnly
		})
		hasCache := slices.Contains(container.Env, corev1.EnvVar{Name: "XDG_CACHE_HOME", Value: "/tmp/.cache"})
		if !isMounted || !hasCache || container.WorkingDir != "/tmp" {
			t.Errorf("%s: got %+v", values, container)
		}
	}
}

// TestCommandsWithFiles runs commands in a member's pod that write files of their own, or temporary ones.
func TestCommandsWithFiles(t *testing.T) {
	needHelm(t)
	cluster.Binary(t)
	if !hosts.IsolateTest(t) {
		return
	}
	k := newKubernetes(t, mustRender(t, "control.replicas=1,nodes.replicas=1,proxies.replicas=1,cluster.replicas=1,cluster.slots=256",
		"cluster.keys[0]=path:/notes/{key}", "service.image=example.com/notes:1,service.perKey=true,nodes.args={--allow-deploy,--confine}",
		"service.command[0]=sh", "service.command[1]=-c", "service.command[2]=exec python3 -m http.server {port} -b 127.0.0.1 -d {data}"))
	k.app = t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), sceneTimeout)
	defer cancel()
	if err := k.install(ctx); err != nil {
		t.Fatal(err)
	}
	tmp, err := k.podNamed("stead-control-0").volume(ctx, "tmp")
	if err == nil {
		err = os.CopyFS(tmp+"/dist", os.DirFS("../../examples/notes-python"))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{
		"nodes wait --timeout 1m",
		"deploy notes --dir /tmp/dist -- python3 app.py {port} {data}",
		"keys create ann --program notes",
		"export --directories /tmp/out/{key}/",
		"import --directories /tmp/out/{key}/ --replace",
		"backup --out /tmp/monday",
	} {
		if output, err := k.exec(ctx, strings.Fields(command)...); err != nil {
			t.Fatalf("stead %s: %v: %s", command, err, output)
		}
	}
}
