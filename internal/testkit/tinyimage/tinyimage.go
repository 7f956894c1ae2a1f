// Package tinyimage makes small container images for tests, also faulty ones. go-containerregistry writes their archives and pushes them,
// so the formats are not Stead's own reading of the specification.
package tinyimage

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	legacy "github.com/google/go-containerregistry/pkg/legacy/tarball"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/stead-io/stead/tests/cluster"
)

// Entry is a member of a layer.
type Entry struct {
	tar.Header
	Content []byte
}

// File returns a regular file that anybody may run.
func File(name, content string) Entry {
	return Entry{tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}, []byte(content)}
}

// Symlink returns a symbolic link.
func Symlink(name, target string) Entry {
	return Entry{Name: name, Typeflag: tar.TypeSymlink, Linkname: target}
}

// Layer returns a tar archive. It ends after the header of an entry that lacks its content.
func Layer(t testing.TB, entries ...Entry) []byte {
	t.Helper()
	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)
	for _, entry := range entries {
		check(t, writer.WriteHeader(&entry.Header))
		if int64(len(entry.Content)) < entry.Size {
			return archive.Bytes()
		}
		_, err := writer.Write(entry.Content)
		check(t, err)
	}
	check(t, writer.Close())
	return archive.Bytes()
}

// NotesLayer returns a layer with the program in testdata/notes, and NotesConfig runs it.
func NotesLayer(t testing.TB) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notes")
	build := exec.Command("go", "build", "-o", path, "./internal/testkit/tinyimage/testdata/notes")
	build.Dir, build.Env = cluster.Root(t), append(os.Environ(), "CGO_ENABLED=0")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	program, err := os.ReadFile(path)
	check(t, err)
	return Layer(t, File("bin/notes", string(program)))
}

// NotesConfig returns the configuration for NotesLayer.
func NotesConfig() v1.Config {
	return v1.Config{
		Entrypoint: []string{"notes"}, Env: []string{"PATH=/bin", "PLAN=of-the-image"},
		ExposedPorts: map[string]struct{}{"80/tcp": {}}, Volumes: map[string]struct{}{"/data": {}},
	}
}

// New returns an image for this machine.
func New(t testing.TB, config v1.Config, layers ...[]byte) v1.Image {
	t.Helper()
	return NewFor(t, runtime.GOARCH, config, layers...)
}

// NewFor returns an image for an architecture. It compresses the layers with gzip, unless they are compressed.
func NewFor(t testing.TB, architecture string, config v1.Config, layers ...[]byte) v1.Image {
	t.Helper()
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: architecture, Config: config, RootFS: v1.RootFS{Type: "layers"}})
	check(t, err)
	for _, content := range layers {
		layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil })
		check(t, err)
		image, err = mutate.AppendLayers(image, layer)
		check(t, err)
	}
	return image
}

// Index returns an index of images with their platforms.
func Index(t testing.TB, images ...v1.Image) v1.ImageIndex {
	t.Helper()
	var index v1.ImageIndex = empty.Index
	for _, image := range images {
		config, err := image.ConfigFile()
		check(t, err)
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Platform: config.Platform()})
	}
	return index
}

// Save returns the path of an archive as Docker before version 25 saves it.
func Save(t testing.TB, image v1.Image) string {
	t.Helper()
	var archive bytes.Buffer
	check(t, legacy.Write(name.MustParseReference("localhost/notes:1"), image, &archive))
	return write(t, archive.Bytes())
}

// Layout returns a directory with the OCI layout.
func Layout(t testing.TB, index v1.ImageIndex) string {
	t.Helper()
	dir := t.TempDir()
	_, err := layout.Write(dir, index)
	check(t, err)
	return dir
}

// Archive returns the path of a directory's tar archive.
func Archive(t testing.TB, dir string) string {
	t.Helper()
	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)
	check(t, writer.AddFS(os.DirFS(dir)))
	check(t, writer.Close())
	return write(t, archive.Bytes())
}

func write(t testing.TB, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notes.tar")
	check(t, os.WriteFile(path, content, 0o644))
	return path
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
