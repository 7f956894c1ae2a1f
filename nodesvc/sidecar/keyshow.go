package sidecar

import (
	"errors"
	"io/fs"
	"net/http"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// keyShower describes the files and the program of a key, from the store and from memory. It wakes no key.
type keyShower struct {
	node     *node.Node
	state    *keystate.Store
	pattern  *dbpath.Pattern // nil: the service has no databases
	programs *perkey.Keeper  // nil: one service has all keys
	releases *releases.Host  // of programs
}

// showRoutes adds the paths at which members ask what only a sidecar knows of a key.
func (s *Sidecar) showRoutes(node http.Handler) http.Handler {
	if s.state == nil {
		return node
	}
	shower := keyShower{node: s.node, state: s.state, programs: s.programs, releases: s.releases}
	if s.pattern != nil {
		shower.pattern = &s.pattern.pattern
	}
	mux := http.NewServeMux()
	mux.Handle("GET "+api.NodeKeysPath+keylist.FilesName, s.node.API.KeyHandler(shower.showFiles))
	if s.programs != nil {
		mux.Handle("GET "+api.NodeKeysPath+keylist.LogsName, s.node.API.KeyHandler(shower.showOutput))
		mux.Handle("POST "+api.NodeKeysPath+keylist.UsageName, s.node.API.KeyHandler(s.programs.Usage.ServeReport))
		keyPrograms{node: s.node, state: s.state, programs: s.programs, releases: s.releases}.addRoutes(mux)
	}
	mux.Handle("/", node)
	return mux
}

// read responds with what describe returns for the key of a request, once it is certain that this node serves the key.
func (s keyShower) read(w http.ResponseWriter, r *http.Request, describe func(slot api.Slot, key []byte) (any, error)) error {
	key, problem := api.LookupKey(r.URL.Query())
	if problem != nil {
		return problem
	}
	var result any
	err := s.node.Read(r.Context(), key, func() (err error) {
		result, err = describe(s.node.View().Slot(key), key)
		return err
	})
	if err == nil {
		writeJSON(w, result)
	}
	return err
}

func (s keyShower) showFiles(w http.ResponseWriter, r *http.Request) error {
	return s.read(w, r, func(slot api.Slot, key []byte) (any, error) {
		files, err := s.filesOf(slot, key)
		count := min(len(files), api.KeyFilesMax)
		detail := api.KeyDetail{Files: files[:count], MoreFiles: len(files) - count}
		if s.programs != nil && err == nil {
			process := s.programs.Process(key)
			process.Settings, err = s.releases.Describe(slot, key)
			detail.Process = &process
		}
		return detail, err
	})
}

// filesOf returns a key's state in memory, its databases, and then the paths in its directory.
func (s keyShower) filesOf(slot api.Slot, key []byte) (files []api.KeyFile, err error) {
	switch value, err := s.state.Value(slot, key); {
	case err == nil && !keystate.IsModeKey(key) && s.programs == nil:
		files = append(files, api.KeyFile{Kind: "memory", Bytes: int64(len(value))})
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	names, err := s.state.Files(slot, key)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		info, err := s.state.Info(keystate.Name{Slot: slot, Key: key, File: name})
		if err != nil {
			return nil, err
		}
		if s.pattern != nil {
			if path, err := s.pattern.Path(slot, key, name); err == nil {
				name = path
			}
		}
		files = append(files, api.KeyFile{Name: name, Kind: "database", Bytes: info.Size})
	}
	inDirectory, err := dirstore.List(s.state, slot, key)
	return append(files, inDirectory...), err
}

func (s keyShower) showOutput(w http.ResponseWriter, r *http.Request) error {
	limit, err := strconv.Atoi(r.URL.Query().Get("limit"))
	if err != nil || limit < 1 {
		return api.NewProblem(api.CodeInvalid, "it must be a number of lines").InField("limit")
	}
	since, _ := time.Parse(time.RFC3339, r.URL.Query().Get("since")) // the member has checked it
	return s.read(w, r, func(slot api.Slot, key []byte) (any, error) {
		log, err := s.programs.Logs.Lines(slot, key, since, r.URL.Query().Get("after"), limit)
		if err != nil {
			return nil, err
		}
		log.Node = s.node.ID()
		version, err := s.state.DirectoryVersion(slot, key)
		if err == nil && version == 0 && len(log.Lines) == 0 {
			err = api.NewProblem(api.CodeKeyUnknown, "the key has no directory").WithNext("list the keys: stead keys")
		}
		return log, err
	})
}
