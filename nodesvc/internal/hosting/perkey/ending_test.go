//go:build linux

package perkey

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestStopWaitsForLateSave: the program responds, saves a moment later, and ends at once at SIGTERM.
func TestStopWaitsForLateSave(t *testing.T) {
	inRig(t, func(s *setup) { s.MoveGrace = 3 * time.Second }, acme, func(t *testing.T, r *rig) {
		r.succeed("acme", "POST /later/note", "saved late")
		r.restart("acme")
		r.wantStored("acme", "note", "saved late")
	})
}

// TestLateSaveIsLearned: after a few such saves, a response waits for its own.
func TestLateSaveIsLearned(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.succeed("acme", "GET /", "")
		time.Sleep(lateWindow)
		for i := range lateTimes {
			r.succeed("acme", "POST /later/note", photo[:i+1])
			r.wantStored("acme", "note", photo[:i])
			time.Sleep(time.Second)
		}
		r.succeed("acme", "POST /later/note", "covered")
		r.wantStored("acme", "note", "covered")
		if waits := r.Report().SaveWaits; len(waits) != 1 {
			t.Errorf("the node tells the others of %+v", waits)
		}
	})
}

func waitsAnHour(s *setup) { s.StopTimeout = time.Hour }

// TestDownloadHoldsUpNoStop: a response that does not end keeps no program from its SIGTERM.
func TestDownloadHoldsUpNoStop(t *testing.T) {
	inRig(t, waitsAnHour, acme, func(t *testing.T, r *rig) {
		r.begin("acme", "POST /stream/plain")
		began := time.Now()
		r.restart("acme")
		if took := time.Since(began); took > time.Minute {
			t.Errorf("the restart has taken %v", took)
		}
		r.wantStored("acme", "saved", "at SIGTERM")
	})
}

// TestRequestHoldsUpNoStop: when the sidecar stops, its time is for the program, and not for a request that does not end.
func TestRequestHoldsUpNoStop(t *testing.T) {
	inRig(t, waitsAnHour, acme, func(t *testing.T, r *rig) {
		r.begin("acme", "POST /hang")
		began, dir := time.Now(), r.dirOf("acme")
		r.stop()
		_, err := os.Stat(filepath.Join(dir, "saved"))
		if took := time.Since(began); took > time.Minute || err != nil || r.CheckStops(began) != nil {
			t.Errorf("the stop has taken %v: %v, %v", took, err, r.CheckStops(began))
		}
	})
}

// TestStubbornProgramIsKilled after its time, and its key's log says so.
func TestStubbornProgramIsKilled(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.succeed("acme", "POST /write/stubborn", "")
		began := time.Now()
		r.restart("acme")
		if took := time.Since(began); took < r.config.StopTimeout || r.CheckStops(began) == nil || r.logOf("acme", api.KeyLogWarning) == "" {
			t.Errorf("the restart has taken %v: %v", took, r.CheckStops(began))
		}
	})
}
