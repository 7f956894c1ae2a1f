//go:build e2e && linux

package programs

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

const (
	nodeRooms = 4 // fewer than clients, so that some share one
	// hocuspocusEdits take longer than Hocuspocus delays a save while edits keep coming, which is 10 s.
	hocuspocusEdits = 150
)

// TestHocuspocus edits documents over WebSockets. Hocuspocus acknowledges an edit from memory. It saves the document 2 s after the
// last edit, every 10 s while edits keep coming, and when the last socket closes. So a planned move must lose nothing, and a kill
// loses the unsaved edits of editors who do not reconnect.
func TestHocuspocus(t *testing.T) {
	hocuspocus := setup{
		control: []string{"--keys", "path:/{key}"},
		sidecar: []string{"--sqlite", "{data}/{key}.sqlite", "--", "node", testdata(t, "node/hocuspocus.js"), "{port}", "{data}"},
	}
	t.Run("editors_reconnect", func(t *testing.T) {
		nodeTrial(t, hocuspocus, "editors-reconnect").run()
	})
	t.Run("editors_leave", func(t *testing.T) {
		r := nodeTrial(t, hocuspocus, "editors-leave")
		r.writesBeforeKill, r.acknowledgesEarly = hocuspocusEdits, true
		r.run()
	})
}

// TestSocketIO chats by polling alone: a message arrives in a POST, and its acknowledgement leaves in a GET that was waiting.
func TestSocketIO(t *testing.T) {
	f := func(name string, sidecar ...string) {
		t.Run(name, func(t *testing.T) {
			nodeTrial(t, setup{
				control: []string{"--keys", "query:room"},
				proxy:   []string{"--long-running-paths", "/socket.io"},
				sidecar: sidecar,
			}, "chatters").run()
		})
	}
	server := testdata(t, "node/socketio.js")
	f("SQLite", "--sqlite", "{data}/{key}.db", "--", "node", server, "{port}", "{data}")
	f("memory", "--memory-state", "--", "node", server, "{port}")
}

// nodeTrial starts a site, and testdata/node/clients.js with a kind of clients.
func nodeTrial(t *testing.T, setup setup, kind string) *trial {
	need(t, "make programs installs the packages", "node", "-e", "require(process.argv[1])(':memory:')", testdata(t, "node/node_modules/better-sqlite3"))
	s, address := startSite(t, setup), cluster.FreeAddress(t)
	_, port, _ := strings.Cut(address, ":")
	cluster.Run(t, "clients", "node", testdata(t, "node/clients.js"), port, s.ProxyAddrs[0], kind)
	users := nodeUsers{url: "http://" + address}
	s.await("the clients to start", func() bool {
		_, err := send(http.MethodGet, users.url+"/ready", "")
		return err == nil
	})
	return &trial{site: s, users: users}
}

// nodeUsers are the clients in testdata/node/clients.js.
type nodeUsers struct{ url string }

func (u nodeUsers) write(client int, word string) ([]fact, error) {
	key := fmt.Sprint("room", client%nodeRooms)
	_, err := send(http.MethodGet, fmt.Sprintf("%s/write?client=%d&key=%s&word=%s", u.url, client, key, word), "")
	return []fact{{key, word}}, err
}

func (u nodeUsers) read(key string) (string, error) {
	return send(http.MethodGet, u.url+"/read?key="+key, "")
}
