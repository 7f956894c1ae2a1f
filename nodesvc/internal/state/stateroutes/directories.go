package stateroutes

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeapi"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// DirectoryKeeper keeps a directory for each key.
type DirectoryKeeper interface {
	Import(ctx context.Context, key []byte, what keydir.Import) (keydir.Imported, error)
	Export(ctx context.Context, key []byte) (*dirstore.Stored, error)
	Undelete(ctx context.Context, key []byte, names []string) error
}

// Directories serves the paths for the directories of keys.
type Directories struct {
	Responder Responder
	Store     *keystate.Store
	Keeper    DirectoryKeeper
	// Awake returns the keys whose programs run on this node. Nil: keys have no programs.
	Awake func() []string
	// AllowsTextLinks says that an import may keep links as text.
	AllowsTextLinks bool
}

// AddRoutes adds these paths. Another node than the key's redirects to that one.
//
//	GET /.stead/keys?slot=N      the keys of a slot, from its primary; without a slot, those that are awake on this node
//	GET /.stead/key/files?key=K  a key's directory, as a tar archive
//	PUT /.stead/key/files?key=K  creates it from an archive; with replace=true, also if it exists; with dry_run=true, only checks;
//	                             with put_back=true, adds the files to it, and keeps those that they replace
//	GET /.stead/key/deleted?key=K  its deleted files that can return; POST with a list of their names puts them back
func (s Directories) AddRoutes(mux *http.ServeMux) {
	mux.Handle("GET "+nodecall.KeysPath, nodeapi.OperatorHandler(s.listKeys))
	mux.Handle("GET "+nodecall.KeyFilesPath, s.Responder.ForKey(s.exportKey))
	mux.Handle("PUT "+nodecall.KeyFilesPath, s.Responder.ForKey(s.importKey))
	mux.Handle("GET "+nodecall.KeyDeletedPath, s.Responder.ForKey(s.listDeleted))
	mux.Handle("POST "+nodecall.KeyDeletedPath, s.Responder.ForKey(s.undelete))
}

func (s Directories) listKeys(w http.ResponseWriter, r *http.Request) {
	list := api.KeyList{Keys: []string{}}
	if !r.URL.Query().Has("slot") && s.Awake != nil {
		for _, key := range s.Awake() {
			list.Keys = append(list.Keys, api.EncodeKey([]byte(key)))
		}
		WriteJSON(w, list)
		return
	}
	s.Responder.listSlot(w, r, func(slot api.Slot) (any, error) {
		keys, err := s.Store.DirectoryKeys(slot)
		for _, key := range keys {
			list.Keys = append(list.Keys, api.EncodeKey(key))
		}
		return list, err
	})
}

func (s Directories) importKey(_ http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	what := keydir.Import{Archive: r.Body, Life: api.Life(r.URL.Query().Get("life"))}
	switches := map[string]*bool{"replace": &what.Replace, "dry_run": &what.DryRun, "put_back": &what.PutBack, "text_links": &what.LinksAreText}
	for name, value := range switches {
		var err error
		if *value, err = strconv.ParseBool(r.URL.Query().Get(name)); err != nil && r.URL.Query().Has(name) {
			return "", api.NewProblem(api.CodeInvalid, "%s must be true or false", name).InField(name)
		}
	}
	if what.LinksAreText && !s.AllowsTextLinks {
		return "", keydir.ErrTextLinks
	}
	if text := r.Header.Get(nodecall.HeaderDigest); text != "" {
		digest, err := hex.DecodeString(text)
		if err != nil || len(digest) != sha256.Size {
			return "", api.NewProblem(api.CodeInvalid, "%s is the SHA-256 of the archive, in hex", nodecall.HeaderDigest)
		}
		what.Digest = (*dirstore.Origin)(digest)
	}
	result, err := s.Keeper.Import(r.Context(), key, what)
	return string(result), err
}

// exportKey streams an archive. Its digest follows as a trailer. If it fails after the header was sent it aborts the connection, so that
// no client mistakes a part for the whole.
func (s Directories) exportKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	stored, err := s.Keeper.Export(r.Context(), key)
	if err != nil {
		return "", err
	}
	defer stored.Close()
	w.Header().Set("Content-Type", "application/x-tar")
	w.Header().Set("Trailer", nodecall.HeaderDigest)
	digest := sha256.New()
	if err := stored.WriteArchive(io.MultiWriter(w, digest)); err != nil {
		s.Responder.Logger.Warn("a directory was sent incompletely", "key", string(key), "error", err)
		panic(http.ErrAbortHandler)
	}
	w.Header().Set(nodecall.HeaderDigest, hex.EncodeToString(digest.Sum(nil)))
	return "", nil
}
