//go:build e2e && linux

package units

import (
	"database/sql"
	"fmt"
	"log"
	"net/http"
	"os"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// serviceVariable has the address at which this program is the service of app1.service.
const serviceVariable = "STEAD_TEST_SERVICE"

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == programArgument {
		if err := serveProgram(os.Args[2], os.Args[3]); err != nil {
			log.Fatal(err)
		}
		return
	}
	if address := os.Getenv(serviceVariable); address != "" {
		if kind := os.Getenv(kindVariable); kind != "" {
			fmt.Fprintln(os.Stderr, serveCounter(address, api.Kind(kind)))
		} else {
			fmt.Fprintln(os.Stderr, serve(address))
		}
		os.Exit(1)
	}
	code := m.Run()
	cluster.RemoveBinary()
	os.Exit(code)
}

// slowRequest is how long the service takes to respond to /slow.
const slowRequest = 2 * time.Second

// serve counts requests in an SQLite database. Each response waits until the sidecar has replicated it.
func serve(address string) error {
	counts, err := sql.Open("sqlite", "file:greeting.db?_pragma=busy_timeout(5000)")
	if err != nil {
		return err
	}
	http.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			time.Sleep(slowRequest)
		}
		if _, err := counts.Exec("CREATE TABLE IF NOT EXISTS requests (path TEXT); INSERT INTO requests VALUES (?)", r.URL.Path); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	return http.ListenAndServe(address, nil)
}
