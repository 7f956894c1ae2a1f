package slotstore

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
)

// twinMender recalls values from another slot, which may be empty. A lost value costs all of its owner.
type twinMender struct{ twin Reader }

func (m twinMender) Recall(key []byte, size int) []byte {
	value, _ := m.twin.Get(key)
	return append(value, make([]byte, size)...)[:size]
}

func (twinMender) Lose(batch Batch, _ [][]byte) error {
	batch.DeleteRange(keyNamed("a"), keyNamed("b"))
	return nil
}

// A damaged file is mended from bytes that have its checksums. Otherwise it costs its owner, and leaves the slot partial.
func TestMendedBlob(t *testing.T) {
	f := func(name string, damage func([]byte) []byte, recalled api.Slot, isLost bool) {
		t.Helper()
		fs := vfs.NewMem()
		s, twin := openWithBlobs(t, fs, true), openWithBlobs(t, vfs.NewMem(), false)
		defer mustClose(t, twin)
		path := blobWith(fs, putRun(t, 7, "a", s, twin)[0])
		putRun(t, 7, "b", s, twin)
		content := damage([]byte(blobsOn(fs)[path]))
		_ = fs.Remove(path)
		if content != nil {
			file, _ := fs.Create(path, vfs.WriteCategoryUnspecified)
			_, _ = file.Write(content)
			_ = file.Close()
		}
		config := testConfig(fs)
		config.Format = s.format
		config.NewMender = func(Store, api.Slot, [][]byte) (Mender, error) { return twinMender{twin.Slot(recalled)}, nil }
		mustClose(t, s)
		s, err := open(config)
		if err != nil {
			t.Fatal(name, err)
		}
		defer mustClose(t, s)
		if err := errors.Join(s.MendFiles(), s.Snapshot(7, io.Discard)); err != nil {
			t.Fatal(name, err)
		}
		if isLost {
			_ = twin.Update(7, 1, func(b Batch) error { return twinMender{}.Lose(b, nil) })
		}
		if isPartial, _ := s.IsPartial(7); isPartial != isLost {
			t.Errorf("%s: the slot is partial: %t", name, isPartial)
		}
		if err := s.NoteDamage(7); err != nil || !bytes.Equal(stateOf(t, s, 7), stateOf(t, twin, 7)) {
			t.Errorf("%s: the state is wrong: %v", name, err)
		}
	}
	flip := func(bits byte) func([]byte) []byte {
		return func(content []byte) []byte {
			content[len(content)/2] ^= bits
			return content
		}
	}
	remove := func([]byte) []byte { return nil }
	f("one bit", flip(4), 8, false)
	f("two bits", flip(6), 8, true)
	f("two bits, with a copy", flip(6), 7, false)
	f("removed", remove, 8, true)
	f("removed, with a copy", remove, 7, false)
}
