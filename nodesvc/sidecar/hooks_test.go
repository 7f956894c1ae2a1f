package sidecar

import (
	"bytes"
	"errors"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/forward"
	"github.com/stead-io/stead/nodesvc/internal/state/hooks"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// With hooks, the service receives the slot of each request. Clients cannot use the hooks.
func TestSidecarWithHooks(t *testing.T) {
	config := testConfig(nil, startPythonService(t))
	control := solo.NewStateful(api.StateHooks)
	config.Node.ControlPlane, config.Node.DataDir, config.Hooks = control, t.TempDir(), true
	sidecar := openSidecar(t, config)
	var got response
	wait.For(t, "the first write", func() bool {
		var err error
		if got, err = try("POST", sidecar.Addr(), "/notes/acme", strings.NewReader("hello")); err != nil {
			t.Fatal(err)
		}
		return got.status == http.StatusOK
	})
	if got.body != "hello\n" || got.header.Get(api.HeaderEpoch) != "1" {
		t.Fatalf("%+v", got)
	}
	slot := control.View().Slot([]byte("acme"))
	h := newHooks(t, config.Upstream, "")
	if len(exportSlot(t, h, slot)) == 0 || len(exportSlot(t, h, slot+1)) != 0 {
		t.Error("the note is not in its slot")
	}
	if got := get(t, sidecar.Addr(), "/.stead/slots/"); got.status != http.StatusNotFound && got.status != http.StatusForbidden {
		t.Errorf("a client can use the hooks: %+v", got)
	}
	hook := "/.stead/slots/" + strconv.Itoa(int(slot)) // http.server removes the second slash of //.stead
	if got, err := try("DELETE", sidecar.Addr(), "/"+hook, nil); err != nil || got.status != http.StatusNotFound {
		t.Errorf("a client can use the hooks: %+v, %v", got, err)
	}
	if len(exportSlot(t, h, slot)) == 0 {
		t.Error("a client has deleted a slot")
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

// newHooks returns the hooks of a service that listens already.
func newHooks(t *testing.T, address, dataDir string) *hooks.Service {
	t.Helper()
	healthy, transport := make(chan struct{}), forward.New(address)
	close(healthy)
	t.Cleanup(transport.Close)
	h, err := hooks.Open(hooks.Config{Host: address, Transport: transport, Dial: transport.Dial, DataDir: dataDir, PauseMax: wait.Limit, Healthy: healthy})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// exportSlot returns the state of a slot.
func exportSlot(t *testing.T, h *hooks.Service, slot api.Slot) []byte {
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
	dir := t.TempDir()
	source, target := newHooks(t, from, ""), newHooks(t, to, dir)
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
	if err := errors.Join(source.Assigned([]api.Slot{7}), source.Rehearse(7), target.RestoreAt(7, 3, bytes.NewReader(state)), source.Drop(7)); err != nil {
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
	if left, _ := filepath.Glob(filepath.Join(dir, "import-*")); len(left) != 0 {
		t.Errorf("temporary files remain: %v", left)
	}
	reopened := newHooks(t, to, dir)
	for slot, want := range map[api.Slot]ownership.Seq{7: 3, 8: 0} {
		if seq, err := reopened.Applied(slot); seq != want || err != nil {
			t.Errorf("the file has %d for slot %d, %v", seq, slot, err)
		}
	}
	if err := errors.Join(target.Restore(7, strings.NewReader("")), target.Drop(9)); err != nil || len(exportSlot(t, target, 7)) != 0 {
		t.Errorf("after restoring an empty state: %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "import-*")); len(left) != 0 {
		t.Errorf("temporary files remain: %v", left)
	}
}
