package sidecar

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestWaitingAlarm: with state in memory, an alarm waits for the request of its key that runs. If that deletes or postpones it, the service
// does not get it.
func TestWaitingAlarm(t *testing.T) {
	service := &reservations{alarms: make(chan string, 10)}
	running, proceed := make(chan struct{}, 1), make(chan struct{})
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name := r.Header.Get(api.HeaderAlarm); name != "" {
			service.alarms <- name
		} else if r.URL.Path == "/pay" {
			running <- struct{}{}
			<-proceed
		}
	}))
	defer upstream.Close()
	config := testConfig(newControlOf(t, api.StateManaged), upstream.Listener.Addr().String())
	config.Node.DataDir, config.MemoryState = t.TempDir(), true
	sidecar := openSidecar(t, config)
	defer closeSidecar(t, sidecar)
	defer close(proceed)
	awaitStatus(t, sidecar, http.StatusOK)
	node := sidecar.node
	f := func(key string, change func() error) {
		t.Helper()
		go func() { _, _ = try("POST", sidecar.Addr(), "/pay", nil, api.HeaderKey+": "+key) }()
		<-running
		served := node.Stats().Served
		if err := node.Schedule(t.Context(), []byte(key), api.Alarm{Name: "expire", Path: "/"}); err != nil {
			t.Fatal(err)
		}
		for deadline := time.Now().Add(20 * time.Second); node.Stats().Served == served && time.Now().Before(deadline); {
			time.Sleep(time.Millisecond)
		}
		if err := errors.Join(change(), node.Schedule(t.Context(), []byte(key), api.Alarm{Name: "next", Path: "/"})); err != nil {
			t.Fatal(err)
		}
		proceed <- struct{}{}
		if got := service.next(t); got != "next" {
			t.Fatalf("%s: the service got the alarm %s", key, got)
		}
	}
	f("deleted", func() error { return node.Unschedule(t.Context(), []byte("deleted"), "expire") })
	f("postponed", func() error {
		return node.Schedule(t.Context(), []byte("postponed"), api.Alarm{Name: "expire", Path: "/", In: 3600})
	})
}
