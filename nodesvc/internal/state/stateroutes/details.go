package stateroutes

import (
	"errors"
	"io/fs"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Details serves the path at which members ask what only a sidecar knows of a key: its files and its program. It reads the store and
// memory, and wakes no key.
type Details struct {
	Responder Responder
	Store     *keystate.Store
	Pattern   *dbpath.Pattern // nil: the service has no databases
	// Process describes the program of a key. Nil: one service has all keys.
	Process func(slot api.Slot, key []byte) (*api.KeyProcess, error)
}

// AddRoutes adds the path.
func (s Details) AddRoutes(mux *http.ServeMux) {
	mux.Handle("GET "+api.NodeKeysPath+keylist.FilesName, s.Responder.Node.API.KeyHandler(s.showFiles))
}

func (s Details) showFiles(w http.ResponseWriter, r *http.Request) error {
	return s.Responder.ReadKey(w, r, func(slot api.Slot, key []byte) (any, error) {
		files, err := s.filesOf(slot, key)
		count := min(len(files), api.KeyFilesMax)
		detail := api.KeyDetail{Files: files[:count], MoreFiles: len(files) - count}
		if s.Process != nil && err == nil {
			detail.Process, err = s.Process(slot, key)
		}
		return detail, err
	})
}

// filesOf returns a key's state in memory, its databases, and then the paths in its directory.
func (s Details) filesOf(slot api.Slot, key []byte) (files []api.KeyFile, err error) {
	switch value, err := s.Store.Value(slot, key); {
	case err == nil && !keystate.IsModeKey(key) && s.Process == nil:
		files = append(files, api.KeyFile{Kind: "memory", Bytes: int64(len(value))})
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	names, err := s.Store.Files(slot, key)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		info, err := s.Store.Info(keystate.Name{Slot: slot, Key: key, File: name})
		if err != nil {
			return nil, err
		}
		if s.Pattern != nil {
			if path, err := s.Pattern.Path(slot, key, name); err == nil {
				name = path
			}
		}
		files = append(files, api.KeyFile{Name: name, Kind: "database", Bytes: info.Size})
	}
	inDirectory, err := dirstore.List(s.Store, slot, key)
	return append(files, inDirectory...), err
}
