//go:build linux

package compat

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestSandboxAfterRelease moves the keys of a release without sandboxes into sandboxes, while s2 still runs that release.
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
	restart := func(node *cluster.Process, binary string, flags ...string) {
		boot := get(t, s.control.address, "/v1/nodes/"+node.Name)["boot"]
		node.Stop()
		node.Upgrade(binary)
		node.Start(slices.Insert(node.Args(), 1, flags...)...)
		wait.For(t, node.Name+" to register", func() bool { return get(t, s.control.address, "/v1/nodes/"+node.Name)["boot"] != boot })
		awaitReplicas(t, s.control.address)
	}
	refuses := func(text string, args ...string) {
		t.Helper()
		output, err := exec.Command(cluster.Binary(t), append(args, "--control", s.control.address)...).CombinedOutput()
		if err == nil || !strings.Contains(string(output), text) {
			t.Errorf("stead %v: %v\n%s", args, err, output)
		}
	}
	awaitReplicas(t, s.control.address)
	refuses("level 12", "cluster", "set", "kind=per-key+sandbox")
	refuses("level 12", "keys", "limit", "--default", "--memory", "1GiB")
	restart(second, cluster.BinaryOf(t, level11Release))
	s.stead("cluster", "set", "level=12")
	refuses("takes no releases", "deploy", "notes", "--control", s.control.address, "--", "true")
	refuses("node s2 cannot limit", "keys", "limit", "--default", "--memory", "1GiB")
	s.stead("cluster", "set", "kind=per-key+sandbox")

	python, service := s.service[1], s.service[3]
	sandbox := []string{"--sandbox", "--shared", service, "--shared", filepath.Dir(filepath.Dir(python))}
	restart(first, cluster.Binary(t), sandbox...)
	s.compare("beside the release")
	second.Stop()
	s.addLines("in a sandbox")
	second.Start()
	wait.For(t, "the release to refuse a key that has run in a sandbox", func() bool {
		for key := range s.want.Lines {
			if got := send(t, "GET", "http://"+s.proxy.address+"/"+key+"/lines", nil); got.status == http.StatusOK {
				same(t, "key "+key, s.want.Lines[key], string(got.body))
			} else if strings.Contains(second.Output(), "one of another version") {
				return true
			}
		}
		return false
	})
	restart(second, cluster.Binary(t), sandbox...)
	s.compare("with both in sandboxes")
	s.stead("keys", "limit", "--default", "--memory", "1GiB")
	s.checkNothingAside()
}
