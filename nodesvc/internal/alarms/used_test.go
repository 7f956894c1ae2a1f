package alarms

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// TestLossOfAlarmsAfterPowerCut: the power fails just after a slot's first alarm, and the database is lost. The slot counts as damaged.
func TestLossOfAlarmsAfterPowerCut(t *testing.T) {
	open := func(files vfs.FS) *Store {
		s, err := Open(StoreConfig{Slots: 2, Dir: "/alarms", FS: files, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		return s
	}
	files, now, alarm := vfs.NewCrashableMem(), time.Now(), api.Alarm{Name: "a", In: 60, Path: "/"}
	if problem := alarm.Normalize(now); problem != nil {
		t.Fatal(problem)
	}
	_, err := open(files).Apply(1, replication.AlarmsPosition{Applied: 1}, Put([]byte("k"), alarm, now))
	files = files.CrashClone(vfs.CrashCloneCfg{})
	if err := errors.Join(err, files.RemoveAll("/alarms")); err != nil {
		t.Fatal(err)
	}
	s := open(files)
	_, unused := s.Position(0)
	if _, used := s.Position(1); unused != nil || !errors.Is(used, sticky.ErrDamaged) {
		t.Errorf("a slot without alarms: %v; the slot that had one: %v", unused, used)
	}
}
