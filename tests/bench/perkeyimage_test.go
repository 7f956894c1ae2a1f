//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/testkit/tinyimage"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/images"
)

var perKeyImageBytes = flag.Int("per-key-image-bytes", 300e6, "random bytes of the image of which a deploy changes 1 MB")

// tenantImage has oneTenantMain in a layer, above one with a shell and tools.
type tenantImage struct {
	t      *testing.T
	layers [][]byte
}

func newTenantImage(t *testing.T) tenantImage {
	self, _ := os.Executable() // startPerKey checks it
	b := images.NewBuilder(t)
	b.Base()
	b.CopyTo(self, "/tenant")
	return tenantImage{t, b.Layers()}
}

// save returns the path of an archive of the image with further layers.
func (i tenantImage) save(more ...[]byte) string {
	config := v1.Config{
		Cmd: []string{"/tenant", ":80", "/data"}, Env: []string{roleVariable + "=" + roleOneTenant},
		ExposedPorts: map[string]struct{}{"80/tcp": {}}, Volumes: map[string]struct{}{"/data": {}},
	}
	return tinyimage.Save(i.t, tinyimage.New(i.t, config, slices.Concat(i.layers, more)...))
}

// start is startPerKey for keys that run the image. flags are those of the deploy.
func (i tenantImage) start(binary string, flags ...string) perKeyRun {
	r := startPerKey(i.t, &tenantsRun{}, binary, "--sandbox", "--allow-deploy")
	r.timeCommand(append([]string{"deploy", "tenant", "--image", i.save()}, flags...)...)
	r.timeCommand("programs", "default", "tenant")
	return r
}

// TestPerKeyImage measures an image beside a sandbox on the same node. Two clusters of one build differ by some percent, which would hide
// so small a difference. The second sandbox shows how much two equal keys differ.
func TestPerKeyImage(t *testing.T) {
	r := startPerKey(t, &tenantsRun{}, cluster.Binary(t), "--sandbox", "--allow-deploy")
	r.timeCommand("deploy", "tenant", "--image", newTenantImage(t).save())
	keys := r.keysOfOneNode(3)
	r.change(http.MethodPut, nodecall.KeyPath, keys[0])
	r.createDeployed(keys[1])
	r.change(http.MethodPut, nodecall.KeyPath, keys[2])
	r.awaitQuietStores()
	table := perKeyTable{sides: []*perKeySide{r.sideOf("--sandbox", keys[0]), r.sideOf("an image", keys[1]), r.sideOf("--sandbox again", keys[2])}}
	table.addHead("p50 in ms")
	table.compareSmall()
	table.print("Three keys of one node; one client. Ratios are to the first column")
}

// TestPerKeyImageBuilds measures wakes and sleeps of an image behind the last release and today's sidecars, in turns. The image has no
// HEALTHCHECK. Its second command is a script without a handler for the stop signal, which the sidecar has to find out of process 1.
func TestPerKeyImageBuilds(t *testing.T) {
	image := newTenantImage(t)
	side := func(name, binary string, flags ...string) *perKeySide {
		r := image.start(binary, flags...)
		r.change(http.MethodPut, nodecall.KeyPath, "acme")
		return r.sideOf(name, "acme")
	}
	table := perKeyTable{sides: []*perKeySide{
		side(*perKeyRelease, cluster.BinaryOf(t, *perKeyRelease)),
		side("--like-docker", cluster.Binary(t), "--like-docker"),
		side("--like-docker=false", cluster.Binary(t), "--like-docker=false"),
	}}
	table.addHead("p50 in ms")
	table.compareWakeAndSleep("a server")
	for _, side := range table.sides {
		side.run.timeCommand("deploy", "tenant", "--", "sh", "-c", "/tenant :80 /data; exit")
	}
	table.compareWakeAndSleep("a script with a server")
	table.print("An image behind the last release and today's sidecars; one client. Ratios and differences are to the first column")
}

func (p *perKeyTable) compareWakeAndSleep(what string) {
	for _, side := range p.sides {
		side.run.awaitQuietStores()
	}
	p.addDifferences(p.compare("wake of "+what, *perKeyTurns, 1, func(s *perKeySide) { s.sleep() }, func(s *perKeySide) error { s.wake(); return nil }))
	p.addDifferences(p.compare("sleep of "+what, *perKeyTurns, 1, func(s *perKeySide) { s.wake() }, func(s *perKeySide) error { s.sleep(); return nil }))
}

// keysOfOneNode returns keys that have the same primary.
func (r perKeyRun) keysOfOneNode(count int) (keys []string) {
	_, _, wanted, _ := r.view.Locate([]byte(tenantKey(0)))
	for i := 0; len(keys) < count; i++ {
		if _, _, primary, _ := r.view.Locate([]byte(tenantKey(i))); primary.Address == wanted.Address {
			keys = append(keys, tenantKey(i))
		}
	}
	return keys
}

// TestPerKeyImageDeploys deploys a large image, and then one that differs in a layer of 1 MB. It fails if that takes 5 MB for a copy.
func TestPerKeyImageDeploys(t *testing.T) {
	const changedBytes, copyMax = 1e6, 5e6
	image := newTenantImage(t)
	r := image.start(cluster.Binary(t))
	r.change(http.MethodPut, nodecall.KeyPath, "acme")
	large := randomLayer(t, 0, *perKeyImageBytes)
	var table figures
	table.add("", "ms", "read by a node, MB", "written by it, MB", "more on its disk, MB")
	for seed, name := range []string{fmt.Sprintf("%d MB more", *perKeyImageBytes/1e6), "1 MB of that changes"} {
		archive := image.save(large, randomLayer(t, byte(1+seed), changedBytes))
		r.awaitQuietStores()
		before := r.counters()
		took := r.timeCommand("deploy", "tenant", "--image", archive)
		r.send(http.MethodPost, "acme")
		var most nodeCounters
		for n, after := range r.counters() {
			most.read = max(most.read, after.read-before[n].read)
			most.written = max(most.written, after.written-before[n].written)
			most.stored = max(most.stored, after.stored-before[n].stored)
		}
		table.add(name, took, fmt.Sprintf("%.1f", most.read/1e6), fmt.Sprintf("%.1f", most.written/1e6), fmt.Sprintf("%.1f", most.stored/1e6))
		if seed > 0 && most.stored >= copyMax {
			t.Errorf("a layer of 1 MB has taken %.1f MB on a node", most.stored/1e6)
		}
	}
	table.print("Deploys of an image to two nodes, each with a replica and the unpacked layers. Reads and writes include the network")
}

func randomLayer(t *testing.T, seed byte, size int) []byte {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(content) // it cannot fail
	return tinyimage.Layer(t, tinyimage.File(fmt.Sprint("random-", size), string(content)))
}

// nodeCounters is what a node has read, written and stored so far, in bytes.
type nodeCounters struct{ read, written, stored float64 }

func (r perKeyRun) counters() (all []nodeCounters) {
	for _, node := range r.nodes {
		path := fmt.Sprintf("/proc/%d/io", node.PID())
		f := nodeCounters{read: numberIn(path, "rchar"), written: numberIn(path, "wchar")}
		_ = filepath.WalkDir(node.store, func(_ string, entry fs.DirEntry, err error) error { // files come and go
			if err != nil {
				return nil
			}
			if info, err := entry.Info(); err == nil {
				f.stored += float64(info.Size())
			}
			return nil
		})
		all = append(all, f)
	}
	return all
}

// numberIn returns the value after a name in a file of /proc, or 0.
func numberIn(path, name string) float64 {
	text, _ := os.ReadFile(path)
	match := regexp.MustCompile(`(?m)^` + name + `: +(\d+)`).FindSubmatch(text)
	if match == nil {
		return 0
	}
	number, _ := strconv.ParseFloat(string(match[1]), 64)
	return number
}
