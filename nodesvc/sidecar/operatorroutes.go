package sidecar

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/nodeapi"
)

// Paths for operators who move databases in or out. Clients cannot use them, see nodesvc.OperatorHandler.
const (
	DatabasesPath     = nodesvc.InternalPrefix + "databases"
	DatabasePath      = nodesvc.InternalPrefix + "database"
	DatabaseCheckPath = DatabasePath + "/check"
)

// HeaderDigest has the digest of a database, see dbformat.Digest.
const HeaderDigest = "Stead-Digest"

// databaseType is the media type of SQLite databases.
const databaseType = "application/vnd.sqlite3"

// operatorRoutes adds the paths for databases to those of the node:
//
//	GET  /.stead/databases?slot=N       the databases of a slot, from its primary
//	GET  /.stead/database?key=K&file=F  a database; with HEAD, only its digest
//	PUT  /.stead/database?key=K&file=F  replaces a database on all replicas; with If-None-Match: *, only if the key has none;
//	                                    with put_back=true, in any case, and keeps the one that it replaces
//	GET  /.stead/database/check?key=K&file=F  refuses the names that PUT refuses
//	PUT  /.stead/offer?key=K&file=F     for other sidecars, see offerDatabase
func (s *Sidecar) operatorRoutes(node http.Handler) http.Handler {
	if s.queries != nil {
		node = s.queryRoute(node)
	}
	node = s.keptRoutes(s.showRoutes(node))
	if s.programs != nil || s.files != nil {
		node = s.keyRoutes(node)
	}
	if s.databases == nil {
		return node
	}
	mux := http.NewServeMux()
	mux.Handle("GET "+DatabasesPath, nodeapi.OperatorHandler(s.listDatabases))
	mux.Handle("GET "+DatabasePath, nodeapi.OperatorHandler(s.exportDatabase))
	mux.Handle("PUT "+DatabasePath, nodeapi.OperatorHandler(s.importDatabase))
	mux.Handle("GET "+DatabaseCheckPath, nodeapi.OperatorHandler(s.checkImport))
	mux.HandleFunc("PUT "+offerPath, s.adoptDatabase)
	mux.Handle("/", node)
	return mux
}

// DatabaseList is the response to GET /.stead/databases.
type DatabaseList struct {
	Databases []DatabaseInfo `json:"databases"`
}

// DatabaseInfo describes a database.
type DatabaseInfo struct {
	KeyHex string `json:"key_hex"`
	File   string `json:"file,omitempty"` // what stands for the * in the pattern
	Bytes  int64  `json:"bytes"`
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

// refuseOperator responds with an error.
func (s *Sidecar) refuseOperator(w http.ResponseWriter, r *http.Request, err error) {
	var problem *api.Problem
	switch {
	case errors.Is(err, fs.ErrNotExist):
		problem = api.NewProblem(api.CodeNotFound, "there is no such database")
	case !errors.As(err, &problem):
		problem = api.NewProblem(api.CodeInternal, "%v", err)
	}
	if problem.Code == api.CodeInternal {
		s.logger.Warn("operator's request failed", "path", r.URL.Path, "actor", api.Truncate(r.Header.Get(api.HeaderActor)), "error", err)
	}
	problem.WriteTo(w)
}

func (s *Sidecar) listDatabases(w http.ResponseWriter, r *http.Request) {
	s.listSlot(w, r, func(slot api.Slot) (any, error) {
		databases, err := s.databases.Databases(slot)
		list := DatabaseList{Databases: make([]DatabaseInfo, len(databases))}
		for i, d := range databases {
			list.Databases[i] = DatabaseInfo{KeyHex: fmt.Sprintf("%x", d.Key), File: d.File, Bytes: d.Bytes}
		}
		return list, err
	})
}

// listSlot responds with what a slot has, if this node serves it.
func (s *Sidecar) listSlot(w http.ResponseWriter, r *http.Request, read func(api.Slot) (list any, err error)) {
	view := s.node.View()
	slot, err := strconv.ParseUint(r.URL.Query().Get("slot"), 10, 32)
	switch {
	case view == nil:
		err = api.NewProblem(api.CodeNoRing, "")
	case err != nil || slot >= uint64(view.Table.Bits.Slots()):
		err = api.NewProblem(api.CodeInvalid, "slots are numbered from 0 to %d", view.Table.Bits.Slots()-1).InField("slot")
	}
	if err != nil {
		s.refuseOperator(w, r, err)
		return
	}
	list, err := read(api.Slot(slot))
	if _, serves := s.node.Epoch(api.Slot(slot)); !serves { // checked afterwards: it may have left meanwhile
		err = api.NewProblem(api.CodeNotOwner, "this node does not serve slot %d", slot)
	}
	if err != nil {
		s.refuseOperator(w, r, err)
		return
	}
	writeJSON(w, list)
}

func writeJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", api.TypeJSON)
	_ = json.NewEncoder(w).Encode(value)
}

// exportDatabase streams a database. The digest follows as a trailer. If it fails after the header was sent it aborts the connection,
// so that no client mistakes a part for the whole.
func (s *Sidecar) exportDatabase(w http.ResponseWriter, r *http.Request) {
	key, file, err := findDatabase(r)
	if err != nil {
		s.refuseOperator(w, r, err)
		return
	}
	database, err := s.databases.Export(r.Context(), key, file)
	if err != nil {
		s.refuseOperator(w, r, err)
		return
	}
	defer database.Close()
	w.Header().Set("Content-Type", databaseType)
	if r.Method == http.MethodHead {
		digest, err := dbformat.DigestOf(database, nil)
		if err != nil {
			s.refuseOperator(w, r, err)
			return
		}
		w.Header().Set(HeaderDigest, digest.String())
		return
	}
	w.Header().Set("Trailer", HeaderDigest)
	digest, err := dbformat.DigestOf(database, func(page []byte) error {
		_, err := w.Write(page)
		return err
	})
	if err != nil {
		s.logger.Warn("a database was sent incompletely", "key", string(key), "error", err)
		panic(http.ErrAbortHandler)
	}
	w.Header().Set(HeaderDigest, digest.String())
}
