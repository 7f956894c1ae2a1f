//go:build linux

package perkey

import (
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestFailedRequestsInLog(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.send("acme", "POST /", "", "X-Request-Id: sound")
		r.onStart = func(p *fakeProgram) { p.exit(statusOfCrash) }
		r.send("acme", "POST /crash/page?token=private", "", "X-Request-Id: first")
		for range 2 * failedOthersMax {
			r.send("acme", "POST /", "", "X-Request-Id: script")
		}
		r.send("acme", "POST /", "", "X-Request-Id: visitor", "Accept: text/html")
		log := r.logOf("acme", api.KeyLogFailed)
		for text, want := range map[string]int{
			"sound": 0, "private": 0, "request first (POST /crash/page)": 1, "write_undone": 1,
			"request script": failedOthersMax - 1, "left out": 1, "request visitor": 1,
		} {
			if got := strings.Count(log, text); got != want {
				t.Errorf("the log has %q %d times, want %d:\n%s", text, got, want, log)
			}
		}
		r.send("unknown", "POST /", "", "X-Request-Id: stray")
		r.delete("acme")
		if left := r.logOf("unknown", api.KeyLogFailed) + r.logOf("acme", api.KeyLogFailed); left != "" {
			t.Errorf("keys that do not exist have a log:\n%s", left)
		}
	})
}

// TestTimeoutInLog: a request that times out has failed, and one whose client leaves has not.
func TestTimeoutInLog(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		_, leave := r.begin("acme", "POST /hang", "X-Request-Id: impatient")
		leave()
		r.sendAsProxy("POST /hang", time.Second, "X-Request-Id: late")
		log := r.logOf("acme", api.KeyLogFailed)
		if strings.Contains(log, "impatient") || !strings.Contains(log, "request late (POST /hang) has failed: it has timed out") {
			t.Errorf("the log has %q", log)
		}
	})
}

func TestHungProgramWithoutHealthIsOnlyNamed(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		id := r.succeed("acme", "GET /", "")
		for began := time.Now(); time.Since(began) < HangTimeMin+10*time.Second; {
			r.sendAsProxy("POST /hang", 5*time.Second)
		}
		state, _ := r.Condition([]byte("acme"))
		if keys := r.Report().Unresponsive; keys == nil || keys.Examples[0].Key != "acme" || state != api.ProgramUnresponsive {
			t.Errorf("the program is %s, and the node names %v", state, keys)
		}
		if r.succeed("acme", "GET /", "") != id {
			t.Error("the program was started again")
		}
		if keys := r.Report().Unresponsive; keys != nil {
			t.Errorf("the node still names %v", keys)
		}
	})
}
