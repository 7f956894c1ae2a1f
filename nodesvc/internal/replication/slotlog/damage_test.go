package slotlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

const (
	damagedDir   = "/data/log"
	damagedSlots = 100 // each has one record, which was synced alone
)

func recordOf(slot api.Slot) []byte {
	record := make([]byte, 500)
	_, _ = rand.NewChaCha8([32]byte{byte(slot)}).Read(record)
	return record
}

// killedLog is the files of a log whose process was killed.
type killedLog struct {
	t *testing.T
	*vfs.MemFS
}

// newKilledLog calls halfway after it has written half of the slots.
func newKilledLog(t *testing.T, halfway func(Store, killedLog)) killedLog {
	t.Helper()
	files := vfs.NewCrashableMem()
	killedLog{t, files}.boot()
	store, err := OpenDisk("/data", DiskOptions{FS: files})
	if err == nil {
		err = MarkOf(store).Continue(0, func() {})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, store)
	for slot := range api.Slot(damagedSlots) {
		if slot == damagedSlots/2 && halfway != nil {
			halfway(store, killedLog{t, files})
		}
		mustAppend(t, store, slot, &Meta{AdoptedEpoch: 1, HasState: true}, Entry{Seq: 1, Epoch: 1, Record: recordOf(slot)})
	}
	return killedLog{t, files}.clone()
}

// boot gives the machine the id of its start, which no power cut outlives.
func (k killedLog) boot() {
	k.must(k.MkdirAll("/proc/sys/kernel/random", 0o700))
	file, err := k.Create("/proc/sys/kernel/random/boot_id", vfs.WriteCategoryUnspecified)
	k.must(err)
	_, err = file.Write([]byte("1"))
	k.must(errors.Join(err, file.Close()))
}

func (k killedLog) clone() killedLog {
	return killedLog{k.t, k.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})}
}

func (k killedLog) must(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

// path returns the newest file whose name has a part.
func (k killedLog) path(part string) string {
	names, err := k.List(damagedDir)
	k.must(err)
	if strings.HasPrefix(part, "MANIFEST") {
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, part) })
	}
	return damagedDir + "/" + slices.Max(slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, part) }))
}

func (k killedLog) read(path string) []byte {
	file, err := k.Open(path)
	k.must(err)
	content, err := io.ReadAll(file)
	k.must(errors.Join(err, file.Close()))
	return content
}

func (k killedLog) change(part string, change func(content []byte) []byte) {
	path := k.path(part)
	content := change(k.read(path))
	file, err := k.Create(path, vfs.WriteCategoryUnspecified)
	k.must(err)
	_, err = file.Write(content)
	k.must(errors.Join(err, file.Close()))
}

// zero overwrites some bytes of a slot's record.
func (k killedLog) zero(part string, slot api.Slot, size int) {
	k.change(part, func(content []byte) []byte {
		clear(content[bytes.Index(content, recordOf(slot)[:20]):][:size])
		return content
	})
}

// loseReceipts is what a power cut may do.
func (k killedLog) loseReceipts() { k.must(k.RemoveAll(damagedDir + "/synced")) }

// outcome opens the log and describes what it has lost. It fails the test if a slot that is not damaged lacks its record, unless the mark
// was lowered.
func (k killedLog) outcome(files vfs.FS) string {
	k.t.Helper()
	store, err := OpenDisk("/data", DiskOptions{FS: files, Slots: damagedSlots, MustExist: true})
	k.must(err)
	defer mustClose(k.t, store)
	found, err := store.Load()
	k.must(err)
	var words []string
	if _, cause := store.(*diskStore).Damage(); cause != nil {
		words = append(words, "repaired")
	}
	isUnsure := MarkOf(store).Value() == MarkFirst
	var damaged []api.Slot
	for slot := range api.Slot(damagedSlots) {
		if found[slot].IsDamaged {
			damaged = append(damaged, slot)
		} else if entries, _ := store.Read(slot, 1, 1); !isUnsure && (len(entries) != 1 || !bytes.Equal(entries[0].Record, recordOf(slot))) {
			k.t.Errorf("slot %d has lost its record in silence", slot)
		}
	}
	if len(damaged) > 0 {
		words = append(words, fmt.Sprintf("lost %d-%d", damaged[0], damaged[len(damaged)-1]))
	}
	if isUnsure && len(damaged) < damagedSlots {
		words = append(words, "unsure")
	}
	return strings.Join(words, ", ")
}

// expect also checks that the next start knows the same, and repairs nothing.
func (k killedLog) expect(name, want string) {
	k.t.Helper()
	if got := k.outcome(k.MemFS); got != want {
		k.t.Errorf("%s: %q, want %q", name, got, want)
	}
	if got, want := k.outcome(k.MemFS), strings.TrimLeft(strings.TrimPrefix(want, "repaired"), ", "); got != want {
		k.t.Errorf("%s, at the second start: %q, want %q", name, got, want)
	}
}

func TestDamagedWriteAheadLog(t *testing.T) {
	sound := newKilledLog(t, nil)
	f := func(name, want string, damage func(killedLog)) {
		t.Helper()
		k := sound.clone()
		damage(k)
		k.expect(name, want)
	}
	flip := func(k killedLog, slot api.Slot) {
		k.change(".log", func(content []byte) []byte {
			content[bytes.Index(content, recordOf(slot)[:20])+3] ^= 4
			return content
		})
	}
	f("nothing", "", func(killedLog) {})
	f("a power cut", "", killedLog.loseReceipts)
	f("a bit", "repaired", func(k killedLog) { flip(k, 90) })
	f("a bit of the last record, after a power cut", "repaired", func(k killedLog) { flip(k, 99); k.loseReceipts() })
	f("some bytes", "repaired, lost 90-90", func(k killedLog) { k.zero(".log", 90, 8) })
	f("a page", "repaired, lost 10-16", func(k killedLog) { k.zero(".log", 10, 4096) })
	f("the last record", "repaired, lost 99-99", func(k killedLog) { k.zero(".log", 99, 8) })
	f("some bytes, after a power cut", "repaired, lost 0-99", func(k killedLog) { k.zero(".log", 90, 8); k.loseReceipts() })
	f("the last record, after a power cut", "unsure", func(k killedLog) { k.zero(".log", 99, 8); k.loseReceipts() })
	f("the end", "repaired, lost 70-99", func(k killedLog) {
		k.change(".log", func(content []byte) []byte { return content[:bytes.Index(content, recordOf(70)[:20])] })
	})
	f("the file", "repaired, lost 0-99", func(k killedLog) { k.must(k.Remove(k.path(".log"))) })
	f("the directory", "repaired, lost 0-99", func(k killedLog) { k.must(k.RemoveAll(damagedDir)) })
	f("the marker of the manifest", "repaired", func(k killedLog) { k.must(k.Remove(k.path("marker.manifest"))) })
	f("the marker of the format", "repaired", func(k killedLog) { k.must(k.Remove(k.path("marker.format"))) })
	f("the options", "repaired", func(k killedLog) { k.change("OPTIONS", func([]byte) []byte { return []byte("no options") }) })

	k := sound.clone()
	unreadable := errorfs.Wrap(k.MemFS, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && op.Path == sound.path(".log") && op.Offset == 32<<10 {
			return syscall.EIO
		}
		return nil
	}))
	if got := k.outcome(unreadable); got != "repaired, lost 50-99" {
		t.Errorf("EIO in the second block: %q", got)
	}
}

// TestLossAtPowerCut: a power cut takes all receipts that were not synced, and then the log loses more than the cut explains.
func TestLossAtPowerCut(t *testing.T) {
	var cut killedLog
	newKilledLog(t, func(_ Store, k killedLog) { cut = killedLog{t, k.CrashClone(vfs.CrashCloneCfg{})} })
	k := cut.clone()
	k.must(k.Remove(k.path(".log")))
	if got := k.outcome(k.MemFS); !strings.HasPrefix(got, "repaired") {
		t.Errorf("the file: %q", got)
	}

	const keyAndHeads = 12 + 19 + 1 + 1 + recordKeySize + 2 + recordHeadSize
	k = newKilledLog(t, nil)
	k.change(".log", func(content []byte) []byte { return content[:bytes.Index(content, recordOf(99)[:20])-keyAndHeads+5] })
	k.loseReceipts()
	k.expect("all but five bytes of the last record", "unsure")
}

// A process that is killed in the middle of a write leaves a record that no client has been told of.
func TestTornWriteIsNoDamage(t *testing.T) {
	k := newKilledLog(t, nil)
	k.change(".log", func(content []byte) []byte {
		const keyAndHeads = 12 + 19 + 1 + 1 + recordKeySize + 2 + recordHeadSize
		chunk := content[bytes.Index(content, recordOf(99)[:20])-keyAndHeads:][:200]
		receipts := k.read(damagedDir + "/synced/" + k.PathBase(k.path(".log")))
		size := receipts[len(receipts)-2-4-1-4:][:4] // of the last one
		copy(content[int(size[1])<<16|int(size[2])<<8|int(size[3]):], chunk)
		return content
	})
	k.expect("a torn write", "")
}

func TestDamagedTableOrManifest(t *testing.T) {
	var olderManifest []byte
	sound := newKilledLog(t, func(store Store, k killedLog) {
		olderManifest = k.read(k.path("MANIFEST"))
		k.must(store.(Purger).Purge(t.Context(), 0)) // it writes a table, and removes the write-ahead log
	})
	f := func(name, want string, damage func(killedLog)) {
		t.Helper()
		k := sound.clone()
		damage(k)
		k.expect(name, want)
	}
	f("nothing", "", func(killedLog) {})
	f("a bit of the manifest", "repaired", func(k killedLog) {
		k.change("MANIFEST", func(content []byte) []byte { content[len(content)/2] ^= 1; return content })
	})
	f("an older manifest, after a power cut", "repaired, lost 0-99", func(k killedLog) {
		k.change("MANIFEST", func([]byte) []byte { return olderManifest })
		k.must(k.Remove(damagedDir + "/synced/" + k.PathBase(k.path("MANIFEST"))))
	})
	f("the end of the manifest", "repaired, lost 0-99", func(k killedLog) {
		k.change("MANIFEST", func(content []byte) []byte { return content[:len(content)-1] })
	})

	k := sound.clone()
	k.zero(".sst", 25, 8)
	store, err := OpenDisk("/data", DiskOptions{FS: k.MemFS})
	k.must(err)
	if _, err := store.Load(); !IsDamaged(err) || !IsDamaged(store.Err()) {
		t.Fatalf("the table is damaged: %v; the store has %v", err, store.Err())
	}
	_, _ = store.Close(), CloseFailed(store)
	var first, last int
	got := k.outcome(k.MemFS)
	if _, err := fmt.Sscanf(got, "repaired, lost %d-%d", &first, &last); err != nil || first > 25 || last < 25 || last-first > 12 {
		t.Errorf("a block of the table: %q", got)
	}
	if kept, _ := k.List(damagedDir + "/" + scrub.KeptDir + "/first"); !slices.Contains(kept, k.PathBase(sound.path(".sst"))) {
		t.Errorf("the kept files are %v", kept)
	}
}

// TestCrashDuringRepair: at whichever step the power fails, the next start ends with the same slots.
func TestCrashDuringRepair(t *testing.T) {
	k := newKilledLog(t, nil)
	k.zero(".log", 90, 8)
	var mu sync.Mutex // Pebble removes files in a goroutine of its own, which renames their receipts
	var moments []killedLog
	k.outcome(errorfs.Wrap(k.MemFS, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpRename && strings.Contains(op.Path, "/log/") && !strings.Contains(op.Path, "copying/") {
			mu.Lock()
			defer mu.Unlock()
			moments = append(moments, k.clone())
		}
		return nil
	})))
	if len(moments) < 10 {
		t.Fatalf("the repair has %d steps", len(moments))
	}
	for i, crashed := range moments {
		if got := crashed.outcome(crashed.MemFS); strings.TrimPrefix(got, "repaired, ") != "lost 90-90" {
			t.Errorf("step %d: %q", i, got)
		}
	}
}
