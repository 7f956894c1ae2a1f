package node

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
)

// TestRegistration checks what a node registers with, and that it then sends heartbeats.
func TestRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		config := testConfig(control)
		config.DataDir = t.TempDir()
		node := openNode(t, config)
		defer closeNode(t, node)
		time.Sleep(time.Second + time.Millisecond)
		got := control.registered()[0]
		if got.ID != "n0" || got.Boot != 1 || got.StoreID.Validate() != nil || got.Nonce == "" || got.Volatile ||
			got.SlotBits != api.SlotBitsMin || got.WithDefaults().Validate() != nil {
			t.Errorf("registered %+v", got)
		}
		if beats := control.count("beat"); beats != 5 {
			t.Errorf("%d beats in a second of one each 250 ms", beats)
		}
		if session := control.beaten()[0].Session; session != "s1" {
			t.Errorf("the first heartbeat has session %q", session)
		}
		raw, err := os.ReadFile(filepath.Join(config.DataDir, datadir.IdentityName))
		if err != nil || !strings.Contains(string(raw), string(testring.Cluster)) {
			t.Errorf("identity on disk: %s, %v", raw, err)
		}
		if node.Ready() != nil || len(node.Slots()) != 256 || !node.Owns(255) || node.Owns(256) {
			t.Errorf("ready %v, %d slots", node.Ready(), len(node.Slots()))
		}
	})
}

func TestZoneThatDoesNotCountIsLogged(t *testing.T) {
	f := func(kept, given string, warns bool) {
		synctest.Test(t, func(t *testing.T) {
			control := newFakeControl(testring.View(t, 7, 5, "n0"))
			var log strings.Builder
			config := testConfig(control)
			control.zone, config.Zone, config.Logger = kept, given, slog.New(slog.NewTextHandler(&log, nil))
			node := openNode(t, config)
			time.Sleep(time.Second)
			closeNode(t, node)
			if strings.Contains(log.String(), "--add n0:zone="+given) != warns {
				t.Errorf("zone %q, in the cluster %q:\n%s", given, kept, &log)
			}
		})
	}
	f("a", "b", true)
	f("", "b", true)
	f("a", "a", false)
	f("a", "", false)
}

// TestNodeRegistersAgain checks that a node registers again if the control plane does not know it or its session.
func TestNodeRegistersAgain(t *testing.T) {
	for _, code := range []api.Code{api.CodeNodeUnknown, api.CodeUnknownSession} {
		synctest.Test(t, func(t *testing.T) {
			control := newFakeControl(testring.View(t, 7, 5, "n0"))
			control.onBeat = func(beat api.Beat) error {
				if beat.Session == "s1" {
					return api.NewProblem(code, "")
				}
				return nil
			}
			node := openNode(t, testConfig(control))
			defer closeNode(t, node)
			time.Sleep(time.Second)
			if got := control.history(); got != "register beat register beat" {
				t.Errorf("%s: %s", code, got)
			}
			if node.Membership.Current.Load().Session != "s2" {
				t.Errorf("%s: session %q", code, node.Membership.Current.Load().Session)
			}
		})
	}
}

// TestRegistrationIsRetried checks that a node registers until it succeeds, each time with the same nonce.
func TestRegistrationIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		refusals := []error{errUnreachable, api.NewProblem(api.CodeNoLeader, ""), api.NewProblem(api.CodeNodeAlive, ""), errUnreachable}
		control.onRegister = func(api.Registration) error {
			if len(refusals) == 0 {
				return nil
			}
			err := refusals[0]
			refusals = refusals[1:]
			return err
		}
		node := openNode(t, testConfig(control))
		defer closeNode(t, node)
		time.Sleep(10 * time.Second)
		if node.Err() != nil || !node.IsRegistered() {
			t.Errorf("not registered: %v", node.Err())
		}
		for _, registration := range control.registrations[1:] {
			if registration.Nonce != control.registered()[0].Nonce {
				t.Error("attempts of one process have different nonces")
			}
		}
	})
}

// TestRegistrationIsRefused checks after which refusals a node fails, and how long it tries first.
func TestRegistrationIsRefused(t *testing.T) {
	// refused opens a node whose registrations are refused with code, and returns how long it tried.
	refused := func(code api.Code, change func(*Config)) (tried time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			control := newFakeControl(testring.View(t, 7, 5, "n0"))
			control.onRegister = func(api.Registration) error { return api.NewProblem(code, "no") }
			config := testConfig(control)
			change(&config)
			node := openNode(t, config)
			defer closeNode(t, node)
			began := time.Now()
			<-node.Done()
			tried = time.Since(began)
			if api.CodeOf(node.Err()) != code || !strings.Contains(node.Err().Error(), "cannot join as node n0") {
				t.Errorf("%s: %v", code, node.Err())
			}
			if got := ask(t.Context(), node.Guard(http.HandlerFunc(echoRoute)), "Stead-Key: acme"); got.Code != 503 {
				t.Errorf("%s: a refused node responds with %d", code, got.Code)
			}
		})
		return tried
	}
	unchanged := func(*Config) {}
	for _, code := range membership.FinalRefusals {
		if after := refused(code, unchanged); after != 0 {
			t.Errorf("%s: the node failed after %v, want at once", code, after)
		}
	}
	// For some time the control plane takes a predecessor that has died for alive. Afterwards it really is alive.
	timeout := 2*api.TTLDefault + membership.TakeoverGrace
	for _, code := range membership.PassingRefusals {
		if after := refused(code, unchanged); after < timeout || after > timeout+2*membership.RegisterDelayMax {
			t.Errorf("%s: the node failed after %v, want %v", code, after, timeout)
		}
	}
	if after := refused(api.CodeNodeIDInUse, func(c *Config) { c.Replace = true }); after < timeout {
		t.Errorf("with Replace: the node failed after %v", after)
	}
}

// TestNodeOfAnotherCluster checks that a node does not register in a cluster that its data directory is not from.
func TestNodeOfAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := testConfig(newFakeControl(testring.View(t, 1, 1, "n0")))
		config.DataDir = t.TempDir()
		closeNode(t, openNode(t, config))

		first := openNode(t, config)
		synctest.Wait()
		closeNode(t, first)

		foreign := newFakeControl(testring.ViewOf(t, testring.Settings(), testring.OtherCluster, 1, 1, "n0"))
		config.ControlPlane = foreign
		node := openNode(t, config)
		defer closeNode(t, node)
		<-node.Done()
		if !errors.Is(node.Err(), datadir.ErrForeignDirectory) || foreign.history() != "" {
			t.Errorf("%v after %q", node.Err(), foreign.history())
		}
	})
}

// TestHeartbeatsReportTheHealthCheck checks that a node registers once it is healthy, reports failures of the health check,
// and sends no healthy heartbeat while the check hangs.
func TestHeartbeatsReportTheHealthCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		var state atomic.Value
		state.Store("disk is slow to start")
		hang := make(chan struct{})
		config := testConfig(control)
		config.Healthy = func(context.Context) error {
			switch now := state.Load().(string); now {
			case "":
				return nil
			case "hang":
				<-hang
				return nil
			default:
				return errors.New(now)
			}
		}
		node := openNode(t, config)
		defer closeNode(t, node)

		time.Sleep(5 * time.Second)
		if got := control.history(); got != "" || node.Ready() == nil {
			t.Errorf("before the first success: %s, ready: %v", got, node.Ready())
		}
		state.Store("")
		time.Sleep(time.Second)
		if got := control.history(); got != "register beat" || node.Ready() != nil {
			t.Errorf("after the first success: %s, ready: %v", got, node.Ready())
		}
		state.Store("disk is missing")
		time.Sleep(time.Second)
		if got := control.history(); got != "register beat unhealthy" || node.Ready() == nil {
			t.Errorf("after a failure: %s, ready: %v", got, node.Ready())
		}
		if beats := control.beaten(); beats[len(beats)-1].Unhealthy != "disk is missing" {
			t.Errorf("the last heartbeat says %q", beats[len(beats)-1].Unhealthy)
		}
		state.Store("")
		time.Sleep(time.Second)
		state.Store("hang")
		time.Sleep(api.TTLDefault + 2*api.NodeBeatInterval)
		healthy := control.count("beat")
		time.Sleep(5 * time.Second)
		if got := control.count("beat"); got != healthy {
			t.Errorf("%d healthy heartbeats while the check hung", got-healthy)
		}
		close(hang)
		state.Store("")
		time.Sleep(time.Second)
		if got := control.history(); got != "register beat unhealthy beat unhealthy beat" {
			t.Errorf("at the end: %s", got)
		}
	})
}

// TestChallengeIsRepeatedAtOnce: a node that is down does not wait for its next heartbeat, and does not flood a leader that wants more.
func TestChallengeIsRepeatedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		control.challenge = 42
		node := openNode(t, testConfig(control))
		defer closeNode(t, node)
		time.Sleep(api.NodeBeatInterval / 2)
		beats := control.beaten()
		if len(beats) != 2 || *beats[0].Challenge != 0 || *beats[1].Challenge != 42 {
			t.Errorf("the heartbeats are %+v", beats)
		}
	})
}
