package sidecar

import (
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/solo"
)

// gated is a sidecar with state, in front of a service that writes its responses byte by byte.
type gated struct {
	keepers   keepers
	sidecar   *Sidecar
	control   *solo.Stateful
	directory string   // of the databases
	handlers  sync.Map // by key
	keys      int
	slots     map[api.Slot]bool // of the keys so far
}

func allowDirect(settings *api.Settings) { settings.Direct = api.DirectMin }

func openGated(t *testing.T, k keepers, changes ...func(*Config)) *gated {
	t.Helper()
	g := &gated{keepers: k, directory: t.TempDir(), slots: make(map[api.Slot]bool)}
	service := httptest.NewServer(g)
	t.Cleanup(service.Close)
	state := api.StateManaged
	if k.hooks {
		state = api.StateHooks
	}
	g.control = solo.NewStateful(state, allowDirect)
	config := testConfig(g.control, service.Listener.Addr().String())
	config.Node.DataDir, config.Node.PublicListen = t.TempDir(), "127.0.0.1:0"
	config.Hooks, config.MemoryState = k.hooks, k.memory
	if k.sqlite {
		config.SQLite, config.Caches = g.database("{key}"), new(false)
	}
	for _, change := range changes {
		change(&config)
	}
	g.sidecar = openSidecar(t, config)
	awaitSlots(t, g.sidecar)
	awaitStatus(t, g.sidecar, http.StatusNoContent)
	return g
}

// ServeHTTP is the service.
func (g *gated) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	handler, found := g.handlers.Load(r.Header.Get(api.HeaderKey))
	if !found {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	_, _ = io.Copy(io.Discard, r.Body)
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		defer conn.Close()
		handler.(func(net.Conn, *http.Request))(conn, r)
	}
}

// serve sets how the service responds to requests for a key.
func (g *gated) serve(key string, respond func(net.Conn, *http.Request)) {
	g.handlers.Store(key, respond)
}

// newKey returns a key in a slot that no earlier one has.
func (g *gated) newKey() string {
	for {
		g.keys++
		if key := fmt.Sprint("key", g.keys); !g.slots[g.slot(key)] {
			g.slots[g.slot(key)] = true
			return key
		}
	}
}

func (g *gated) slot(key string) api.Slot { return g.control.View().Slot([]byte(key)) }

func (g *gated) database(key string) string { return filepath.Join(g.directory, key+".db") }

// insert commits a change of the key's database.
func (g *gated) insert(t *testing.T, key string) {
	db, err := sql.Open("sqlite", g.database(key)+"?_pragma=busy_timeout(30000)")
	if err == nil {
		_, err = db.Exec("CREATE TABLE IF NOT EXISTS t (n); INSERT INTO t VALUES (1)")
		err = errors.Join(err, db.Close())
	}
	if err != nil {
		t.Error(err)
	}
}

// isReplicated reports whether the store has each kind of state of the key. With hooks, the slot must still be on the node.
func (g *gated) isReplicated(key string) bool {
	_, is := g.sidecar.node.Epoch(g.slot(key))
	if g.keepers.sqlite {
		files, _ := g.sidecar.state().Files(g.slot(key), []byte(key))
		is = is && len(files) == 1
	}
	if g.keepers.memory {
		value, _ := g.sidecar.state().Value(g.slot(key), []byte(key))
		is = is && string(value) == secret
	}
	return is
}

// takeAway gives the key's slot to another node, and returns when the sidecar knows that.
func (g *gated) takeAway(t *testing.T, key string) {
	g.control.TakeAway(g.slot(key))
	awaitInService(t, "the slot to leave", func() bool {
		_, serves := g.sidecar.node.Epoch(g.slot(key))
		return !serves
	})
}
