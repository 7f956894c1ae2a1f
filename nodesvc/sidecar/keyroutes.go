package sidecar

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/guard"
	"github.com/stead-io/stead/nodesvc/internal/nodeapi"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// Paths for operators of a cluster that runs a program for each key. Clients cannot use them, see nodesvc.OperatorHandler.
const (
	KeysPath        = nodesvc.InternalPrefix + "keys"
	KeyPath         = nodesvc.InternalPrefix + "key"
	KeyFilesPath    = KeyPath + "/files"
	KeyDeletedPath  = KeyPath + "/deleted"
	KeyRestartPath  = KeyPath + "/restart"
	KeyExecPath     = KeyPath + "/exec"
	KeyShellPath    = KeyPath + "/shell"
	KeySettingsPath = KeyPath + "/settings"
)

// keyRoutes adds the paths for keys to those of the node. Another node than the key's redirects to that one. With --files,
// there are only those that list slots and copy directories.
//
//	GET    /.stead/keys?slot=N       the keys of a slot, from its primary; without a slot, those that are awake on this node
//	PUT    /.stead/key?key=K         creates a key; with force=true, also from a template that names its own directory
//	DELETE /.stead/key?key=K         deletes it
//	GET    /.stead/key/files?key=K   its directory, as a tar archive
//	PUT    /.stead/key/files?key=K   creates it from an archive; with replace=true, also if it exists; with dry_run=true, only checks;
//	                                 with put_back=true, adds the files to it, and keeps those that they replace
//	GET    /.stead/key/deleted?key=K its deleted files that can return; POST with a list of their names puts them back
//	POST   /.stead/key/restart?key=K stops its program
//	POST   /.stead/key/exec?key=K    runs a command in its directory
//	POST   /.stead/key/shell?key=K   does so with input while it runs, or with a terminal
//	PUT    /.stead/key/settings?key=K creates it with settings; PATCH changes them; GET returns them, with the secret
func (s *Sidecar) keyRoutes(node http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET "+KeysPath, nodeapi.OperatorHandler(s.listKeys))
	mux.Handle("GET "+KeyFilesPath, s.forKey(s.exportKey))
	mux.Handle("PUT "+KeyFilesPath, s.forKey(s.importKey))
	if s.programs != nil {
		mux.Handle("PUT "+KeyPath, s.forKey(s.createKey))
		mux.Handle("DELETE "+KeyPath, s.forKey(s.deleteKey))
		mux.Handle("GET "+KeyDeletedPath, s.forKey(s.listDeleted))
		mux.Handle("POST "+KeyDeletedPath, s.forKey(s.undelete))
		mux.Handle("POST "+KeyRestartPath, s.forKey(s.restartKey))
		mux.Handle("POST "+KeyExecPath, s.forKey(s.execInKey))
		mux.Handle("POST "+KeyShellPath, s.forKey(s.shellInKey))
		mux.Handle("GET "+KeySettingsPath, s.forKey(s.revealKey))
		mux.Handle("PUT "+KeySettingsPath, s.forKey(s.setKey))
		mux.Handle("PATCH "+KeySettingsPath, s.forKey(s.setKey))
		mux.Handle("POST "+releasecall.StartPath, s.forKey(s.startKey))
		s.releases.AddRoutes(mux)
		s.addCreationRoutes(mux)
	}
	mux.Handle("/", node)
	return mux
}

// directoryKeeper keeps a directory for each key.
type directoryKeeper interface {
	Import(ctx context.Context, key []byte, what keydir.Import) (keydir.Imported, error)
	Export(ctx context.Context, key []byte) (*dirstore.Stored, error)
}

func (s *Sidecar) directories() directoryKeeper {
	if s.programs != nil {
		return s.programs
	}
	return s.files
}

// forKey returns a handler for a request about one key. serve responds itself, or returns the result for a api.KeyChange.
func (s *Sidecar) forKey(serve func(w http.ResponseWriter, r *http.Request, key []byte) (result string, err error)) http.Handler {
	return nodeapi.OperatorHandler(func(w http.ResponseWriter, r *http.Request) {
		key, problem := api.LookupKey(r.URL.Query())
		if problem != nil {
			problem.WriteTo(w)
			return
		}
		result, err := serve(w, r, key)
		switch {
		case api.CodeOf(err) == api.CodeNotOwner && s.redirectToPrimary(w, r, key):
		case err != nil:
			s.refuseOperator(w, r, err)
		case result != "":
			s.logger.Info("an operator's request for a key", "key", string(key), "result", result, "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
			writeJSON(w, api.KeyChange{Key: api.EncodeKey(key), Result: result, Warning: s.warningOf(key, result)})
		}
	})
}

// redirectToPrimary does nothing for a caller that has named this node: it has a ring of its own.
func (s *Sidecar) redirectToPrimary(w http.ResponseWriter, r *http.Request, key []byte) bool {
	view := s.node.View()
	primary, hasPrimary := view.Table.Node(view.Table.Primary(view.Slot(key)))
	if !hasPrimary || primary.ID == s.node.ID() || r.Header.Get(api.HeaderNode) != "" {
		return false
	}
	target := *r.URL
	if target.Scheme, target.Host = "http", primary.Address; r.TLS != nil {
		target.Scheme = "https"
	}
	http.Redirect(w, r, target.String(), http.StatusTemporaryRedirect)
	return true
}

func (s *Sidecar) listKeys(w http.ResponseWriter, r *http.Request) {
	list := api.KeyList{Keys: []string{}}
	if !r.URL.Query().Has("slot") && s.programs != nil {
		for _, key := range s.programs.Awake() {
			list.Keys = append(list.Keys, api.EncodeKey([]byte(key)))
		}
		writeJSON(w, list)
		return
	}
	s.listSlot(w, r, func(slot api.Slot) (any, error) {
		keys, err := s.state.DirectoryKeys(slot)
		for _, key := range keys {
			list.Keys = append(list.Keys, api.EncodeKey(key))
		}
		return list, err
	})
}

func (s *Sidecar) createKey(_ http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	return "created", s.programs.Create(r.Context(), key, r.URL.Query().Get("force") == "true")
}

// settingsRequestMax limits the JSON of an api.KeySettingsChange, in which each byte of a variable may take six.
const settingsRequestMax = 16 * api.VariablesSizeMax

func (s *Sidecar) setKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	var change api.KeySettingsChange
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, settingsRequestMax))
	if err != nil {
		return "", api.NewProblem(api.CodeTooLarge, "cannot read the request: %v", err)
	}
	if problem := api.DecodeStrict(body, &change); problem != nil {
		return "", problem
	}
	if r.Method == http.MethodPut {
		return "created", s.programs.CreateWith(r.Context(), key, change)
	}
	return "set", s.programs.Set(r.Context(), key, change)
}

func (s *Sidecar) revealKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	change, err := s.releases.Reveal(r.Context(), key)
	if err == nil {
		s.logger.Info("an operator has read the variables and the secret of a key", "key", string(key), "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
		writeJSON(w, change)
	}
	return "", err
}

func (s *Sidecar) deleteKey(_ http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	return "deleted", s.node.Keys.DeleteHere(r.Context(), key)
}

func (s *Sidecar) restartKey(_ http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	return "restarted", s.programs.Restart(r.Context(), key)
}

func (s *Sidecar) startKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	watched, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("watch"), "0"))
	if err != nil {
		return "", api.NewProblem(api.CodeInvalid, "it must be the number of a release").InField("watch")
	}
	crash, err := s.programs.Try(r.Context(), key, watched)
	if errors.As(err, new(guard.Starting)) {
		return releasecall.Starting, nil
	}
	if crash != nil {
		writeJSON(w, releasecall.Started{Key: api.EncodeKey(key), Result: "crashed", Crash: crash})
		return "", nil
	}
	return "started", err
}

func (s *Sidecar) importKey(_ http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	what := keydir.Import{Archive: r.Body, Life: api.Life(r.URL.Query().Get("life"))}
	switches := map[string]*bool{"replace": &what.Replace, "dry_run": &what.DryRun, "put_back": &what.PutBack, "text_links": &what.LinksAreText}
	for name, value := range switches {
		var err error
		if *value, err = strconv.ParseBool(r.URL.Query().Get(name)); err != nil && r.URL.Query().Has(name) {
			return "", api.NewProblem(api.CodeInvalid, "%s must be true or false", name).InField(name)
		}
	}
	if what.LinksAreText && s.programs == nil {
		return "", keydir.ErrTextLinks
	}
	if text := r.Header.Get(HeaderDigest); text != "" {
		digest, err := hex.DecodeString(text)
		if err != nil || len(digest) != sha256.Size {
			return "", api.NewProblem(api.CodeInvalid, "%s is the SHA-256 of the archive, in hex", HeaderDigest)
		}
		what.Digest = (*dirstore.Origin)(digest)
	}
	result, err := s.directories().Import(r.Context(), key, what)
	return string(result), err
}

// exportKey streams an archive. Its digest follows as a trailer. If it fails after the header was sent it aborts the connection, so that
// no client mistakes a part for the whole.
func (s *Sidecar) exportKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	stored, err := s.directories().Export(r.Context(), key)
	if err != nil {
		return "", err
	}
	defer stored.Close()
	w.Header().Set("Content-Type", "application/x-tar")
	w.Header().Set("Trailer", HeaderDigest)
	digest := sha256.New()
	if err := stored.WriteArchive(io.MultiWriter(w, digest)); err != nil {
		s.logger.Warn("a directory was sent incompletely", "key", string(key), "error", err)
		panic(http.ErrAbortHandler)
	}
	w.Header().Set(HeaderDigest, hex.EncodeToString(digest.Sum(nil)))
	return "", nil
}
