//go:build linux

package compat

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

// TestArchiveOfRelease restores from the archive and the backup of the last release, before and after a rotation of its key.
func TestArchiveOfRelease(t *testing.T) {
	t.Parallel()
	const name = "testdata/" + lastRelease + "/sidecars/sqlite-stopped"
	s := unpackSidecars(t, name)
	s.archiveFlags = archiveFlags(t, s.dir)
	s.control = startControl(t, filepath.Join(s.dir, "c1"))
	s.running = []*cluster.Process{s.start("s1"), s.start("s2")}
	s.proxy = startProxy(t, t.TempDir(), s.control.address)
	awaitReplicas(t, s.control.address)
	s.want.Alarms = nil // restores pause them
	s.stead("cluster", "set", "level=12")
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
	restores("from the backup", "restore", filepath.Join(s.dir, "backup"), "--over", "--yes")

	lost := unpackSidecars(t, name) // no process of today has touched its archive
	lost.archiveFlags, lost.want.Alarms = s.archiveFlags, nil
	lost.control = startControl(t, t.TempDir(), "--state", "managed")
	lost.start("m1")
	lost.start("m2")
	lost.stead("archive", "rebuild", "file://"+filepath.Join(lost.dir, "archive"), "--yes")
	lost.proxy = startProxy(t, t.TempDir(), lost.control.address)
	lost.compare("after a rebuild")
}
