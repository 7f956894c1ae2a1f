//go:build linux

package keydir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// Work that meets damage in the store leaves the key's file alone, and does not blame it.
func TestBrokenStoreWinsNothing(t *testing.T) {
	for name, use := range map[string]func(*pair) error{
		"cut": func(p *pair) error {
			p.write("file", p.read("file")+"more")
			return p.tryCut()
		},
		"audit": (*pair).audit,
		"wake": func(p *pair) error {
			p.Sleep()
			_, err := p.here.Place(1, key)
			return err
		},
		"removal": func(p *pair) error {
			p.Sleep()
			return p.here.Remove(1, key, place.Leftovers{})
		},
	} {
		for how, damage := range map[string]func(string) error{"deleted": os.Remove, "cut short": func(path string) error { return os.Truncate(path, 100) }} {
			t.Run(name+"/"+how, func(t *testing.T) {
				dir, content := t.TempDir(), noise(1<<20)
				p := newPairOn(t, dir)
				p.store.WriteBlobs(func(api.Slot, ownership.Seq) (string, int) { return "", 0 })
				p.write("file", content)
				p.awaitAge("file")
				p.cut()
				clear(p.baseline.hashes) // as after a wake
				blobs, err := filepath.Glob(dir + "/blobs/*")
				for _, path := range blobs {
					check(t, err, damage(path))
				}
				if err := use(p); !errors.Is(err, localdirs.ErrStoreFailed) || errors.As(err, new(*localdirs.Refusal)) {
					t.Errorf("the error is %v", err)
				}
				if len(p.warnings) > 0 || !strings.HasPrefix(p.read("file"), content) {
					t.Errorf("the file has lost: %+v", p.warnings)
				}
			})
		}
	}
}
