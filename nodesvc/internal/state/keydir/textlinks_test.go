//go:build linux

package keydir

import (
	"errors"
	"os"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// TestLinksAsText: from an image's first cut until an import, each node has the links as the program has made them.
func TestLinksAsText(t *testing.T) {
	p := newPair(t)
	p.here.Local.Config.Alias, p.there.Local.Config.Alias = "/data", "/data"
	links := map[string]string{"absolute": "/usr/themes", "relative": "../../lib/./x", "volume": "/data/page"}
	for name, target := range links {
		check(t, os.Symlink(target, p.at(name)))
	}
	_, err := p.Cut(Cut{Replicate: p.replicate, LinksAreText: true})
	links["later"] = "/etc"
	check(t, err, os.Symlink("/etc", p.at("later")))
	p.cut()
	if check(t, p.audit()); len(p.warnings) > 0 || !p.IsSandboxed() {
		t.Fatal(p.warnings, p.IsSandboxed())
	}
	dir := p.elsewhere()
	for name, want := range links {
		if got, _ := os.Readlink(dir + "/" + name); got != want || p.baseline.index.Entries[name].Target != want {
			t.Errorf("%s leads to %s, and is stored as %q", name, got, p.baseline.index.Entries[name].Target)
		}
	}
	check(t, os.Symlink("/bin", p.at("imported")))
	if _, err := p.Cut(Cut{Replicate: p.replicate, Origin: dirstore.Origin{1}}); !errors.As(err, new(*localdirs.Refusal)) {
		t.Errorf("an import without an image: %v", err)
	}
}
