package keyusage

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

type nodeAt struct {
	testNode
	level int
}

func (n *nodeAt) Level() int { return n.level }

// floors is a node that can be killed.
type floors struct {
	*Book
	t    *testing.T
	node *nodeAt
}

func newFloors(t *testing.T, level int) *floors {
	store, err := keystate.Open("", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	f := &floors{t: t, node: &nodeAt{testNode{store: store}, level}}
	f.kill()
	f.write("ann", dirstore.Tally{})
	return f
}

func (f *floors) kill() { f.Book = NewBook(f.node, f.node.store) }

func (f *floors) wake(key string) *Meter {
	m := f.Meter(f.t.Context(), 1, []byte(key))
	m.Recover()
	return m
}

func (f *floors) write(key string, tally dirstore.Tally) {
	stored, err := dirstore.Open(f.Store, 1, []byte(key))
	if err != nil {
		f.t.Fatal(err)
	}
	defer stored.Close()
	draft := stored.Index.NewDraft(dirstore.FormPlain, 0, dirstore.Origin{})
	draft.Tally = tally
	record, err := draft.Finish(f.Store.NewCommit(1, []byte(key), nil))
	if err == nil {
		_, err = f.Store.Apply(1, record)
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// post is a request of ann that writes, and gets its response.
func (f *floors) post(m *Meter) Note {
	r := m.Request()
	defer r.End()
	r.MayWrite()
	note := m.Note()
	f.write("ann", note.Tally)
	note.Confirm()
	r.Count(1, 0, 0)
	return note
}

func (f *floors) want(when, key string, want int64) {
	f.t.Helper()
	now := time.Now()
	lives, _, err := f.report(1, keylist.UsageQuery{Key: []byte(key), From: now.AddDate(0, 0, -5), To: now.AddDate(0, 0, 1)}, now)
	var got int64
	for _, raw := range lives {
		var usage api.KeyUsage
		_ = json.Unmarshal(raw, &usage)
		for _, count := range usage.Requests {
			got += count
		}
	}
	if got != want || err != nil {
		f.t.Fatalf("%s: %d requests, want %d: %v", when, got, want, err)
	}
}

func TestRequestsSurviveWithWrites(t *testing.T) {
	f := newFloors(t, api.TallyLevel)
	m := f.wake("ann")
	m.readAt = m.readAt.AddDate(0, 0, -1)
	first := f.post(m)
	m.Watch(nil) // it reads the meter, as the end of a day does
	f.post(m)
	f.want("before the kill", "ann", 2)
	f.kill()
	f.want("after the kill", "ann", 2)

	m = f.wake("ann")
	f.post(m)
	f.kill()
	f.want("after a kill before the recovered requests are stored", "ann", 3)

	m = f.wake("ann")
	unanswered := m.Request()
	unanswered.MayWrite()
	last := f.post(m)
	unanswered.End()
	m.Close()
	f.kill()
	f.want("after a stop", "ann", 5)

	f.write("ann", first.Tally)
	f.want("after a restore", "ann", 5)
	f.write("copy", last.Tally)
	f.want("in a copy", "copy", 0)
}

func TestNoFloorBelowItsLevel(t *testing.T) {
	f := newFloors(t, api.TallyLevel-1)
	if note := f.post(f.wake("ann")); note.Tally != (dirstore.Tally{}) {
		t.Error(note)
	}
	f.want("awake", "ann", 1)
}

// The layout is stored, and never changes.
func TestLayoutOfFloor(t *testing.T) {
	tally := encodeFloor(ownerOf(nil), rows{{day: 1}, {day: 2, used: [counters]int64{3}}, {day: 4, used: [counters]int64{5}}})
	if got, want := fmt.Sprintf("%x", tally), "e3b0c44298fc1c14"+"00000002"+"0000000000000003"+"00000004"+"0000000000000005"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
