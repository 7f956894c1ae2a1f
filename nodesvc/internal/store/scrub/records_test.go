package scrub

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/record"
)

// logOf returns a closed write-ahead log with the number 7, as Pebble writes it.
func logOf(t testing.TB, records ...[]byte) []byte {
	t.Helper()
	var file bytes.Buffer
	writer := record.NewLogWriter(&file, 7, record.LogWriterConfig{WriteWALSyncOffsets: func() bool { return true }})
	for _, data := range records {
		if _, err := writer.WriteRecord(data); err != nil {
			t.Fatal(err)
		}
	}
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestEachFlippedBitIsMended(t *testing.T) {
	// The second record leaves padding, and the last one crosses a block.
	records := [][]byte{[]byte("first"), bytes.Repeat([]byte{1}, blockSize-5-2*syncedHeaderSize-10), []byte("third"), make([]byte, blockSize)}
	content := logOf(t, records...)
	for bit := 0; bit < 8*(len(content)-reusedHeaderSize); bit++ {
		if at := bit / 8 % blockSize; at > 60 && at < blockSize-20 && bit%997 != 0 {
			continue
		}
		file := recordFile{content: slices.Clone(content), number: 7}
		file.content[bit/8] ^= 1 << (bit % 8)
		if end, _ := file.read(0); end != len(content) || !file.isMended || !slices.EqualFunc(file.records, records, bytes.Equal) {
			t.Fatalf("bit %d of byte %d: the records end at %d of %d", bit%8, bit/8, end, len(content))
		}
	}
}

// TestTornSectorIsNoFlippedBit: a record's last byte is 1, and alone in a sector that a power cut has left empty.
func TestTornSectorIsNoFlippedBit(t *testing.T) {
	f := func(synced int, want bool) {
		t.Helper()
		file := recordFile{content: logOf(t, bytes.Repeat([]byte{1}, sectorSize+1-syncedHeaderSize)), number: 7, synced: synced}
		clear(file.content[sectorSize:])
		if file.read(0); file.isMended != want || len(file.records) > 0 != want {
			t.Errorf("with %d synced bytes: %d records, mended: %t", synced, len(file.records), file.isMended)
		}
	}
	f(0, false)
	f(sectorSize+1, true)
}

func TestEarlierUseOfFileIsNoRecord(t *testing.T) {
	file := recordFile{content: logOf(t, []byte("old"), []byte("older")), number: 5} // it differs in one bit
	end, stop := file.read(0)
	if hasChunks, _ := file.judgeRest(stop); end != 0 || hasChunks || file.isMended {
		t.Errorf("the records end at %d: %+v", end, file)
	}
}

func FuzzRecordFile(f *testing.F) {
	f.Add(logOf(f, []byte("first"), []byte("second")), uint32(7))
	f.Fuzz(func(t *testing.T, content []byte, number uint32) {
		file := recordFile{content: slices.Clone(content), number: number}
		end, stop := file.read(0)
		if file.judgeRest(stop); end > stop || stop > len(content) {
			t.Errorf("the records end at %d, and the chunks at %d of %d", end, stop, len(content))
		}
	})
}
