package nodesvc

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/api"
)

// TestRepairsAreBounded: each process counts its damage once.
func TestRepairsAreBounded(t *testing.T) {
	config := Config{DataDir: t.TempDir()}
	if MayRepair(config, errors.New("no damage")) || MayRepair(Config{}, ErrDamaged) {
		t.Error("there is nothing to repair")
	}
	for start := range repairsMax + 1 {
		notedDamage.Delete(config.DataDir)
		if first, again := MayRepair(config, ErrDamaged), MayRepair(config, ErrDamaged); first != (start < repairsMax) || again != first {
			t.Errorf("after %d repairs: %t, then %t", start, first, again)
		}
	}
}

type damagedEngine struct {
	checkedEngine
	slots []api.Slot
}

func (e *damagedEngine) DamagedSlots() []api.Slot { return e.slots }

func TestDamagedFilesAreKeptUntilWholeOrErased(t *testing.T) {
	f := func(end func(*nodeRepairs, *damagedEngine) error) {
		t.Helper()
		engine, kept := &damagedEngine{slots: []api.Slot{7}}, t.TempDir()
		repairs := &nodeRepairs{engine: engine, kept: []string{kept}}
		var report api.StoreReport
		repairs.report(&report)
		if _, err := os.Stat(kept); err != nil || report.DamagedCount != 1 {
			t.Errorf("while a slot is damaged: %+v, %v", report, err)
		}
		failure := end(repairs, engine)
		if _, err := os.Stat(kept); failure != nil || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the files are still there: %v, %v", failure, err)
		}
	}
	f(func(repairs *nodeRepairs, engine *damagedEngine) error {
		engine.slots = nil
		repairs.report(&api.StoreReport{})
		return nil
	})
	f(func(repairs *nodeRepairs, _ *damagedEngine) error {
		return repairs.erasing(nil)(t.Context(), 9, []byte("key"))
	})
}

func TestIdentityHasACopy(t *testing.T) {
	path := t.TempDir()
	d, err := openDir(path, "n0", layoutSlots)
	if err == nil {
		err = errors.Join(os.Mkdir(d.file(logName), 0o700), d.setHasLog(true))
		d.close()
	}
	if err != nil {
		t.Fatal(err)
	}
	f := func(name string, damage func(content []byte) []byte) {
		t.Helper()
		content, _ := os.ReadFile(filepath.Join(path, identityName))
		if err := os.Remove(filepath.Join(path, identityName)); err == nil && damage != nil {
			_ = os.WriteFile(filepath.Join(path, identityName), damage(content), 0o600)
		}
		next, err := openDir(path, "n0", layoutSlots)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		next.close()
		if next.identity.StoreID != d.identity.StoreID || next.identity.Boot != d.identity.Boot+1 || next.damage == nil {
			t.Errorf("%s: %+v after %+v, damage %v", name, next.identity, d.identity, next.damage)
		}
		d = next
	}
	f("a flipped bit", func(content []byte) []byte { return bytes.Replace(content, []byte(`"n0"`), []byte(`"n1"`), 1) })
	f("the half", func(content []byte) []byte { return content[:len(content)/2] })
	f("the loss", nil)
}
