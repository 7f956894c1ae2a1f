package replication

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// A node that keeps no alarms passes on the service's state as it is, and refuses states and records that have alarms.
func TestNodeWithoutAlarms(t *testing.T) {
	service := newDurableService()
	engine, log := openDurable(t, t.TempDir(), service)
	defer func() { _, _ = engine.Close(), log.Close() }()
	put(t, engine, alarmsMagic+"=1")
	var backup bytes.Buffer
	err := engine.Backup(t.Context(), 7, func(api.Epoch, ownership.Seq) (io.Writer, error) { return &backup, nil })
	if err != nil || backup.String() != alarmsMagic+"=1\n" {
		t.Errorf("the backup is %q: %v", backup.String(), err)
	}

	state := combinedBytes(t, "a=2\n", "an alarm")
	if err := engine.CheckRestore(7, bytes.NewReader(state)); err == nil || !strings.Contains(err.Error(), errAlarmsInState.Error()) {
		t.Errorf("the check of a state with alarms: %v", err)
	}
	if err := engine.Restore(t.Context(), 7, bytes.NewReader(state), true); !errors.Is(err, errAlarmsInState) || service.get(7, "a") != "" {
		t.Errorf("the restore of a state with alarms: %v; a is %q", err, service.get(7, "a"))
	}

	if _, err := engine.UpdateAlarms(untilFailed(t, engine), 7, []byte("an alarm")); err == nil || !errors.Is(engine.Err(), errNoAlarms) {
		t.Errorf("a record of alarms: %v; the engine's error: %v", err, engine.Err())
	}
}
