package sidecar

import (
	"errors"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/nodeapi"
)

// KeptPath is the path at which operators get the files that this node has set aside.
const KeptPath = nodesvc.InternalPrefix + "kept"

// keptRoutes adds these paths to those of the node. The node need not serve the key.
//
//	GET /.stead/kept?key=K          the files that were set aside from a key
//	GET /.stead/kept/file?name=N    one of them
func (s *Sidecar) keptRoutes(node http.Handler) http.Handler {
	if s.warnings == nil {
		return node
	}
	mux := http.NewServeMux()
	mux.Handle("GET "+KeptPath, s.forKey(s.listKept))
	mux.Handle("GET "+KeptPath+"/file", nodeapi.OperatorHandler(s.serveKept))
	if s.programs == nil {
		mux.Handle(KeyDeletedPath, s.forKey(refuseDeleted))
	}
	mux.Handle("/", node)
	return mux
}

func (s *Sidecar) listKept(w http.ResponseWriter, _ *http.Request, key []byte) (string, error) {
	view, all := s.node.View(), []api.KeptFile{}
	if view == nil {
		return "", api.NewProblem(api.CodeNoRing, "")
	}
	for _, keeper := range s.fileErasers() {
		owner := keeper.Owner(view.Slot(key), key)
		kept, err := s.warnings.Kept(owner)
		if err != nil {
			return "", err
		}
		for _, file := range kept {
			name := strings.TrimPrefix(file.File, owner.Path)
			if keeper == fileEraser(s.databases) {
				if name, file.IsDatabase = s.databases.FileAt(file.File); !file.IsDatabase {
					file.Version = api.KeptUnusable
				}
			}
			file.Node, file.File = s.node.ID(), api.EncodeKey([]byte(name))
			all = append(all, file)
		}
	}
	writeJSON(w, all)
	return "", nil
}

func (s *Sidecar) serveKept(w http.ResponseWriter, r *http.Request) {
	file, err := s.warnings.OpenKept(r.URL.Query().Get("name"))
	if errors.Is(err, fs.ErrNotExist) {
		err = api.NewProblem(api.CodeNotFound, "the node has not set such a file aside")
	}
	if err != nil {
		s.refuseOperator(w, r, err)
		return
	}
	defer file.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, file)
}
