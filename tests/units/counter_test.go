//go:build e2e && linux

package units

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
)

// kindVariable has the kind of sidecar behind which this program is a counter.
const kindVariable = "STEAD_TEST_KIND"

// counter is a service that counts the requests for each key, and responds with the number.
type counter struct {
	kind api.Kind

	mu    sync.Mutex
	slots map[string]map[string]int // by slot and key, for the kinds hooks and plain
}

func serveCounter(address string, kind api.Kind) error {
	c := &counter{kind: kind, slots: map[string]map[string]int{}}
	http.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/.stead/slots/{slot}", c.hook)
	http.HandleFunc("/count/{key}", func(w http.ResponseWriter, r *http.Request) {
		if err := c.count(w, r); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	return http.ListenAndServe(address, nil)
}

func (c *counter) count(w http.ResponseWriter, r *http.Request) (err error) {
	key, count := r.PathValue("key"), 0
	switch c.kind {
	case api.KindSQLite, api.KindSQLiteMemory:
		if count, err = countInFile(key); err != nil {
			return err
		}
	case api.KindHooks, api.KindPlain:
		count = c.countInSlot(r.Header.Get(api.HeaderSlot), key)
	}
	if c.kind == api.KindMemory || c.kind == api.KindSQLiteMemory {
		state, err := fetchState(key)
		if err != nil {
			return err
		}
		state += "+"
		if c.kind == api.KindSQLiteMemory && count != len(state) {
			return fmt.Errorf("the file has %d, the memory %d", count, len(state))
		}
		count = len(state)
		w.Header().Set("Stead-State-Length", strconv.Itoa(len(state)))
		fmt.Fprint(w, state)
	}
	fmt.Fprint(w, count)
	return nil
}

// countInFile uses the journal mode with which the key begins.
func countInFile(key string) (count int, err error) {
	mode, _, _ := strings.Cut(key, "-")
	db, err := sql.Open("sqlite", "file:"+key+".db?_pragma=busy_timeout(5000)&_pragma=journal_mode("+mode+")")
	if err != nil {
		return 0, err
	}
	defer db.Close()
	if _, err := db.Exec("CREATE TABLE IF NOT EXISTS requests (at); INSERT INTO requests VALUES (randomblob(8))"); err != nil {
		return 0, err
	}
	err = db.QueryRow("SELECT count(*) FROM requests").Scan(&count)
	return count, err
}

func fetchState(key string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, os.Getenv("STEAD_SIDECAR")+"/state", nil)
	if err != nil {
		return "", err
	}
	request.Header.Set(api.HeaderKey, key)
	return send(request)
}

// send returns the body of a successful response.
func send(request *http.Request) (string, error) {
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

func (c *counter) countInSlot(slot, key string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := map[string]int{}
	maps.Copy(counts, c.slots[slot])
	counts[key]++
	c.slots[slot] = counts
	return counts[key]
}

// hook exports, imports or deletes a slot.
func (c *counter) hook(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slot := r.PathValue("slot")
	switch r.Method {
	case http.MethodGet:
		if c.slots[slot] == nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		_ = json.NewEncoder(w).Encode(c.slots[slot]) // the sidecar notices a response that is cut short
	case http.MethodPut:
		var counts map[string]int
		if err := json.NewDecoder(r.Body).Decode(&counts); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
		c.slots[slot] = counts
	case http.MethodDelete:
		delete(c.slots, slot)
	}
}
