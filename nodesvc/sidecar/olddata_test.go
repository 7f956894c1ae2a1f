//go:build linux

package sidecar

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/tests/wait"
)

// newRing is a real control plane that has no nodes yet.
type newRing struct {
	t       *testing.T
	address string
	client  *client.Client
}

func startRing(t *testing.T, state api.State) newRing {
	config := controlplane.NewConfig()
	config.Listen, config.RaftListen, config.DataDir = "127.0.0.1:0", "127.0.0.1:0", t.TempDir()
	config.Settings.State, config.Settings.SlotBits = state, api.SlotBitsMin
	config.PlanDelay, config.Logger = 100*time.Millisecond, slog.New(slog.DiscardHandler)
	member, err := controlplane.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = member.Close(context.Background()) })
	wait.For(t, "the member", func() bool { return member.Ready() == nil })
	control, err := client.New(client.Config{Members: []string{member.APIAddr()}, Actor: "test"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(control.Close)
	return newRing{t, member.APIAddr(), control}
}

func (r newRing) config(id api.NodeID, service http.Handler) Config {
	server := httptest.NewServer(service)
	r.t.Cleanup(server.Close)
	config := testConfig(nil, server.Listener.Addr().String())
	config.Node.ID, config.Node.Control, config.Node.DataDir = id, []string{r.address}, r.t.TempDir()
	config.Node.TTL, config.Node.DiskReserve, config.HealthPath = wait.Limit, 1, ""
	return config
}

func (r newRing) withHooks(id api.NodeID, service *slotStates) Config {
	config := r.config(id, service)
	config.Hooks = true
	return config
}

// withFiles returns the configuration of a node with databases and uploads below a directory, which has some files already.
func (r newRing) withFiles(id api.NodeID, names ...string) (config Config, dir string) {
	config, dir = r.config(id, http.NotFoundHandler()), r.t.TempDir()
	config.SQLite, config.Files, config.Caches = dir+"/{key}.db", dir+"/uploads/{key}/", new(false)
	for _, name := range names {
		withFiles{perKey: perKey{t: r.t}, root: dir}.write(name, "old")
	}
	return config, dir
}

func (r newRing) join(config Config) *Sidecar {
	r.t.Helper()
	sidecar := openSidecar(r.t, config)
	wait.For(r.t, "the registration", func() bool { return sidecar.node.IsRegistered() || sidecar.Err() != nil })
	if err := sidecar.Err(); err != nil {
		r.t.Fatal(err)
	}
	return sidecar
}

func (r newRing) wantRefused(config Config, want string) {
	r.t.Helper()
	sidecar := openSidecar(r.t, config)
	wait.For(r.t, "the refusal", func() bool { return sidecar.node.IsRegistered() || sidecar.Err() != nil })
	if err := sidecar.Err(); api.CodeOf(err) != api.CodeExistingData || !strings.Contains(err.Error(), want) {
		r.t.Fatalf("%v, want %q", err, want)
	}
	closeSidecar(r.t, sidecar)
}

// slotStates is a service with hooks.
type slotStates struct{ sync.Map }

func holdingSlots(from, to int) *slotStates {
	s := new(slotStates)
	for slot := from; slot < to; slot++ {
		s.Store(fmt.Sprint(slot), "old")
	}
	return s
}

func (s *slotStates) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	slot := path.Base(r.URL.Path)
	switch state, exists := s.Load(slot); {
	case r.Method == http.MethodPut:
		body, _ := io.ReadAll(r.Body)
		s.Store(slot, string(body))
	case r.Method == http.MethodDelete:
		s.Delete(slot)
	case exists:
		_, _ = io.WriteString(w, state.(string))
	}
}

func (s *slotStates) count() (slots int) {
	for range s.Range {
		slots++
	}
	return slots
}

func TestFullServiceWithHooks(t *testing.T) {
	t.Parallel()
	r := startRing(t, api.StateHooks)
	full, empty, late := holdingSlots(0, 200), holdingSlots(0, 0), holdingSlots(190, 256)
	r.join(r.withHooks("n1", full))
	r.join(r.withHooks("n2", empty))
	r.wantRefused(r.withHooks("n3", late), "66 slots")
	if _, err := r.client.Drain(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "all state to move", func() bool { return full.count() == 0 && empty.count() == 200 })
	if late.count() != 66 {
		t.Errorf("the refused service has %d slots", late.count())
	}
}

// A node that is still asking its service must not get slots.
func TestSurveyIsNoRegistration(t *testing.T) {
	t.Parallel()
	r := startRing(t, api.StateNone)
	_, refusal := r.client.Register(t.Context(), api.Registration{ID: "n1", Address: "127.0.0.1:1", Surveying: true})
	if list, err := r.client.Nodes(t.Context()); api.CodeOf(refusal) != api.CodeExistingData || err != nil || len(list.Nodes) > 0 {
		t.Errorf("%v; %+v, %v", refusal, list, err)
	}
}

func TestNodeWithOldFilesStaysAlone(t *testing.T) {
	t.Parallel()
	r := startRing(t, api.StateManaged)
	full, dir := r.withFiles("n1", "ann.db", "uploads/bob/photo")
	empty, _ := r.withFiles("n2")
	closeSidecar(t, r.join(full))
	r.wantRefused(empty, "node n1 has files")
	first := r.join(full)
	r.wantRefused(empty, "node n1 has files")
	awaitSlots(t, first)
	if got, err := try("GET", first.Addr(), "/", nil, api.HeaderKey+": ann"); err != nil || !strings.Contains(got.body, "stead import") {
		t.Errorf("%+v, %v", got, err)
	}
	if err := os.Remove(filepath.Join(dir, "ann.db")); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the node to have replicated the uploads", first.node.Membership.HasJoined)
	if got, err := try("GET", first.Addr(), "/", nil, api.HeaderKey+": ann"); err != nil || got.status != http.StatusNotFound {
		t.Errorf("the service should have responded: %+v, %v", got, err)
	}
	r.join(empty)
	for _, name := range []string{"eve.db", "uploads/eve/photo"} {
		late, dir := r.withFiles("n3", name)
		r.wantRefused(late, filepath.Join(dir, strings.TrimSuffix(name, "/photo")))
		if content, err := os.ReadFile(filepath.Join(dir, name)); string(content) != "old" {
			t.Errorf("%s has %q, %v", name, content, err)
		}
	}
}
