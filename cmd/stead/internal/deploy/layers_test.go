package deploy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/image"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/internal/testkit/tinyimage"
)

// TestLargeImageIsRefusedEarly: the cluster has the first layer, with a size that the test chooses.
func TestLargeImageIsRefusedEarly(t *testing.T) {
	base, own := tinyimage.Layer(t, tinyimage.File("base", "")), tinyimage.Layer(t, tinyimage.File("own", ""))
	f := func(knownSize int64, wantsRefusal, wantsRead bool, layers ...[]byte) {
		t.Helper()
		dir := tinyimage.Layout(t, tinyimage.Index(t, tinyimage.NewFor(t, "arm64", v1.Config{}, layers...)))
		source, err := image.Open(t.Context(), dir, "arm64", nil, func(int64) {})
		if err != nil {
			t.Fatal(err)
		}
		defer source.Close()
		first := api.Layer{Digest: source.Image.Layers[0].Digest, Size: knownSize}
		hasRead := false
		packed, err := PackLayers(t.Context(), source, map[string]StoredLayer{first.Digest: {Layer: first}}, secrets.NewFinder(), func(int64, int64) { hasRead = true })
		if err == nil {
			packed.Close()
		}
		if errors.Is(err, errTooLarge) != wantsRefusal || hasRead != wantsRead {
			t.Errorf("%d: got %v; has read: %v", knownSize, err, hasRead)
		}
	}
	f(api.ImageSizeMax/2, false, true, base, own)
	f(api.ImageSizeMax, true, true, base, own)
	f(api.ImageSizeMax/2+1, true, false, base, own, base)
}

// TestLargeDownloadIsRefused: only the manifest of this layout is there, and its configuration.
func TestLargeDownloadIsRefused(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) {
		if err := errors.Join(os.MkdirAll(dir+"/blobs/sha256", 0o700), os.WriteFile(dir+"/"+name, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	store := func(kind, content string) string {
		digest := releasecall.Digest([]byte(content))
		write("blobs/sha256/"+digest, content)
		return fmt.Sprintf(`{"mediaType": "application/vnd.oci.image.%s.v1+json", "digest": "sha256:%s", "size": %d}`, kind, digest, len(content))
	}
	missing := "sha256:" + releasecall.Digest(nil)
	config := store("config", fmt.Sprintf(`{"os": "linux", "architecture": "arm64", "rootfs": {"diff_ids": [%q]}}`, missing))
	for kind, want := range map[string]error{"tar+gzip": errTooLarge, "tar": fs.ErrNotExist} {
		layer := fmt.Sprintf(`{"mediaType": "application/vnd.oci.image.layer.v1.%s", "digest": %q, "size": %d}`, kind, missing, int64(downloadMax+1))
		write("index.json", `{"manifests": [`+store("manifest", `{"config": `+config+`, "layers": [`+layer+`]}`)+`]}`)
		source, err := image.Open(t.Context(), dir, "arm64", nil, func(int64) {})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := PackLayers(t.Context(), source, nil, secrets.NewFinder(), func(int64, int64) {}); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", kind, err, want)
		}
		source.Close()
	}
}
