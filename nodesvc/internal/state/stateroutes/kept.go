package stateroutes

import (
	"errors"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeapi"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
)

// FileOwner is a keeper that sets files of keys aside.
type FileOwner interface {
	Owner(slot api.Slot, key []byte) filewarnings.Owner
}

// Kept serves the paths for the files that this node has set aside.
type Kept struct {
	Responder Responder
	Warnings  *filewarnings.List
	Keepers   []FileOwner
}

// AddRoutes adds these paths. The node need not serve the key.
//
//	GET /.stead/kept?key=K          the files that were set aside from a key
//	GET /.stead/kept/file?name=N    one of them
func (s Kept) AddRoutes(mux *http.ServeMux) {
	mux.Handle("GET "+nodecall.KeptPath, s.Responder.ForKey(s.listKept))
	mux.Handle("GET "+nodecall.KeptFilePath, nodeapi.OperatorHandler(s.serveKept))
}

// RefuseDeleted serves nodecall.KeyDeletedPath on a sidecar that keeps no deleted files.
func RefuseDeleted(http.ResponseWriter, *http.Request, []byte) (string, error) {
	return "", api.NewProblem(api.CodeInvalid, "only sidecars with --per-key or --files keep deleted files").WithNext("take them from the archive or a backup")
}

func (s Kept) listKept(w http.ResponseWriter, _ *http.Request, key []byte) (string, error) {
	view, all := s.Responder.Node.View(), []api.KeptFile{}
	if view == nil {
		return "", api.NewProblem(api.CodeNoRing, "")
	}
	for _, keeper := range s.Keepers {
		owner := keeper.Owner(view.Slot(key), key)
		kept, err := s.Warnings.Kept(owner)
		if err != nil {
			return "", err
		}
		for _, file := range kept {
			name := strings.TrimPrefix(file.File, owner.Path)
			if databases, isSQLite := keeper.(*sqlite.Replicator); isSQLite {
				if name, file.IsDatabase = databases.FileAt(file.File); !file.IsDatabase {
					file.Version = api.KeptUnusable
				}
			}
			file.Node, file.File = s.Responder.Node.ID(), api.EncodeKey([]byte(name))
			all = append(all, file)
		}
	}
	WriteJSON(w, all)
	return "", nil
}

func (s Kept) serveKept(w http.ResponseWriter, r *http.Request) {
	file, err := s.Warnings.OpenKept(r.URL.Query().Get("name"))
	if errors.Is(err, fs.ErrNotExist) {
		err = api.NewProblem(api.CodeNotFound, "the node has not set such a file aside")
	}
	if err != nil {
		s.Responder.Refuse(w, r, err)
		return
	}
	defer file.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, file)
}
