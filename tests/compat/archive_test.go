//go:build linux

package compat

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/tier"
)

// TestArchiveOfRelease restores from the archive and the backup of a release, before and after a rotation of its key.
func TestArchiveOfRelease(t *testing.T) {
	t.Parallel()
	for _, release := range tier.Size(shortReleases, recentReleases) {
		t.Run(release, func(t *testing.T) { testArchive(t, "testdata/"+release+"/sidecars/sqlite-stopped") })
	}
}

func testArchive(t *testing.T, name string) {
	t.Parallel()
	s := unpackSidecars(t, name)
	s.startAll()
	s.want.Alarms = nil // restores pause them
	recorded, moment := maps.Clone(s.want.Lines), time.Now().Format(time.RFC3339Nano)
	restores := func(when string, args ...string) {
		t.Helper()
		s.addLines("damage")
		s.stead(args...)
		s.want.Lines = maps.Clone(recorded)
		s.compare(when)
	}
	restores("before the rotation", "archive", "restore", "--all", "--at", moment, "--yes")
	var added struct {
		ID string `json:"key_id"`
	}
	if err := json.Unmarshal(stead(t, "archive", "keygen", filepath.Join(s.dir, "archive.key"), "--add", "-o", "json"), &added); err != nil {
		t.Fatal(err)
	}
	s.stead("archive", "rotate", added.ID)
	restores("after the rotation", "archive", "restore", "--all", "--at", moment, "--yes")
	s.stead("archive", "drill", "--all")
	restores("from the backup", "restore", filepath.Join(s.dir, "backup"), "--replace", "--yes")

	lost := unpackSidecars(t, name) // no process of today has touched its archive
	lost.rebuild()
	lost.compare("after a rebuild")
}

// rebuild starts a cluster with empty directories, and fills it from the recorded archive.
func (s *sidecars) rebuild() {
	s.want.Alarms = nil
	s.want.Tokens = nil // the archive has none, because they may have been revoked since
	if s.want.Tenants != nil {
		s.want.Tenants.Log = nil // a rebuild begins without logs
	}
	s.control = startControl(s.t, s.t.TempDir(), append(s.sealFlags(), "--state", "managed")...)
	s.start("m1")
	s.start("m2")
	s.stead("archive", "rebuild", "file://"+filepath.Join(s.dir, "archive"), "--yes")
	s.startProxy(s.t.TempDir())
}
