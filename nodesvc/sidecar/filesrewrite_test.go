//go:build linux

package sidecar

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/nodesvc/internal/state/keyfiles"
)

// beginRewrite leaves a file half written, and checks that a safe request does not replicate it.
func (f withFiles) beginRewrite() *os.File {
	f.do("acme", func() { f.write("acme/list", "whole") })
	f.do("acme", func() {}) // the service answers later requests in the same way
	file, err := os.Create(filepath.Join(f.root, "acme/list"))
	if err == nil {
		_, err = file.WriteString("ha")
	}
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = file.Close() })
	f.want(f.sendAs(http.MethodGet, "acme", "/", nil), http.StatusOK, "")
	f.wantStored("acme", map[string]string{"list": "whole"})
	return file
}

func (f withFiles) keeper() *keyfiles.Keeper { return f.sidecar.mode.(*sqliteMode).files.directories }

func TestFilesWholeVersionReturns(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	file := f.beginRewrite()
	f.do("acme", func() {})
	f.wantStored("acme", map[string]string{"list": "ha"})
	_ = file.Close()
	f.keeper().Expire(time.Now())
	var deleted []api.KeptFile
	if err := json.Unmarshal([]byte(f.operate("GET", nodecall.KeyDeletedPath, "acme", "").body), &deleted); err != nil || len(deleted) != 1 {
		t.Fatal(deleted, err)
	}
	f.want(f.operate("POST", nodecall.KeyDeletedPath, "acme", `["`+deleted[0].Name+`"]`), http.StatusOK, "")
	f.wantStored("acme", map[string]string{"list": "whole"})
	f.awaitFile("acme/list", "whole")
}

// TestFilesWholeVersionExpires, and the service's next write still counts.
func TestFilesWholeVersionExpires(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	f.beginRewrite()
	f.do("acme", func() {})
	f.wantDeleted("acme", "list")
	f.keeper().Expire(time.Now().Add(2 * time.Hour))
	f.wantDeleted("acme", "")
	f.do("acme", func() { f.write("acme/next", "1") })
	f.wantStored("acme", map[string]string{"list": "ha", "next": "1"})
}

func TestFilesStopFinishesNoRewrite(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	file := f.beginRewrite()
	f.keeper().BeforeSignal(t.Context())
	_ = file.Close()
	f.keeper().AfterEnd()
	f.awaitFile("acme/list", "whole")
	f.wantStored("acme", map[string]string{"list": "whole"})
	if half := f.setAside(); half != "ha" {
		t.Errorf("%q is set aside", half)
	}
}
