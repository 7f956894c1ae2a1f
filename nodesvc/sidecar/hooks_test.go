package sidecar

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	_ nodesvc.Durable   = (*hooks)(nil)
	_ nodesvc.Rehearser = (*hooks)(nil)
)

// newHooks returns the hooks of a service that listens already.
func newHooks(t *testing.T, address string) *hooks {
	t.Helper()
	healthy, closing := make(chan struct{}), make(chan struct{})
	close(healthy)
	dir := t.TempDir()
	applied, err := openApplied(filepath.Join(dir, appliedName))
	if err != nil {
		t.Fatal(err)
	}
	transport := newForwarder(address, nil)
	t.Cleanup(transport.close)
	return &hooks{
		base: "http://" + address + slotsPath, client: &http.Client{Transport: transport},
		pauseMax: wait.Limit, healthy: healthy, closing: closing, dir: dir, applied: applied,
	}
}

// startPythonService starts examples/hooks/app.py, and waits until it is healthy.
func startPythonService(t *testing.T) (address string) {
	t.Helper()
	address = cluster.FreeAddress(t)
	_, port, _ := strings.Cut(address, ":")
	child := exec.Command(cluster.Python(t), "../../examples/hooks/app.py", port, t.TempDir())
	if err := child.Start(); err != nil {
		t.Skip("python3 is not installed")
	}
	t.Cleanup(func() {
		_ = child.Process.Kill()
		_ = child.Wait()
	})
	wait.For(t, "the Python service", func() bool {
		got, err := try("GET", address, "/healthz", nil)
		return err == nil && got.status == http.StatusOK
	})
	return address
}

// exportSlot returns the state of a slot.
func exportSlot(t *testing.T, h *hooks, slot api.Slot) []byte {
	t.Helper()
	var state bytes.Buffer
	if err := h.Snapshot(slot, &state); err != nil {
		t.Fatal(err)
	}
	return state.Bytes()
}

// A slot is moved from one service to another, with the data of all its keys.
func TestMoveSlotWithHooks(t *testing.T) {
	from, to := startPythonService(t), startPythonService(t)
	source, target := newHooks(t, from), newHooks(t, to)
	slot := "Stead-Slot: 7"
	notes := func(address, tenant, slot string) string {
		t.Helper()
		got, err := try("GET", address, "/notes/"+tenant, nil, slot)
		if err != nil || got.status != http.StatusOK {
			t.Fatalf("%+v, %v", got, err)
		}
		return got.body
	}
	for _, tenant := range []string{"acme", "emca"} {
		for _, text := range []string{"one", "two"} {
			if got, err := try("POST", from, "/notes/"+tenant, strings.NewReader(tenant+text), slot); err != nil || got.status != http.StatusOK {
				t.Fatalf("%+v, %v", got, err)
			}
		}
	}
	state := exportSlot(t, source, 7)
	if len(state) == 0 || !bytes.Equal(exportSlot(t, source, 7), state) {
		t.Fatalf("two exports differ; one has %d bytes", len(state))
	}
	if err := errors.Join(source.Rehearse(7), target.RestoreAt(7, 3, bytes.NewReader(state)), source.Drop(7)); err != nil {
		t.Fatal(err)
	}
	if got := notes(to, "acme", slot) + notes(to, "emca", slot); got != "acmeone\nacmetwo\nemcaone\nemcatwo\n" {
		t.Errorf("the other service has %q", got)
	}
	if len(exportSlot(t, source, 7)) != 0 {
		t.Error("the slot was not deleted")
	}
	if seq, err := target.Applied(7); seq != 3 || err != nil {
		t.Errorf("applied %d, %v", seq, err)
	}
	stored, err := openApplied(filepath.Join(target.dir, appliedName))
	if err != nil || stored.get(7) != 3 || stored.get(8) != 0 {
		t.Errorf("the file has %+v, %v", stored, err)
	}
	if err := errors.Join(target.Restore(7, strings.NewReader("")), target.Drop(9)); err != nil || len(exportSlot(t, target, 7)) != 0 {
		t.Errorf("after restoring an empty state: %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(target.dir, importPattern)); len(left) != 0 {
		t.Errorf("temporary files remain: %v", left)
	}
}

// Errors of the service are returned, and an incomplete export is one.
func TestHooksErrors(t *testing.T) {
	f := func(want string, do func(*hooks) error, serve http.HandlerFunc) {
		t.Helper()
		server := httptest.NewServer(serve)
		defer server.Close()
		h := newHooks(t, strings.TrimPrefix(server.URL, "http://"))
		if err := do(h); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	export := func(h *hooks) error { return h.Snapshot(7, io.Discard) }
	broken := func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "disk failed", http.StatusInternalServerError)
	}
	f("GET /.stead/slots/7 returned 500 Internal Server Error: disk failed", export, broken)
	f("cannot import slot 7: PUT", func(h *hooks) error { return h.Restore(7, strings.NewReader("x")) }, broken)
	f("cannot delete slot 7: DELETE", func(h *hooks) error { return h.Drop(7) }, broken)
	f("neither Content-Length nor chunks", export, respondRaw("HTTP/1.0 200 OK\r\n\r\npart"))
	f("unexpected EOF", export, respondRaw("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\npart"))
	f("unexpected EOF", export, respondRaw("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\npart\r\n"))
	rehearse := func(h *hooks) (err error) {
		h.pauseMax = 200 * time.Millisecond
		wait.For(t, "an attempt in which bytes arrive", func() bool {
			err = h.Rehearse(7)
			return err == nil || strings.Contains(err.Error(), "4 bytes")
		})
		return err
	}
	f("--move-pause-max 200ms, in which 4 bytes arrived", rehearse,
		func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, "part")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})
	if _, err := newHooks(t, "127.0.0.1:1").Apply(7, nil); !errors.Is(err, nodesvc.ErrBroken) {
		t.Errorf("Apply returned %v", err)
	}
}

// respondRaw returns a handler that sends a response byte by byte as it is written here, and closes the connection.
func respondRaw(response string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		connection, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			panic(err)
		}
		_, _ = io.WriteString(connection, response)
		_ = connection.Close()
	}
}

// Requests to the service have the number of the slot, and imports a Content-Length.
func TestHooksRequests(t *testing.T) {
	var mu sync.Mutex
	var got []string
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		got = append(got, r.Method+" "+r.URL.Path+" "+r.Header.Get("Stead-Slot")+" "+strconv.FormatInt(r.ContentLength, 10)+" "+string(body))
	}))
	defer server.Close()
	h := newHooks(t, strings.TrimPrefix(server.URL, "http://"))
	if err := errors.Join(h.Restore(12, strings.NewReader("state")), h.Drop(4095), h.Snapshot(0, io.Discard)); err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	defer mu.Unlock()
	want := "PUT /.stead/slots/12 12 5 state|DELETE /.stead/slots/4095 4095 0 |GET /.stead/slots/0 0 0 "
	if strings.Join(got, "|") != want {
		t.Errorf("%q", got)
	}
}
