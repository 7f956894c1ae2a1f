//go:build e2e

package e2e

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

// TestStartWithFullDisk: members, nodes and sidecars whose disk is full say so, and start when there is space. A proxy serves anyway.
func TestStartWithFullDisk(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Nodes: 1, ControlArgs: planAtOnce})
	ofSidecars := cluster.Start(t, cluster.Options{Members: 1})
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }))
	defer service.Close()
	disk := filepath.Join(t.TempDir(), "disk")
	cluster.SmallDisk(t, disk, "64m")
	cluster.FillDisk(t, disk)

	proxy := c.AddProxy("--data-dir", filepath.Join(disk, "proxy"))
	c.AwaitProxy(0)

	health := map[string]string{}
	run := func(kind string, args ...string) *cluster.Process {
		health[kind] = cluster.FreeAddress(t)
		return cluster.Run(t, kind, cluster.Binary(t), append([]string{kind, "--data-dir", filepath.Join(disk, kind),
			"--listen", cluster.FreeAddress(t), "--health-listen", health[kind]}, args...)...)
	}
	started := []*cluster.Process{
		proxy,
		run("control", "--name", "alone", "--raft-listen", "127.0.0.1:0", "--state", "none"),
		run("node", "--id", "full", "--control", c.APIs[0]),
		run("sidecar", "--id", "web", "--control", ofSidecars.APIs[0], "--upstream", service.Listener.Addr().String()),
	}
	for kind, address := range health {
		c.Await(kind+" to say why it is not ready", func(ctx context.Context) bool {
			got, err := try(ctx, http.MethodGet, "http://"+address+"/readyz", nil)
			return err == nil && got.status == http.StatusServiceUnavailable && strings.Contains(string(got.body), "waits for disk space")
		})
	}
	cluster.FreeDisk(t, disk)
	for kind, address := range health {
		c.Await(kind+" to start", func(ctx context.Context) bool {
			got, err := try(ctx, http.MethodGet, "http://"+address+"/readyz", nil)
			return err == nil && got.status == http.StatusOK
		})
	}
	for _, process := range started {
		process.Stop() // before the disk is unmounted
		if process != proxy && !strings.Contains(process.Output(), "the disk is full: the process starts when there is space") {
			t.Errorf("%s has not logged what it waited for:\n%s", process.Name, process.Output())
		}
	}
}
