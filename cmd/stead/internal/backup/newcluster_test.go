package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

func (f *fakeNode) Slots(context.Context) (api.SlotFeed, error) {
	feed := api.SlotFeed{Version: f.view.Table.Version, Settings: f.view.Settings}
	feed.Nodes = []api.SlotNode{{ID: "n1", Address: f.view.Table.Nodes[0].Address, Store: "new", Status: api.NodeUp}}
	for slot := range f.view.Table.Epochs {
		feed.Slots = append(feed.Slots, api.SlotConfig{Slot: api.Slot(slot), Primary: "n1", ISR: []api.Replica{{Node: "n1", Store: "new"}}})
	}
	if f.isLost {
		feed.Slots[3].ISR[0].Store = "old"
	}
	return feed, nil
}

func (f *fakeNode) ServiceSnapshot(context.Context) (io.ReadCloser, error) {
	entry, err := fsm.Encode(fsm.Header{}, fsm.Bootstrap{Cluster: f.view.Table.Cluster, Settings: f.view.Settings, Level: api.LevelSupported})
	if err != nil {
		return nil, err
	}
	state, _, err := fsm.Apply(fsm.New(), 1, entry)
	if err != nil {
		return nil, err
	}
	var encoded bytes.Buffer
	return io.NopCloser(&encoded), state.Encode(&encoded)
}

func (f *fakeNode) Rebuild(_ context.Context, snapshot io.ReadSeeker, _ int64) (api.ChangeResponse, error) {
	state, err := fsm.DecodeState(snapshot)
	if err == nil {
		f.view.Settings = state.Settings
	}
	return api.ChangeResponse{}, err
}

func (f *fakeNode) RecreateSlots(context.Context) (api.ChangeResponse, error) {
	f.isLost = false
	return api.ChangeResponse{}, nil
}

var otherKey = strings.Repeat("77", 16)

func TestRestoreIntoNewCluster(t *testing.T) {
	t.Parallel()
	path, want, to := backUpTen(t)
	to.view.Settings.HashKey, to.absences = otherKey, 2 // the members were started a moment ago
	if _, err := Restore(t.Context(), to.config(), path, Options{NewCluster: true}); err != nil || !maps.Equal(to.texts, want) {
		t.Errorf("%v, the slots have %q", err, to.texts)
	}
}

// TestRestoreChecksFirst: neither the settings nor a slot change if anything is wrong, even with the last slot.
func TestRestoreChecksFirst(t *testing.T) {
	t.Parallel()
	f := func(want string, options Options, spoil func(path string, to *fakeNode)) {
		t.Helper()
		path, _, to := backUpTen(t)
		if options.NewCluster {
			to.view.Settings.HashKey = otherKey
		}
		spoil(path, to)
		key, texts, isLost := to.view.Settings.HashKey, maps.Clone(to.texts), to.isLost
		_, err := Restore(t.Context(), to.config(), path, options)
		if err == nil || !strings.Contains(err.Error(), want) || to.view.Settings.HashKey != key || !maps.Equal(to.texts, texts) || to.isLost != isLost {
			t.Errorf("%v, want %q; the slots have %q", err, want, to.texts)
		}
	}
	manifest := func(change func(*Manifest)) func(string, *fakeNode) {
		return func(path string, _ *fakeNode) {
			m, err := Read(path)
			change(&m)
			if err = errors.Join(err, directory(path).write(manifestName, m)); err != nil {
				t.Fatal(err)
			}
		}
	}
	truncate := func(name string) func(string, *fakeNode) {
		return func(path string, _ *fakeNode) { _ = os.Truncate(filepath.Join(path, name), 3) }
	}
	fresh, over := Options{NewCluster: true}, Options{Over: true}
	f("has changed", fresh, truncate("00009.state"))
	f("cannot use the snapshot", fresh, truncate(snapshotName))
	f("has no snapshot", fresh, manifest(func(m *Manifest) { m.Snapshot = "" }))
	f("another hash key", fresh, manifest(func(m *Manifest) { m.Geometry.HashKey = "00" }))
	f("not empty", fresh, func(_ string, to *fakeNode) { to.texts["200"] = "of a client" })
	f("of another service", fresh, func(_ string, to *fakeNode) { to.refused = "saved 0" })
	f("lists 255", over, manifest(func(m *Manifest) { m.Slots = slices.Delete(m.Slots, 9, 10) }))
	f("lacks slot 9", over, manifest(func(m *Manifest) { m.Slots[9] = m.Slots[8] }))
	f("of another service", over, func(_ string, to *fakeNode) { to.refused, to.isLost = "saved 9", true })
	f("were replaced", Options{}, func(_ string, to *fakeNode) { to.isLost = true })
	f("needs about", fresh, func(_ string, to *fakeNode) { to.store = withRoom(100, 0) })
	f("needs about", over, func(_ string, to *fakeNode) { to.store = withRoom(100, 30) })
	f("no history", over, func(_ string, to *fakeNode) { to.recordErr = errors.New("no history") })
}

func TestRestoreOfLostSlots(t *testing.T) {
	t.Parallel()
	path, want, to := backUpTen(t)
	to.isLost = true
	if _, err := Restore(t.Context(), to.config(), path, Options{Over: true}); err != nil || to.isLost || to.texts["3"] != want["3"] {
		t.Errorf("%v, slot 3 has %q", err, to.texts["3"])
	}
}

// TestRestoreWithHooks: a service with hooks has state without records.
func TestRestoreWithHooks(t *testing.T) {
	t.Parallel()
	f := newFakeNode(t, func(s *api.Settings) { s.State = api.StateHooks })
	f.texts["7"] = "seven"
	path := t.TempDir()
	if _, err := Create(t.Context(), f.config(), path); err != nil {
		t.Fatal(err)
	}
	f.texts["7"] = "newer"
	expectRefusals(t, f, path)
	delete(f.texts, "7")
	if _, err := Restore(t.Context(), f.config(), path, Options{}); err != nil || f.texts["7"] != "seven" {
		t.Errorf("%v, slot 7 has %q", err, f.texts["7"])
	}
}
