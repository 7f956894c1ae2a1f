package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/duo"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

var (
	_ nodesvc.Durable = (*store)(nil)
	_ nodesvc.Checker = (*store)(nil)
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestNotesMove(t *testing.T) {
	c := duo.Start(t, "path:/notes/{key}", openNotes, routes)
	for _, text := range []string{"first", "second"} {
		c.Send("POST", "/notes/acme", text)
		c.Move("acme")
	}
	if status, got := c.Send("GET", "/notes/acme", ""); status != 200 || !regexp.MustCompile(`^\S+ first\n\S+ second\n$`).MatchString(got) {
		t.Errorf("%d %q", status, got)
	}
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func mustOpen(t *testing.T, dir string) *store {
	t.Helper()
	s, err := openStore(dir)
	check(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// apply applies the records of a slot that follow those which the store has, up to last.
func apply(t *testing.T, s *store, slot api.Slot, last ownership.Seq) {
	t.Helper()
	applied, err := s.Applied(slot)
	check(t, err)
	for seq := applied + 1; seq <= last; seq++ {
		record, err := json.Marshal(note{Key: []byte{0xff, byte(seq % 3)}, Time: "noon", Text: fmt.Sprint("note ", seq)})
		check(t, err)
		_, err = s.ApplyAt(slot, seq, record)
		check(t, err)
	}
}

func stateOf(t *testing.T, s *store, slot api.Slot) string {
	t.Helper()
	var state bytes.Buffer
	check(t, s.Snapshot(slot, &state))
	return state.String()
}

// withNode runs the service as the only node of a cluster, while test runs.
func withNode(t *testing.T, dir string, test func(http.Handler)) {
	control, err := solo.New("path:/notes/{key}")
	check(t, err)
	store := mustOpen(t, filepath.Join(dir, "notes"))
	config := nodesvc.NewConfig()
	config.ID, config.ControlPlane, config.DataDir = solo.Node, control, dir
	config.Advertise, config.Service = "127.0.0.1:1", store
	node, err := nodesvc.Open(config)
	check(t, err)
	defer func() { check(t, node.Close(t.Context()), store.Close()) }()
	test(node.Guard(routes(node, store)))
}

// Each key has its own notes, in order, also after a restart.
func TestNotes(t *testing.T) {
	f := func(service http.Handler, method, key, body string, status int, want string) {
		t.Helper()
		var got *httptest.ResponseRecorder
		wait.For(t, "the node to serve", func() bool {
			request := httptest.NewRequest(method, "/notes/"+key, strings.NewReader(body))
			request.Header.Set(api.HeaderKey, key) // as a proxy would
			got = httptest.NewRecorder()
			service.ServeHTTP(got, request)
			return got.Code != http.StatusServiceUnavailable && got.Code != http.StatusMisdirectedRequest
		})
		if got.Code != status || !regexp.MustCompile(want).MatchString(got.Body.String()) {
			t.Errorf("%s %s: %d %q, want %d %q", method, key, got.Code, got.Body, status, want)
		}
	}
	dir := t.TempDir()
	withNode(t, dir, func(service http.Handler) {
		f(service, "POST", "acme", "one", 200, "^$")
		f(service, "POST", "acme", "two", 200, "^$")
		f(service, "POST", "acme", strings.Repeat("x", textMax+1), 400, "at most")
		f(service, "GET", "emca", "", 200, "^$")
	})
	withNode(t, dir, func(service http.Handler) {
		f(service, "GET", "acme", "", 200, `^\S+Z one\n\S+Z two\n$`)
	})
}

// Replicas that applied the same records have the same snapshot. So has one that began with a snapshot.
func TestReplicasAgree(t *testing.T) {
	primary, joined := mustOpen(t, t.TempDir()), mustOpen(t, t.TempDir())
	apply(t, primary, 7, 10)
	apply(t, joined, 7, 2)
	apply(t, joined, 8, 5)
	check(t, joined.RestoreAt(7, 10, strings.NewReader(stateOf(t, primary, 7))), joined.Drop(8))
	apply(t, primary, 7, 20)
	apply(t, joined, 7, 20)
	if got, want := stateOf(t, joined, 7), stateOf(t, primary, 7); got != want || strings.Count(got, "note ") != 20 {
		t.Errorf("got %s, want %s", got, want)
	}
	if seq, err := joined.Applied(8); seq != 0 || err != nil || stateOf(t, joined, 8) != stateOf(t, primary, 8) {
		t.Errorf("the dropped slot is at record %d, %v", seq, err)
	}
}

// A crash can lose the end of the write-ahead log, but no part of a record. The later records lead to the same state again.
func TestReplayAfterCrash(t *testing.T) {
	s := mustOpen(t, t.TempDir())
	apply(t, s, 7, 20)
	file, fileErr := os.ReadFile(s.path)
	log, logErr := os.ReadFile(s.path + "-wal")
	check(t, fileErr, logErr)
	for kept := 0; kept <= len(log); kept += len(log) / 7 {
		path := filepath.Join(t.TempDir(), filepath.Base(s.path))
		check(t, os.WriteFile(path, file, 0o600), os.WriteFile(path+"-wal", log[:kept], 0o600))
		crashed := mustOpen(t, filepath.Dir(path))
		if apply(t, crashed, 7, 20); stateOf(t, crashed, 7) != stateOf(t, s, 7) {
			t.Errorf("with %d bytes of the log, the state differs", kept)
		}
	}
}

// Check refuses a bad snapshot. RestoreAt leaves the slot empty, and does not end the node.
func TestBadSnapshots(t *testing.T) {
	s := mustOpen(t, t.TempDir())
	apply(t, s, 7, 3)
	whole := stateOf(t, s, 7)
	check(t, s.Check(7, strings.NewReader(whole)))
	for _, bad := range []string{"", whole[:len(whole)-2], whole + whole, `[{"text": "no key"}]`} {
		if apply(t, s, 7, 3); s.Check(7, strings.NewReader(bad)) == nil || stateOf(t, s, 7) != whole {
			t.Errorf("Check accepts %q, or changes the slot", bad)
		}
		err := s.RestoreAt(7, 9, strings.NewReader(bad))
		if seq, _ := s.Applied(7); err == nil || errors.Is(err, nodesvc.ErrBroken) || seq != 0 || stateOf(t, s, 7) != stateOf(t, s, 8) {
			t.Errorf("RestoreAt of %q: %v, at record %d", bad, err, seq)
		}
	}
}
