package node

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/node/knownring"
)

// serving sends a request through the guard. It returns "served" or the code of the problem.
func serving(t *testing.T, node *Node) string {
	t.Helper()
	got := ask(t.Context(), node.Guard(http.HandlerFunc(echoRoute)), "Stead-Key: acme")
	if got.Code == 200 {
		return "served"
	}
	_, code, _ := strings.Cut(got.Body.String(), `"code":"`)
	code, _, _ = strings.Cut(code, `"`)
	return code
}

// TestNodeServesWithTheSavedRing checks which nodes serve after a restart without a control plane.
func TestNodeServesWithTheSavedRing(t *testing.T) {
	run := func(onDown api.OnDown, want string) {
		synctest.Test(t, func(t *testing.T) {
			config := testConfig(newFakeControl(testring.View(t, 7, 5, "n0")))
			config.DataDir = t.TempDir()
			config.OnDown = onDown
			first := openNode(t, config)
			time.Sleep(time.Second)
			closeNode(t, first)

			control := newFakeControl(nil)
			config.ControlPlane = control
			node := openNode(t, config)
			defer closeNode(t, node)
			synctest.Wait()
			if got := node.Ready(); got == nil || got.Code != api.CodeNoRing {
				t.Errorf("%s: right after the start: %v", onDown, got)
			}
			time.Sleep(2 * knownring.SavedRingDelay)
			if got := serving(t, node); got != want {
				t.Errorf("%s: without the control plane: %s, want %s", onDown, got, want)
			}
			if got := control.history(); got != "" {
				t.Errorf("%s: the node called %s", onDown, got)
			}
			control.publish(testring.View(t, 8, 6, "n1"))
			time.Sleep(time.Second)
			if got := serving(t, node); got != "not_owner" || control.count("register") != 1 {
				t.Errorf("%s: when the control plane is back: %s after %s", onDown, got, control.history())
			}
		})
	}
	run(api.OnDownWait, "served")
	run(api.OnDownReset, "no_ring")
}

// TestInvalidConfig checks that Open refuses invalid settings.
func TestInvalidConfig(t *testing.T) {
	run := func(want string, change func(*Config)) {
		t.Helper()
		config := testConfig(newFakeControl(nil))
		change(&config)
		if node, err := Open(config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
			if node != nil {
				closeNode(t, node)
			}
		}
	}
	run("node id", func(c *Config) { c.ID = "" })
	run("address", func(c *Config) { c.Advertise = "nowhere" })
	run("ttl", func(c *Config) { c.TTL = time.Millisecond })
	run("on_down", func(c *Config) { c.OnDown = "maybe" })
	run("weight", func(c *Config) { c.Weight = 0 })
	run("no control-plane member", func(c *Config) { c.ControlPlane = nil })
	run("neither host:port", func(c *Config) { c.ControlPlane, c.Control = nil, []string{"ftp://x"} })
	run("park wait", func(c *Config) { c.ParkWait = -1 })
	run("parked", func(c *Config) { c.ParkedMax = -1 })
	run("cannot open data directory", func(c *Config) { c.DataDir = "/dev/null/x" })
}
