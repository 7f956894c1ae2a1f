package stateroutes

import (
	"fmt"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeapi"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
)

// databaseType is the media type of SQLite databases.
const databaseType = "application/vnd.sqlite3"

// Databases serves the paths for the SQLite databases of keys.
type Databases struct {
	Responder  Responder
	Replicator *sqlite.Replicator
	DataDir    string // of the node
}

// AddRoutes adds these paths:
//
//	GET  /.stead/databases?slot=N       the databases of a slot, from its primary
//	GET  /.stead/database?key=K&file=F  a database; with HEAD, only its digest
//	PUT  /.stead/database?key=K&file=F  replaces a database on all replicas; with If-None-Match: *, only if the key has none;
//	                                    with put_back=true, in any case, and keeps the one that it replaces
//	GET  /.stead/database/check?key=K&file=F  refuses the names that PUT refuses
//	PUT  /.stead/offer?key=K&file=F     for other sidecars, see SendOffer
//
// Requests go to the slot's primary, and need the header Stead-Actor. They can have key_hex in place of key. F is the text that replaces the
// * of the pattern. GET returns the database's [nodecall.HeaderDigest] as a trailer, and PUT needs it as a header. With If-None-Match: *, PUT responds
// with 412 if the key has a database with other content.
func (s Databases) AddRoutes(mux *http.ServeMux) {
	mux.Handle("GET "+nodecall.DatabasesPath, nodeapi.OperatorHandler(s.listDatabases))
	mux.Handle("GET "+nodecall.DatabasePath, nodeapi.OperatorHandler(s.exportDatabase))
	mux.Handle("PUT "+nodecall.DatabasePath, nodeapi.OperatorHandler(s.importDatabase))
	mux.Handle("GET "+nodecall.DatabaseCheckPath, nodeapi.OperatorHandler(s.checkImport))
	mux.HandleFunc("PUT "+offerPath, s.adoptDatabase)
}

// findDatabase returns which database a request is for.
func findDatabase(r *http.Request) (key []byte, file string, err error) {
	query := r.URL.Query()
	key, problem := api.LookupKey(query)
	if problem != nil {
		return nil, "", problem
	}
	return key, query.Get("file"), nil
}

func (s Databases) listDatabases(w http.ResponseWriter, r *http.Request) {
	s.Responder.listSlot(w, r, func(slot api.Slot) (any, error) {
		databases, err := s.Replicator.Databases(slot)
		list := nodecall.DatabaseList{Databases: make([]nodecall.DatabaseInfo, len(databases))}
		for i, d := range databases {
			list.Databases[i] = nodecall.DatabaseInfo{KeyHex: fmt.Sprintf("%x", d.Key), File: d.File, Bytes: d.Bytes}
		}
		return list, err
	})
}

// exportDatabase streams a database. The digest follows as a trailer. If it fails after the header was sent it aborts the connection,
// so that no client mistakes a part for the whole.
func (s Databases) exportDatabase(w http.ResponseWriter, r *http.Request) {
	key, file, err := findDatabase(r)
	if err != nil {
		s.Responder.Refuse(w, r, err)
		return
	}
	database, err := s.Replicator.Export(r.Context(), key, file)
	if err != nil {
		s.Responder.Refuse(w, r, err)
		return
	}
	defer database.Close()
	w.Header().Set("Content-Type", databaseType)
	if r.Method == http.MethodHead {
		digest, err := dbformat.DigestOf(database, nil)
		if err != nil {
			s.Responder.Refuse(w, r, err)
			return
		}
		w.Header().Set(nodecall.HeaderDigest, digest.String())
		return
	}
	w.Header().Set("Trailer", nodecall.HeaderDigest)
	digest, err := dbformat.DigestOf(database, func(page []byte) error {
		_, err := w.Write(page)
		return err
	})
	if err != nil {
		s.Responder.Logger.Warn("a database was sent incompletely", "key", string(key), "error", err)
		panic(http.ErrAbortHandler)
	}
	w.Header().Set(nodecall.HeaderDigest, digest.String())
}
