//go:build linux

package sidecar

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// frozen is a sidecar whose program for the key acme has got SIGSTOP.
type frozen struct {
	perKey
	pid   int
	clock int64 // of the node, at since
	since time.Time
}

func openFrozen(t *testing.T, health string) frozen {
	before := perkey.HangTimeMin
	t.Cleanup(func() { perkey.HangTimeMin = before })
	perkey.HangTimeMin = 0
	f := frozen{perKey: openPerKey(t, func(c *Config) {
		c.HealthPath, c.PerKey.StartTimeout, c.PerKey.Idle = health, 2*time.Second, time.Hour
	}, "acme")}
	wait.For(t, "a start", func() bool { return f.send("acme", "/write/page", "text").status == http.StatusOK })
	f.pid, _ = strconv.Atoi(f.succeed("acme", "/", ""))
	f.readClock()
	f.signal(syscall.SIGSTOP)
	wait.ForStop(t, f.pid)
	return f
}

func (f *frozen) readClock() {
	got := f.send("acme", "/", "", api.HeaderNode+": "+string(f.sidecar.node.ID()))
	f.since = time.Now()
	f.clock, _ = strconv.ParseInt(got.header.Get(api.HeaderClock), 10, 64)
}

func (f *frozen) signal(signal syscall.Signal) {
	if f.pid <= 0 || syscall.Kill(f.pid, signal) != nil {
		f.t.Fatalf("cannot signal the process %d", f.pid)
	}
}

// timeOut sends a request as a proxy with a short deadline does.
func (f *frozen) timeOut(path string) {
	deadline := time.Now().Add(500 * time.Millisecond)
	ctx, cancel := context.WithDeadline(f.t.Context(), deadline)
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+f.sidecar.Addr()+path, nil)
	request.Header.Set(api.HeaderKey, "acme")
	request.Header.Set("X-Request-Id", "late")
	request.Header.Set(api.HeaderExpires, fmt.Sprint(f.clock+deadline.Sub(f.since).Milliseconds()))
	if response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request); err == nil {
		_ = response.Body.Close()
	}
}

func TestHungProgramIsRestarted(t *testing.T) {
	tier.Long(t)
	f := openFrozen(t, "/")
	wait.For(t, "the program's end", func() bool {
		f.timeOut("/")
		return f.sidecar.programs().Report().Crashes > 0
	})
	wait.For(t, "the page", func() bool { return f.send("acme", "/read/page", "").body == "text" })
	wait.For(t, "the reason in the key's log", func() bool {
		return strings.Contains(f.operate("GET", api.NodeKeysPath+keylist.LogsName, "acme&limit=100", "").body, "it hung")
	})
}

// TestBurstStaysInTheSidecar: a program that accepts no connection for a while does not get most of the requests that have timed out.
func TestBurstStaysInTheSidecar(t *testing.T) {
	tier.Long(t)
	const burst = 150
	f := openFrozen(t, "")
	var clients sync.WaitGroup
	for i := range burst {
		clients.Go(func() { f.timeOut(fmt.Sprint("/write/", i)) })
	}
	clients.Wait()
	wait.For(t, "later timeouts", func() bool { // by then the sidecar has seen the clients leave
		f.readClock()
		f.timeOut("/")
		return f.sidecar.programs().Report().Unresponsive != nil
	})
	f.signal(syscall.SIGCONT)
	f.succeed("acme", "/write/page", "")
	if files := len(f.stored("acme")); files > burst/3 {
		t.Errorf("the program has written %d files", files)
	}
}
