package kubernetes

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/kubernetes"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
)

// fixedSet is a StatefulSet with a number of replicas, or an error.
type fixedSet struct {
	replicas int
	err      error
}

func (f fixedSet) StatefulSet(context.Context, string) (set kubernetes.StatefulSet, err error) {
	set.Spec.Replicas = f.replicas
	return set, f.err
}

// TestStopNode: a node leaves for good only if its StatefulSet no longer has its pod.
func TestStopNode(t *testing.T) {
	status := api.NodeUp
	f := func(set fixedSet, id api.NodeID, want string) {
		t.Helper()
		var sent []string
		mux := http.NewServeMux()
		does := func(pattern, what string, value any) {
			mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
				if what != "" {
					sent = append(sent, what)
				}
				fakecontrol.Respond(w, value)
			})
		}
		ago := api.Duration(0)
		node := api.Node{ID: id, Status: status, LastBeat: &ago, Draining: true}
		feed := fakecontrol.Feed(34)
		feed.Slots = nil
		mux.HandleFunc("POST /v1/nodes/{id}/drain", func(w http.ResponseWriter, _ *http.Request) {
			if sent = append(sent, "drain"); len(sent) == 1 {
				api.NewProblem(api.CodeAmbiguous, "the leader has failed").WriteTo(w)
				return
			}
			fakecontrol.Respond(w, api.ChangeResponse{Change: 12, Version: fakecontrol.Version})
		})
		does("DELETE /v1/nodes/{id}", "remove", api.ChangeResponse{Change: 13, Version: fakecontrol.Version})
		does("GET /v1/nodes/{id}", "", node)
		does("GET /v1/nodes", "", api.NodeList{})
		does("GET /v1/proxies", "", api.ProxyList{})
		does("GET /v1/cluster", "wait", api.Cluster{Slots: map[api.SlotHealth]int{api.SlotSettled: 256}})
		does("GET /v1/slots", "", feed)
		stop := nodeStop{session: sessionWith(t, mux), sets: set, id: id, set: "shop-node", timeout: time.Minute}
		if err := stop.run(t.Context()); err != nil {
			t.Errorf("%s of %+v: %v", id, set, err)
		}
		if got := strings.Join(sent, " "); got != want {
			t.Errorf("%s of %+v: %q, want %q", id, set, got, want)
		}
	}
	f(fixedSet{replicas: 3}, "shop-node-2", "wait")
	f(fixedSet{replicas: 3}, "shop-node-3", "drain drain remove")
	f(fixedSet{replicas: 3}, "shop-node-10", "drain drain remove")
	f(fixedSet{replicas: 0}, "shop-node-2", "")
	f(fixedSet{replicas: 1}, "shop-node-0", "")
	f(fixedSet{err: kubernetes.ErrNotFound}, "shop-node-2", "")
	f(fixedSet{err: errors.New("forbidden")}, "shop-node-9", "wait")
	status = api.NodeSuspect
	f(fixedSet{replicas: 3}, "shop-node-2", "wait")
	status = api.NodeDown
	f(fixedSet{replicas: 3}, "shop-node-2", "")
	if err := (&nodeStop{id: "n"}).run(t.Context()); err == nil || !errors.As(err, new(exit.UsageError)) {
		t.Errorf("an id without a number: %v", err)
	}
}

// TestCopyProgram: the copy can be run, and replaces an earlier one.
func TestCopyProgram(t *testing.T) {
	path := filepath.Join(t.TempDir(), "stead")
	for range 2 {
		if err := copyProgram(path); err != nil {
			t.Fatal(err)
		}
	}
	own, _ := os.Executable()
	from, _ := os.Stat(own)
	to, err := os.Stat(path)
	if err != nil || to.Size() != from.Size() || to.Mode().Perm() != 0o755 {
		t.Errorf("the copy: %v, %v", to, err)
	}
	if copyProgram(filepath.Join(path, "stead")) == nil {
		t.Error("copied below a file")
	}
}

// TestAwaitRooms: the pod repeats its drain until the node has no slots, no other node can take them, or the time is over.
func TestAwaitRooms(t *testing.T) {
	f := func(kind api.Kind, refusal api.Code, drainsInTime, wantDrains int) {
		t.Helper()
		ctx, endTime := context.WithCancel(t.Context())
		defer endTime()
		var drains atomic.Int64
		mux := http.NewServeMux()
		mux.HandleFunc("GET /v1/nodes/n1", func(w http.ResponseWriter, _ *http.Request) {
			fakecontrol.Respond(w, api.Node{Registration: api.Registration{ID: "n1"}.WithKind(kind), Status: api.NodeUp, Slots: 1 - int(drains.Load())})
		})
		mux.HandleFunc("POST /v1/nodes/n1/drain", func(w http.ResponseWriter, r *http.Request) {
			if drains.Add(1) > int64(drainsInTime) {
				endTime()
			}
			if refusal != "" || r.URL.Query().Get("reason") != api.ReasonRestart {
				api.NewProblem(refusal, "no").WriteTo(w)
				return
			}
			fakecontrol.Respond(w, api.ChangeResponse{Version: fakecontrol.Version})
		})
		stop := nodeStop{session: sessionWith(t, mux), id: "n1"}
		if err := stop.awaitRooms(ctx); err != nil || drains.Load() != int64(wantDrains) {
			t.Errorf("%s, refusal %q: %d drains, want %d: %v", kind, refusal, drains.Load(), wantDrains, err)
		}
	}
	f(api.KindRooms, "", 9, 2)
	f(api.KindRooms, "", 0, 1)
	f(api.KindRooms, api.CodeLastNode, 9, 1)
	f(api.KindKV, "", 9, 0)
}

func sessionWith(t *testing.T, member http.Handler) *connection.Session {
	server := httptest.NewServer(member)
	t.Cleanup(server.Close)
	made, err := client.New(client.Config{Members: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { made.Close() })
	command := &cobra.Command{}
	command.SetContext(t.Context())
	command.SetErr(&strings.Builder{})
	return connection.NewSession(command, made, output.AsTable)
}
