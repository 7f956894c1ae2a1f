package nodeslots

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"github.com/stead-io/stead/api"
)

type damagedEngine struct {
	CheckedEngine
	slots []api.Slot
}

func (e *damagedEngine) DamagedSlots() []api.Slot { return e.slots }

func TestDamagedFilesAreKeptUntilWholeOrErased(t *testing.T) {
	f := func(end func(*Repairs, *damagedEngine) error) {
		t.Helper()
		engine, kept := &damagedEngine{slots: []api.Slot{7}}, t.TempDir()
		repairs := &Repairs{engine: engine, kept: []string{kept}}
		var report api.StoreReport
		repairs.Report(&report)
		if _, err := os.Stat(kept); err != nil || report.DamagedCount != 1 {
			t.Errorf("while a slot is damaged: %+v, %v", report, err)
		}
		failure := end(repairs, engine)
		if _, err := os.Stat(kept); failure != nil || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the files are still there: %v, %v", failure, err)
		}
	}
	f(func(repairs *Repairs, engine *damagedEngine) error {
		engine.slots = nil
		repairs.Report(&api.StoreReport{})
		return nil
	})
	f(func(repairs *Repairs, _ *damagedEngine) error {
		return repairs.Erasing(nil)(t.Context(), 9, []byte("key"))
	})
}
