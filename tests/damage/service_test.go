//go:build e2e && linux

package damage

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"

	_ "modernc.org/sqlite"
)

// order is the query of a request to the service.
type order struct {
	Shape  shape
	Action string // revise, note, read or close
	Number int    // of the revision or the note; revision 0 makes the key's files
}

// service is the program behind the sidecars: the test's own binary, which starts much faster than an interpreter. It does not sync, and
// makes a missing database or file again, as most programs do.
type service struct {
	databases string   // the directory
	uploads   string   // the directory that has one for each key; "" if the plain files lie beside the databases
	release   string   // the directory, if any
	keys      sync.Map // of *connection
}

type connection struct {
	mu    sync.Mutex
	db    *sql.DB
	state string // Stead-State when it was opened
}

// serve runs the service until SIGTERM.
func serve(address string, s *service) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	server := &http.Server{Addr: address, Handler: s}
	context.AfterFunc(ctx, func() { server.Close() })
	if err := server.ListenAndServe(); ctx.Err() == nil {
		return err
	}
	for _, c := range s.keys.Range {
		c.(*connection).mu.Lock()
		c.(*connection).close()
	}
	return nil
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var o order
	var found contents
	query, _ := url.QueryUnescape(r.URL.RawQuery) // otherwise it is empty, which is no JSON
	err := json.Unmarshal([]byte(query), &o)
	if err == nil {
		found, err = s.perform(r.Header.Get("Stead-Key"), r.Header.Get("Stead-State"), o)
	}
	if err == nil && s.release != "" && o.Action == "read" {
		var content []byte
		content, err = os.ReadFile(filepath.Join(s.release, releaseName))
		found.Release = checksum(content)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	_ = json.NewEncoder(w).Encode(found) // the client notices
}

func (s *service) perform(key, state string, o order) (found contents, err error) {
	stored, _ := s.keys.LoadOrStore(key, &connection{})
	c := stored.(*connection)
	c.mu.Lock()
	defer c.mu.Unlock()
	if o.Shape.Journal == "" && s.uploads == "" {
		return performPlain(s.databases, key, o)
	}
	if o.Shape.Journal == "" {
		return performPlain(filepath.Join(s.uploads, key), key, o)
	}
	if c.state != state {
		c.close()
	}
	if c.db == nil {
		// With so small a cache, each read goes to the file.
		const settings = "?_pragma=busy_timeout(30000)&_pragma=synchronous(off)&_pragma=cache_size(5)"
		if c.db, err = sql.Open("sqlite", filepath.Join(s.databases, key+".db")+settings); err != nil {
			return found, err
		}
		c.db.SetMaxOpenConns(1)
		c.state = state
		if o.Shape.PageSize > 0 {
			_, _ = c.db.Exec(fmt.Sprint("PRAGMA page_size=", o.Shape.PageSize)) // it matters only for a new database
		}
		if o.Shape.Journal != "delete" { // the default, to which a database cannot return if the sidecar has switched it
			_, _ = c.db.Exec("PRAGMA journal_mode=" + o.Shape.Journal) // the next statement fails too if the file is damaged
		}
	}
	if found, err = performSQL(c.db, key, o); err != nil || o.Shape.Closes || o.Action == "close" {
		c.close()
	}
	return found, err
}

func (c *connection) close() {
	if c.db != nil {
		c.db.Close()
		c.db = nil
	}
}

func performSQL(db *sql.DB, key string, o order) (found contents, err error) {
	const schema = "CREATE TABLE IF NOT EXISTS note (number INTEGER PRIMARY KEY, text); CREATE TABLE IF NOT EXISTS ballast (number INTEGER PRIMARY KEY, text);"
	switch o.Action {
	case "read":
		return readDatabase(db)
	case "note":
		_, err = db.Exec(schema + fmt.Sprintf("INSERT INTO note VALUES (%d, '%s')", o.Number, noteText(o.Number)))
	case "revise":
		if _, err = db.Exec(schema + fmt.Sprintf("CREATE TABLE IF NOT EXISTS filler AS SELECT zeroblob(%d)", o.Shape.Filler)); err == nil {
			err = reviseRows(db, key, o)
		}
		if err == nil && o.Number < lastRevision { // the last one stays in the write-ahead log
			_, err = db.Exec("PRAGMA wal_checkpoint(TRUNCATE)")
		}
	}
	return found, err
}

func reviseRows(db *sql.DB, key string, o order) error {
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	for number := range o.Shape.Rows {
		if o.Number == 0 || number == o.Shape.revisedRow(o.Number) {
			if _, err := tx.Exec("REPLACE INTO ballast VALUES (?, ?)", number, o.Shape.row(key, number, o.Number)); err != nil {
				return err
			}
		}
	}
	return tx.Commit()
}

func performPlain(dir, key string, o order) (found contents, err error) {
	write := func(name string, flag int, content []byte) {
		file, failure := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|flag, 0o600)
		if failure == nil {
			_, failure = file.Write(content)
			failure = errors.Join(failure, file.Close())
		}
		err = cmp.Or(err, failure)
	}
	switch o.Action {
	case "read":
		return readPlain(dir)
	case "note":
		err = os.MkdirAll(dir, 0o700)
		write("notes", os.O_APPEND, []byte(noteText(o.Number)+"\n"))
	case "revise":
		err = os.MkdirAll(dir, 0o700)
		write("ballast", os.O_TRUNC, o.Shape.ballast(key, o.Number))
		for i := 0; o.Number == 0 && i < o.Shape.Files; i++ {
			name := fmt.Sprint("other-", i)
			write(name, os.O_TRUNC, []byte(name))
		}
	}
	return found, err
}
