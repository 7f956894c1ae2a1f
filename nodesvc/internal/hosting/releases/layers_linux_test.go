package releases

import (
	"archive/tar"
	"bytes"
	"context"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// layerNode is what a node's processes share: the pieces of the cluster, and a disk.
type layerNode struct {
	t       *testing.T
	dir     string
	pieces  map[string][]byte
	reads   int
	damaged []string
}

func newLayerNode(t *testing.T) *layerNode {
	return &layerNode{t: t, dir: t.TempDir(), pieces: make(map[string][]byte)}
}

func (n *layerNode) start() *files {
	return &files{
		dir: n.dir, open: n.t.Context(), running: new(sync.WaitGroup), placed: make(map[string]*placing),
		read:    func(_ context.Context, digest string) ([]byte, error) { n.reads++; return n.pieces[digest], nil },
		damaged: func(path, _ string) { n.damaged = append(n.damaged, filepath.Base(path)) },
		reserve: func(uint64) uint64 { return 0 },
	}
}

// release returns an image with an empty file in each layer.
func (n *layerNode) release(names ...string) api.Release {
	release := api.Release{Image: new(api.Image)}
	encoder, _ := zstd.NewWriter(nil)
	for _, name := range names {
		var archive bytes.Buffer
		if err := tar.NewWriter(&archive).WriteHeader(&tar.Header{Name: name}); err != nil {
			n.t.Fatal(err)
		}
		compressed := encoder.EncodeAll(archive.Bytes(), nil)
		n.pieces[name] = append(slices.Clone(compressed), make([]byte, releasecall.PageSize-len(compressed))...)
		release.Pieces = append(release.Pieces, name)
		release.Image.Layers = append(release.Image.Layers, api.Layer{Digest: releasecall.Digest(archive.Bytes()), Size: int64(len(compressed))})
	}
	return release
}

// expect gets a release, and expects the files of its layers, and how many pieces were read for that.
func (n *layerNode) expect(f *files, release api.Release, want string, wantReads int) []*placing {
	n.t.Helper()
	n.reads = 0
	layers, err := f.getLayers(n.t.Context(), release)
	f.running.Wait()
	var names []string
	for _, p := range layers {
		entries, _ := os.ReadDir(p.dir)
		for _, entry := range entries {
			names = append(names, entry.Name())
		}
	}
	if got := strings.Join(names, " "); err != nil || got != want || n.reads != wantReads {
		n.t.Fatalf("got %q after %d reads, want %q after %d: %v", got, n.reads, want, wantReads, err)
	}
	return layers
}

func TestLayersAreUnpackedOnce(t *testing.T) {
	n := newLayerNode(t)
	f, first, second := n.start(), n.release("base", "old"), n.release("base", ".wh.gone", "new", "base")
	n.expect(f, first, "base old", 2)
	n.expect(f, second, "gone new base", 2)
	f = n.start()
	n.expect(f, second, "gone new base", 0)

	list := api.ProgramList{Revision: 1, Programs: []api.Program{{Releases: []api.Release{second}}}}
	if err := f.sweep(func() api.ProgramList { return list }); err != nil {
		t.Fatal(err)
	}
	n.expect(n.start(), first, "base old", 1)
	if len(n.damaged) > 0 {
		t.Errorf("the operator is told of %v", n.damaged)
	}
}

func TestDamagedLayersAreUnpackedAgain(t *testing.T) {
	n := newLayerNode(t)
	f, release := n.start(), n.release("base", "app")
	layers := n.expect(f, release, "base app", 2)
	if err := os.WriteFile(layers[1].dir+"/app", []byte("changed"), 0); err != nil {
		t.Fatal(err)
	}
	if run := (Run{host: &Host{}, layers: layers[:1]}); run.WasDamaged() {
		t.Error("a sound layer counts as damaged")
	}
	f.verify(layers[1], time.Now())
	n.expect(f, release, "base app", 1)

	if err := os.Remove(layers[0].dir + "/base"); err != nil {
		t.Fatal(err)
	}
	n.expect(n.start(), release, "base app", 1)
	if !slices.Equal(n.damaged, []string{"app", "base"}) {
		t.Errorf("the operator is told of %v", n.damaged)
	}
}

func TestFailedStartsShareOneReadingOfLargeLayer(t *testing.T) {
	n := newLayerNode(t)
	layers := n.expect(n.start(), n.release("app"), "app", 1)
	layer, run := layers[0], Run{host: &Host{}, layers: layers}
	f := func(wantsReading bool) {
		t.Helper()
		before := layer.verifiedAt
		if run.WasDamaged() || layer.verifiedAt.After(before) != wantsReading {
			t.Errorf("the layer was read at %v and at %v; damaged: %q", before, layer.verifiedAt, layer.damaged)
		}
	}
	f(true)
	f(true)
	layer.manifest.cost = quickMax + 1
	f(true)
	f(false)
	layer.suspectedAt = layer.suspectedAt.Add(-suspicionTime)
	f(true)
	f(false)
}

// TestBadLayersLeaveNothing: a node does not rely on the command's checks.
func TestBadLayersLeaveNothing(t *testing.T) {
	n := newLayerNode(t)
	f := func(release api.Release, want string) {
		t.Helper()
		process := n.start()
		_, err := process.getLayers(t.Context(), release)
		process.running.Wait()
		if left, _ := os.ReadDir(n.dir); err == nil || !strings.Contains(err.Error(), want) || len(left) > 0 {
			t.Errorf("got %v, want %q; %v is left", err, want, left)
		}
	}
	f(n.release("../../outside"), "leads outside")
	other := n.release("app")
	other.Image.Layers[0].Digest = releasecall.Digest(nil)
	f(other, "has the digest")
	large := n.release("app")
	large.Image.Layers[0].Room = math.MaxInt64
	f(large, "beyond its reserve")
}
