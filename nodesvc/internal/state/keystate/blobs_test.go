package keystate

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/klauspost/compress/s2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// grow adds pages that cannot be compressed.
func (f *file) grow(random *rand.ChaCha8, count int) {
	f.changed = []uint32{}
	for range count {
		page := make([]byte, f.pageSize)
		_, _ = random.Read(page)
		f.pages, f.changed = append(f.pages, page), append(f.changed, uint32(len(f.pages)+1))
	}
}

// A file is uploaded, grows, is overwritten, copied, cut and deleted. The store shares the log's files for its new pages. At whichever step
// the power fails, the records that were not applied lead to the state of a store without files.
func TestPowerCutDuringBlobs(t *testing.T) {
	const envelope = "what precedes a record"
	noise, random, reference := rand.NewChaCha8([32]byte{}), rand.New(rand.NewPCG(7, 5)), openTest(t)
	var records [][]byte
	apply := func(record []byte, err error) bool {
		if _, applyErr := reference.Apply(testSlot, record); err != nil || applyErr != nil {
			t.Fatal(err, applyErr)
		}
		records = append(records, record)
		return true
	}
	f := &file{pageSize: 32 << 10}
	f.grow(noise, 10)
	reference.Records(testName, f)(apply)
	f.grow(noise, 35)
	reference.Records(testName, f)(apply)
	f.write(random, 3)
	reference.Records(testName, f)(apply)
	f.resize(random, 12)
	reference.Records(testName, f)(apply)
	var image bytes.Buffer
	view, err := reference.ViewKey(testSlot, testName.Key)
	if err == nil {
		_, err = view.WriteTo(&image)
	}
	if err = errors.Join(err, view.Close()); err != nil {
		t.Fatal(err)
	}
	reference.Install(testSlot, []byte("copy"), &image)(apply)
	reference.Records(testName, nil)(apply)
	want := stateOf(t, reference)

	disk := vfs.NewCrashableMem()
	for i, record := range records {
		file, _ := disk.Create(fmt.Sprint("record", i+1), vfs.WriteCategoryUnspecified)
		_, _ = file.Write(append([]byte(envelope), record...))
		_, _ = file.Sync(), file.Close()
	}
	run := func(fs vfs.FS) {
		t.Helper()
		s, err := open(slotstore.Config{Dir: "state", FS: fs, Logger: discard})
		if err != nil {
			t.Fatal(err)
		}
		defer mustClose(t, s)
		s.WriteBlobs(func(_ api.Slot, seq ownership.Seq) (string, int) {
			return fmt.Sprint("record", seq), len(envelope) + len(records[seq-1])
		})
		applied, err := s.Applied(testSlot)
		for i := int(applied); i < len(records) && err == nil; i++ {
			if _, err = s.ApplyAt(testSlot, ownership.Seq(i+1), records[i]); err == nil && i%3 == 0 && fs.Unwrap() != nil {
				err = s.Purge(t.Context(), testSlot)
			}
		}
		if err != nil || !bytes.Equal(stateOf(t, s), want) {
			t.Errorf("after record %d, the others lead to another state: %v", applied, err)
		}
	}
	var mu sync.Mutex
	var moments []*vfs.MemFS
	var links, reductions atomic.Int64
	run(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		isBlob := strings.Contains(op.Path, "blobs") || op.Kind == errorfs.OpLink
		if op.Kind == errorfs.OpLink && strings.HasPrefix(op.Path, "record") {
			links.Add(1)
		} else if op.Kind == errorfs.OpRename && isBlob {
			reductions.Add(1)
		}
		if isBlob && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileWriteAt {
			mu.Lock()
			defer mu.Unlock()
			moments = append(moments, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100 * (len(moments) % 2), RNG: random}))
		}
		return nil
	})))
	if links.Load() != 3 || reductions.Load() == 0 {
		t.Errorf("%d records were shared, and %d files reduced", links.Load(), reductions.Load())
	}
	for _, moment := range moments {
		run(moment)
	}
}

// A block that is one literal is the same to S2 and to unpack, which does not copy it.
func TestUnpackedBlock(t *testing.T) {
	for _, size := range []int{1, 1 << 16, 1<<16 + 1, 1 << 20} {
		data := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data)
		//lint:ignore SA1019 S2 is part of the stored format
		for _, block := range [][]byte{appendUnpacked(nil, data), s2.Encode(nil, data)} {
			decoded, err := s2.Decode(nil, block)
			got, unpackErr := new(scratch).unpack(block, size)
			if errors.Join(err, unpackErr) != nil || !bytes.Equal(decoded, data) || !bytes.Equal(got, data) || (&got[0] == &block[len(block)-size]) != (size > 1<<16) {
				t.Errorf("%d bytes: %v, %v", size, err, unpackErr)
			}
		}
	}
}
