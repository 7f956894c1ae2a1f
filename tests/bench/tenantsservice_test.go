//go:build bench && linux

package bench

import (
	"database/sql"
	"fmt"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	_ "modernc.org/sqlite"
)

// roleTenants is a service with a database for each tenant. Its arguments are address, directory and template.
const roleTenants = "tenants"

// tenantsMain serves /tenants/{key}. PUT copies the template, which is the fastest way to a new database. POST adds a row, PATCH
// one of 1 MB, and GET counts the rows; each opens the database and closes it.
func tenantsMain() {
	address, dir := os.Args[1], os.Args[2]
	template, err := os.ReadFile(os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	handle := func(method string, work func(path string) error) {
		http.HandleFunc(method+" /tenants/{key}", func(w http.ResponseWriter, r *http.Request) {
			if err := work(filepath.Join(dir, r.PathValue("key")+".db")); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
	handle(http.MethodPut, func(path string) error { return os.WriteFile(path, template, 0o600) })
	handle(http.MethodPost, func(path string) error { return runSQL(path, "rw", "INSERT INTO note VALUES ('buy milk')") })
	handle(http.MethodPatch, func(path string) error { return runSQL(path, "rw", "INSERT INTO note VALUES (randomblob(1000000))") })
	handle(http.MethodGet, func(path string) error { return runSQL(path, "rw", "SELECT count(*) FROM note") })
	log.Fatal(http.ListenAndServe(address, nil))
}

// tenantTemplate makes the database of a new tenant, and returns its path and size.
func tenantTemplate(t *testing.T) (path string, size int64) {
	path = filepath.Join(t.TempDir(), "template.db")
	if err := runSQL(path, "rwc", "CREATE TABLE note (text); INSERT INTO note VALUES ('welcome')"); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return path, info.Size()
}

// runSQL runs statements on a connection of their own. With mode rw, a missing database is an error.
func runSQL(path, mode, statements string) error {
	db, err := sql.Open("sqlite", fmt.Sprintf("file:%s?mode=%s&_pragma=busy_timeout(5000)", path, mode))
	if err != nil {
		return err
	}
	defer db.Close()
	_, err = db.Exec(statements)
	return err
}
