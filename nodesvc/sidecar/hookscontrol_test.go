package sidecar

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// hooksControl is the control plane of a cluster of state hooks with one node.
type hooksControl struct {
	*testControl
	stores chan api.StoreID // receives the node's store when it registers
}

func newHooksControl(t *testing.T) *hooksControl {
	t.Helper()
	return newControlOf(t, api.StateHooks)
}

func newControlOf(t *testing.T, state api.State) *hooksControl {
	t.Helper()
	control := &hooksControl{newTestControl(), make(chan api.StoreID, 1)}
	settings := control.View().Settings
	settings.State = state
	view, err := ring.NewView(settings, control.View().Table)
	if err != nil {
		t.Fatal(err)
	}
	control.SetView(view)
	return control
}

func (c *hooksControl) Register(ctx context.Context, r api.Registration) (api.RegisterResponse, error) {
	got, err := c.testControl.Register(ctx, r)
	got.Cursor = api.SlotCursor{Generation: 1, Index: 10}
	select {
	case c.stores <- r.StoreID:
	default:
	}
	return got, err
}

func (c *hooksControl) WatchSlots(ctx context.Context, onFeed func(api.SlotFeed)) error {
	select {
	case store := <-c.stores:
		table := c.View().Table
		feed := api.SlotFeed{
			Cluster: table.Cluster, Version: table.Version, Cursor: api.SlotCursor{Generation: 1, Index: 11}, Full: true,
			Settings: c.View().Settings, Nodes: []api.SlotNode{{ID: solo.Node, Address: "127.0.0.1:1", Store: store, Status: api.NodeUp}},
		}
		for slot := range table.Epochs {
			feed.Slots = append(feed.Slots, api.SlotConfig{
				Slot: api.Slot(slot), Epoch: table.Epochs[slot], Primary: solo.Node, Want: []api.NodeID{solo.Node},
				ISR: []api.Replica{{Node: solo.Node, Store: store}},
			})
		}
		onFeed(feed)
	case <-ctx.Done():
	}
	<-ctx.Done()
	return ctx.Err()
}

// With hooks, the service receives the slot of each request. Clients cannot use the hooks.
func TestSidecarWithHooks(t *testing.T) {
	config := testConfig(nil, startPythonService(t))
	control := newHooksControl(t)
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
	h := newHooks(t, config.Upstream)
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
