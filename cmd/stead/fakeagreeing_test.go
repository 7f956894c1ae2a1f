package main

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
)

// startAgreeingCluster starts one server that plays the control plane and all nodes, and returns its URL. It agrees to every write, which
// becomes change 12 or 13. Both are still running, so no command has proof that slots have arrived.
func startAgreeingCluster(t *testing.T) string {
	mux, control := http.NewServeMux(), fakecontrol.Handler()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	for _, pattern := range []string{
		"GET /v1/nodes", "GET /v1/proxies", "GET /v1/slots", "GET /v1/cluster", "/v1/members", "/v1/members/", "GET /v1/ring/changes",
		"POST /v1/ring/rollback",
	} {
		mux.Handle(pattern, control)
	}
	says := func(pattern string, value any) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { fakecontrol.Respond(w, value) })
	}
	plan := fakecontrol.Plan()
	plan.Applied = &api.ChangeResponse{Change: 13, Version: fakecontrol.Version}
	says("POST /v1/ring/plan", plan)
	says("GET /v1/ring/changes/{id}", fakecontrol.Changes().Changes[0])
	says("POST /v1/nodes/n1/evict", api.EvictResponse{Change: 12, Version: fakecontrol.Version})
	says("POST /v1/jobs", api.Job{ID: 3, Status: api.JobRunning})
	says("POST /v1/jobs/3/", api.Job{ID: 3, Status: api.JobRunning})
	says("GET /v1/jobs/3", api.Job{ID: 3, Status: api.JobPaused})
	says("GET /v1/jobs/4", api.Job{ID: 4, Status: api.JobCancelled})
	says("POST /v1/keys/delete", map[string]string{"key": "list", "result": "deleted"})
	says("POST /v1/keys/remove-files", api.FilesRemoved{Key: "list", Count: 1})
	says("POST /v1/keys/copy", map[string]string{"from": "list", "to": "acme"})
	says("POST /v1/domains/", map[string]string{"host": "acme.example"})
	says("POST /v1/archive/enable", map[string]any{"url": "file:///archive", "id": "a1", "new": true})
	changedService := api.ServiceChanged{Service: api.Service{Name: "list", Routes: []string{"/list"}}}
	says("POST /v1/services", changedService)
	says("DELETE /v1/services/", changedService)
	says("POST /v1/archive/drop", api.ArchiveDropped{ID: "a1"})
	says("PUT "+nodecall.KeyPath, api.KeyChange{Key: "list", Result: "created"})
	says("POST "+nodecall.KeyRestartPath, api.KeyChange{Key: "list", Result: "restarted"})
	says("PATCH "+nodecall.KeySettingsPath, api.KeyChange{Key: "list", Result: "set"})
	mux.HandleFunc("/", agree)
	mux.HandleFunc("GET /v1/ring", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", api.TypeRing)
		_, _ = w.Write(ringAt(server.Listener.Addr().String()).Encode())
	})
	return server.URL
}

// agree responds with a change, unless the actor asks for another result. To a read, the response says that there is nothing.
func agree(w http.ResponseWriter, r *http.Request) {
	changed := api.ChangeResponse{Change: 12, Version: fakecontrol.Version}
	switch r.Header.Get(api.HeaderActor) {
	case "unconfirmed":
		changed.Note = "recorded; these nodes learn of it with their next beat: n1"
	case "repeating":
		changed.Change = 0
	}
	fakecontrol.Respond(w, changed)
}

// ringAt returns a ring with state whose only node has an address.
func ringAt(address string) *ring.View {
	settings := fakecontrol.Settings
	settings.State = api.StateManaged
	table := ring.NewTable(fakecontrol.Cluster, api.SlotBitsMin, 1)
	table.Version, table.Nodes = fakecontrol.Version, []ring.Node{{ID: "n1", Address: address, Status: ring.StatusUp}}
	for slot := range table.Bits.Slots() {
		table.Epochs[slot], table.Owners[slot] = 1, 0
	}
	view, err := ring.NewView(settings, table)
	if err != nil {
		panic(err)
	}
	return view
}
