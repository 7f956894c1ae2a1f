package dataplane

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/dataplane/internal/ports"
)

// TestDistantBeats checks that a proxy far away from the control plane gets its beats through, and does not warn.
func TestDistantBeats(t *testing.T) {
	t.Parallel()
	f := func(beatTime time.Duration, wantBeats, wantWarnings int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			fake := newFakeControl(nil)
			fake.beatTime = beatTime
			log := &recordedLog{level: slog.LevelWarn}
			proxy := beating(t, fake, slog.New(log))
			log.take() // there is no ring
			stopped := make(chan struct{})
			ctx, cancel := context.WithCancel(t.Context())
			go func() { defer close(stopped); proxy.beats.run(ctx) }()
			time.Sleep(time.Minute)
			cancel()
			<-stopped
			if beats, warnings := len(fake.received()), log.take(); beats < wantBeats || len(warnings) != wantWarnings {
				t.Errorf("beats that take %v: %d arrived in a minute, with warnings %q", beatTime, beats, warnings)
			}
		})
	}
	f(time.Millisecond, 230, 0)
	f(170*time.Millisecond, 200, 0)
	f(400*time.Millisecond, 100, 0)
	f(time.Hour, 0, 1)
}

// TestChallengeIsRepeatedAtOnce: a proxy that is down does not wait for its next beat, and does not flood a leader that wants more.
func TestChallengeIsRepeatedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fake := newFakeControl(nil)
		fake.orders.Challenge = 42
		proxy := beating(t, fake, discard)
		go proxy.beats.run(t.Context())
		synctest.Wait()
		beats := fake.received()
		if len(beats) != 2 || *beats[0].Challenge != 0 || *beats[1].Challenge != 42 {
			t.Errorf("the beats are %+v", beats)
		}
	})
}

// beating returns a proxy without sockets, which has only what its beats need.
func beating(t *testing.T, fake *fakeControl, logger *slog.Logger) *Proxy {
	t.Helper()
	proxy := &Proxy{settings: settings{initial: NewConfig()}, ports: new(ports.Ports), control: fake, logger: logger}
	if err := proxy.openServices(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(proxy.services.close)
	return proxy
}
