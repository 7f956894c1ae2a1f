package alarms

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// TestQueuedAlarm: what happens to an alarm while it waits for its key counts as if it had not been due.
func TestQueuedAlarm(t *testing.T) {
	key := []byte("acme")
	f := func(name string, meanwhile func(*Runner, api.Alarm) []byte, want ...time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			store, began, turn := openTest(t, ""), time.Now(), make(chan struct{})
			engine := &testEngine{t: t, store: store, state: replication.Serving, changed: make(chan struct{})}
			var sent []time.Duration
			send := func(ctx context.Context, _ api.Slot, _ []byte, _ api.Alarm, attempt int) error {
				<-turn
				err := Begin(ctx)
				if err == nil && attempt == 1 {
					sent = append(sent, time.Since(began).Round(time.Minute))
				}
				return err
			}
			runner := NewRunner(RunnerConfig{
				Store: store, Engine: engine, Send: send, IsQueued: func() bool { return true }, Logger: slog.New(slog.DiscardHandler),
			})
			go runner.Run(t.Context())
			update := func(record []byte) {
				if _, err := engine.UpdateAlarms(t.Context(), 1, record); err != nil {
					t.Error(err)
				}
				synctest.Wait()
			}
			update(Put(key, alarmAt("expire", began), began))
			update(meanwhile(runner, alarmAt("expire", began.Add(time.Hour))))
			close(turn)
			time.Sleep(2 * time.Hour)
			runner.Stop(t.Context())
			closeTest(t, store)
			if !slices.Equal(sent, want) {
				t.Errorf("%s: sent after %v, want %v", name, sent, want)
			}
		})
	}
	f("deleted", func(*Runner, api.Alarm) []byte { return Delete(key, "expire") })
	f("key paused", func(*Runner, api.Alarm) []byte { return Pause(key, true) })
	f("slot paused", func(*Runner, api.Alarm) []byte { return Pause(nil, true) })
	f("postponed by a client", func(_ *Runner, later api.Alarm) []byte { return Put(key, later, time.Now()) }, time.Hour)
	f("postponed by the service", func(r *Runner, later api.Alarm) []byte { return r.PutByService(1, key, later, time.Now()) }, time.Hour)
	f("another key paused", func(*Runner, api.Alarm) []byte { return Pause([]byte("other"), true) }, 0)
}
