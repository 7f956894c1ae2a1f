//go:build linux

package compat

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// tenantsSeen is what clients saw of the keys "reused" and "damaged". sidecarsSeen.Lines lacks them, because a request adds to a key's
// usage and log.
type tenantsSeen struct {
	Lives struct {
		Former, Present lifeSeen
		Moment          time.Time // at the end of the former life
	}
	Usage object
	Log   []any
	Kept  struct {
		Files         []any
		Before, After string // the key's lines, before and after the damage
	}
}

// lifeSeen is a life of the key "reused".
type lifeSeen struct{ ID, Lines string }

// TestFormerLife restores a deleted key whose name is used again. Its host and its limit come back with it.
func TestFormerLife(t *testing.T) {
	t.Parallel()
	forReleases(t, tier.Size(shortReleases, releasesFrom(level13Release)), "deployed-stopped", func(t *testing.T, s *sidecars) {
		lives := s.want.Tenants.Lives
		s.startAll()
		s.compareLife("before the restore", lives.Present)
		if time.Now().After(lives.Moment.AddDate(9, 0, 0)) {
			return // the archive keeps its history for ten years
		}
		s.stead("archive", "restore", "reused", "--at", lives.Moment.Format(time.RFC3339Nano), "--yes")
		s.compareLife("after the restore", lives.Former)
		same(t, "the former host", lives.Former.Lines, s.visit("http://"+s.proxy.address, "former.example.com"))
		limits := string(s.stead("keys", "limit"))
		if !strings.Contains(limits, "77/s") {
			t.Errorf("the former limit is missing:\n%s", limits)
		}
	})
}

func (s *sidecars) compareLife(when string, want lifeSeen) {
	s.t.Helper()
	same(s.t, when+", lines", want.Lines, string(s.request("GET", "/reused/lines", "")))
	same(s.t, when+", settings", object{"life": want.ID}, s.settingsOf("reused"))
}

// compareLives checks that each key is still the one that the release has created.
func (s *sidecars) compareLives(when string) {
	s.t.Helper()
	for key, life := range s.want.Lives {
		same(s.t, when+", settings of "+key, object{"life": life}, s.settingsOf(key))
	}
}

// TestPutBack puts back the file that a node of a release has kept.
func TestPutBack(t *testing.T) {
	t.Parallel()
	forReleases(t, tier.Size(shortReleases, releasesFrom(level13Release)), "deployed-stopped", func(t *testing.T, s *sidecars) {
		kept := s.want.Tenants.Kept
		s.startAll()
		same(t, "the damaged file", kept.After, string(s.request("GET", "/damaged/lines", "")))
		s.stead("keys", "put-back", "damaged", "--yes")
		same(t, "the file that was put back", kept.Before, string(s.request("GET", "/damaged/lines", "")))
	})
}

// compareTenants checks the life, the log and the usage of "reused". It does not wake the key.
func (s *sidecars) compareTenants(when string) {
	s.t.Helper()
	want := s.want.Tenants
	same(s.t, when+", settings of reused", object{"life": want.Lives.Present.ID}, s.settingsOf("reused"))
	same(s.t, when+", log", want.Log, s.askNodes("/v1/keys/logs?key=reused")["lines"])
	if time.Now().After(want.Lives.Moment.AddDate(0, api.UsageMonths-1, 0)) {
		return // nodes hide usage that has expired
	}
	path := fmt.Sprintf("/v1/keys/usage?key=reused&from=%s&to=%s", want.Usage["from"], want.Usage["to"])
	same(s.t, when+", usage", want.Usage, s.askNodes(path))
}

// askNodes returns a response for which the member asks nodes. It waits while a slot moves.
func (s *sidecars) askNodes(path string) (found object) {
	s.t.Helper()
	wait.For(s.t, path, func() bool {
		found = get(s.t, s.control.address, path)
		return found != nil
	})
	return found
}

// compareKept checks the list of kept files, if the release has recorded one. All nodes must run.
func (s *sidecars) compareKept(when string) {
	s.t.Helper()
	if s.want.Tenants == nil {
		return
	}
	var listed object
	if err := json.Unmarshal(s.stead("keys", "kept", "damaged", "-o", "json"), &listed); err != nil {
		s.t.Fatal(err)
	}
	same(s.t, when+", kept files", s.want.Tenants.Kept.Files, listed["files"])
}
