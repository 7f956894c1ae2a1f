//go:build linux

package sidecar

import (
	"errors"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

func TestNodeServesAfterItsTrial(t *testing.T) {
	p := openPerKey(t, func(c *Config) { c.PerKey.TryFirst = []string{"command"} }, "acme")
	if report := p.sidecar.programs().Report(); report.Starts != 1 || report.Awake != 0 {
		t.Errorf("after the trial: %+v", report)
	}
}

// The program's alarms work in a trial, so they excuse no failure.
func TestFailedTrialKeepsNodeOut(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}
	config := testConfig(solo.NewStateful(api.StateManaged), "")
	config.PerKey, config.HealthPath, config.Node.DataDir = new(NewPerKey()), "", t.TempDir()
	config.Command = []string{"sh", "-ec", `curl -sSf -X PUT -d '{"every": 60, "path": "/"}' "$STEAD_SIDECAR/alarms/tick"
		curl -sSf "$STEAD_SIDECAR/alarms" | grep tick
		curl -sSf -X DELETE "$STEAD_SIDECAR/alarms/tick"
		echo unknown flag
		exit 2`}
	config.PerKey.TryFirst = []string{"command"}
	s := openSidecar(t, config)
	wait.For(t, "the end of the trial", func() bool { return s.Err() != nil })
	if err := s.Err(); !errors.Is(err, ErrTrial) || !strings.HasSuffix(err.Error(), "\nunknown flag") {
		t.Errorf("got %v", err)
	}
	if s.node.Ready() == nil || s.node.IsRegistered() {
		t.Error("the node has registered")
	}
}

func TestNewKeyNeedsProgramWithoutCommand(t *testing.T) {
	p := openPerKey(t, func(c *Config) {
		c.Command = nil
		c.PerKey.AllowDeploy = true
		c.PerKey.TryFirst = []string{"command"} // no key needs it
	})
	p.want(p.operate("PUT", nodecall.KeyPath, "acme", ""), http.StatusBadRequest, "stead programs default")
}
