package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/duo"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

var _ nodesvc.Checker = (*rooms)(nil)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSumMoves(t *testing.T) {
	c := duo.Start(t, "path:/rooms/{key}/", openRooms, routes)
	c.Send("POST", "/rooms/blue/add", "5")
	c.Move("blue")
	if status, got := c.Send("POST", "/rooms/blue/add", "2"); status != 200 || got != "7\n" {
		t.Errorf("%d %s, want 7", status, got)
	}
}

// openNode runs the service as the only node of a cluster. Without a data directory it keeps its state in memory.
func openNode(t *testing.T, dataDir string) (url string, stop func()) {
	t.Helper()
	control, err := solo.New("path:/rooms/{key}")
	if err != nil {
		t.Fatal(err)
	}
	rooms := newRooms()
	config := nodesvc.NewConfig()
	config.ID, config.ControlPlane, config.DataDir = solo.Node, control, dataDir
	config.Advertise, config.Service = "127.0.0.1:1", rooms
	node, err := nodesvc.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(node.Guard(routes(node, rooms)))
	stop = sync.OnceFunc(func() {
		server.Close()
		ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
		defer cancel()
		if err := node.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return server.URL, stop
}

// send sends a request as a proxy would, and repeats it until the node holds the slot.
func send(t *testing.T, method, url, room, path, body string) (status int, text string) {
	t.Helper()
	wait.For(t, "the node to serve", func() bool {
		request, err := http.NewRequest(method, url+"/rooms/"+room+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set(api.HeaderKey, room)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(response.Body)
		if err = errors.Join(err, response.Body.Close()); err != nil {
			t.Fatal(err)
		}
		status, text = response.StatusCode, strings.TrimSpace(string(content))
		return status != http.StatusServiceUnavailable && status != http.StatusMisdirectedRequest
	})
	return status, text
}

func TestCounter(t *testing.T) {
	url, _ := openNode(t, "")
	f := func(method, room, path, body string, wantStatus int, want string) {
		t.Helper()
		if status, got := send(t, method, url, room, path, body); status != wantStatus || !strings.Contains(got, want) {
			t.Errorf("%s %s%s: %d %s, want %d %s", method, room, path, status, got, wantStatus, want)
		}
	}
	f("GET", "blue", "", "", 200, "0")
	f("POST", "blue", "/add", "5", 200, "5")
	f("POST", "blue", "/add", "-2", 200, "3")
	f("POST", "red", "/add", "7", 200, "7")
	f("GET", "blue", "", "", 200, "3")
	f("POST", "blue", "/add", "many", 400, "whole number")
	f("GET", "blue", "/sub", "", 404, "")

	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for range 20 {
				send(t, "POST", url, "green", "/add", "1")
			}
		})
	}
	clients.Wait()
	f("GET", "green", "", "", 200, "160")
}

// With a data directory the node keeps the sums on disk; the service itself has no code for that.
func TestSumsSurviveRestart(t *testing.T) {
	dataDir := t.TempDir()
	for want := 1; want <= 3; want++ {
		url, stop := openNode(t, dataDir)
		if status, got := send(t, "POST", url, "blue", "/add", "1"); status != 200 || got != fmt.Sprint(want) {
			t.Errorf("%d %s, want %d", status, got, want)
		}
		stop()
	}
}

// A snapshot that cannot be read is rejected, and the slot keeps its state.
func TestBadSnapshotIsRejected(t *testing.T) {
	url, _ := openNode(t, "")
	if status, got := send(t, "POST", url, "blue", "/add", "5"); status != 200 {
		t.Fatalf("%d %s", status, got)
	}
	for slot := range 1 << api.SlotBitsMin {
		request, err := http.NewRequest("PUT", fmt.Sprintf("%s%sslots/%d/state?over=true", url, nodesvc.InternalPrefix, slot), strings.NewReader(`{"blue":`))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set(api.HeaderActor, "ann")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		if err := response.Body.Close(); err != nil || response.StatusCode != http.StatusBadRequest {
			t.Fatalf("slot %d: %d, %v", slot, response.StatusCode, err)
		}
	}
	if status, got := send(t, "GET", url, "blue", "", ""); status != 200 || got != "5" {
		t.Errorf("%d %s, want 5", status, got)
	}
}

func TestSnapshots(t *testing.T) {
	from, to := newRooms(), newRooms()
	for _, record := range []string{`{"room":"b","number":2}`, `{"room":"a","number":1}`} {
		if _, err := from.Apply(7, []byte(record)); err != nil {
			t.Fatal(err)
		}
	}
	var state, again bytes.Buffer
	if err := errors.Join(from.Snapshot(7, &state), to.Restore(7, bytes.NewReader(state.Bytes())), to.Snapshot(7, &again)); err != nil {
		t.Fatal(err)
	}
	if state.String() != `{"a":1,"b":2}` || again.String() != state.String() {
		t.Errorf("%s, then %s", state.String(), again.String())
	}
	if err := to.Restore(7, strings.NewReader(`{"a":`)); err == nil || to.sum(7, "a") != 0 {
		t.Errorf("a truncated snapshot: %v", err)
	}
	for _, garbage := range []string{"", "{", `{"a":"b"}`, `{"a":1} {"a":2}`, "sums"} {
		if err := to.Check(7, strings.NewReader(garbage)); err == nil {
			t.Errorf("%q is accepted as a snapshot", garbage)
		}
	}
	if err := to.Check(7, bytes.NewReader(state.Bytes())); err != nil {
		t.Error(err)
	}
	if err := from.Drop(7); err != nil || from.sum(7, "b") != 0 {
		t.Errorf("dropped: %v", err)
	}
}

func TestRoomIsCopiedAndDeleted(t *testing.T) {
	r := newRooms()
	r.sums[1] = map[string]int64{"blue": -5, "red": 7}
	install := func(image io.Reader) {
		for record, err := range r.Install(1, []byte("red"), image) {
			if _, errApply := r.Apply(1, record); err != nil || errApply != nil {
				t.Fatal(err, errApply)
			}
		}
	}
	var image bytes.Buffer
	view, err := r.ViewKey(1, []byte("blue"))
	if err == nil {
		_, err = view.WriteTo(&image)
	}
	if install(&image); err != nil || r.sum(1, "red") != -5 {
		t.Errorf("the copy: %d, %v", r.sum(1, "red"), err)
	}
	install(nil)
	var left []string
	for room := range r.Keys(1) {
		left = append(left, string(room.Key))
	}
	if _, err := r.Key(1, []byte("red")); err == nil || fmt.Sprint(left) != "[blue]" {
		t.Errorf("after the deletion: %v, %v", left, err)
	}
}
