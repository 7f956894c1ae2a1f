package sidecar

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// TestWaitingAlarm: with state in memory, an alarm waits for the request of its key that runs. If that deletes or postpones it, the service
// does not get it.
func TestWaitingAlarm(t *testing.T) {
	t.Parallel()
	testWaitingAlarm(t, solo.NewStateful(api.StateManaged), func(key string) string { return key })
}

// TestAlarmOfSuspect: the same holds for an alarm that waits for the request of another suspect.
func TestAlarmOfSuspect(t *testing.T) {
	t.Parallel()
	control := suspectingControl{solo.NewStateful(api.StateManaged), []string{"other", "deleted", "postponed"}}
	testWaitingAlarm(t, control, func(string) string { return "other" })
}

// suspectingControl is a control plane that suspects some keys.
type suspectingControl struct {
	*solo.Stateful
	keys []string
}

func (c suspectingControl) Register(ctx context.Context, r api.Registration) (api.RegisterResponse, error) {
	registered, err := c.Stateful.Register(ctx, r)
	list := &api.Restrictions{Revision: 1, Time: time.Now()}
	for _, key := range c.keys {
		list.Keys = append(list.Keys, api.Restriction{Key: key, Status: api.KeySuspect, Until: list.Time.Add(time.Hour)})
	}
	registered.Restrictions = list
	return registered, err
}

// testWaitingAlarm changes alarms while they wait for a request. blocker returns the key of that request.
func testWaitingAlarm(t *testing.T, control nodesvc.ControlPlane, blocker func(key string) string) {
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
	config := testConfig(control, upstream.Listener.Addr().String())
	config.Node.DataDir, config.MemoryState = t.TempDir(), true
	sidecar := openSidecar(t, config)
	defer closeSidecar(t, sidecar)
	defer close(proceed)
	awaitSlots(t, sidecar)
	awaitStatus(t, sidecar, http.StatusOK)
	node := sidecar.node
	f := func(key string, change func() error) {
		t.Helper()
		go func() { _, _ = try("POST", sidecar.Addr(), "/pay", nil, api.HeaderKey+": "+blocker(key)) }()
		<-running
		served := node.Stats().Served
		if err := node.Alarms.Schedule(t.Context(), []byte(key), api.Alarm{Name: "expire", Path: "/"}); err != nil {
			t.Fatal(err)
		}
		wait.For(t, "the alarm to pass the guard", func() bool { return node.Stats().Served > served })
		time.Sleep(100 * time.Millisecond) // nothing shows that the alarm has reached its wait
		if err := errors.Join(change(), node.Alarms.Schedule(t.Context(), []byte(key), api.Alarm{Name: "next", Path: "/"})); err != nil {
			t.Fatal(err)
		}
		proceed <- struct{}{}
		if got := service.next(t); got != "next" {
			t.Fatalf("%s: the service got the alarm %s", key, got)
		}
	}
	f("deleted", func() error { return node.Alarms.Unschedule(t.Context(), []byte("deleted"), "expire") })
	f("postponed", func() error {
		return node.Alarms.Schedule(t.Context(), []byte("postponed"), api.Alarm{Name: "expire", Path: "/", In: 3600})
	})
}
