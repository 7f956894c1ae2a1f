//go:build linux

package compat

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestSandboxAfterRelease moves the keys of a release without sandboxes into sandboxes, one node after the other.
func TestSandboxAfterRelease(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("bwrap"); err != nil {
		t.Skip("bubblewrap is not installed")
	}
	t.Parallel()
	s := unpackSidecars(t, "testdata/"+level11Release+"/sidecars/per-key-stopped")
	s.control = startControl(t, filepath.Join(s.dir, "c1"))
	first, second := s.start("s1"), s.start("s2")
	s.proxy = startProxy(t, t.TempDir(), s.control.address)
	restart := func(node *cluster.Process, flags ...string) {
		boot := get(t, s.control.address, "/v1/nodes/"+node.Name)["boot"]
		node.Stop()
		node.Start(slices.Insert(node.Args(), 1, flags...)...)
		wait.For(t, node.Name+" to register", func() bool { return get(t, s.control.address, "/v1/nodes/"+node.Name)["boot"] != boot })
		awaitReplicas(t, s.control.address)
	}
	awaitReplicas(t, s.control.address)
	s.stead("cluster", "set", "kind=per-key+sandbox")

	python, service := s.service[1], s.service[3]
	sandbox := []string{"--sandbox", "--shared", service, "--shared", filepath.Dir(filepath.Dir(python))}
	restart(first, sandbox...)
	s.compare("with one in sandboxes")
	restart(second, sandbox...)
	s.addLines("in a sandbox")
	s.compare("with both in sandboxes")
	s.stead("keys", "limit", "--default", "--memory", "1GiB")
	s.checkNothingAside()
}
