package keystate

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// writeLittle changes a database as an insert with an index does: about 200 bytes in each of 3 pages.
func writeLittle(random *rand.Rand, f *file) {
	f.changed = []uint32{}
	f.write(random, 3)
}

func openOnDisk(b *testing.B) *Store {
	s, err := open(slotstore.Config{Dir: b.TempDir(), Logger: discard})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { mustClose(b, s) })
	return s
}

// BenchmarkRecords compares the pages of a small write with the stored ones, and makes its record.
func BenchmarkRecords(b *testing.B) {
	s := openOnDisk(b)
	random := rand.New(rand.NewPCG(1, 6))
	f := newFile(random, 4096, 1000)
	mustRecord(b, testName, f, s)
	size := 0
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		b.StopTimer()
		writeLittle(random, f)
		b.StartTimer()
		for record, err := range s.Records(testName, f) {
			b.StopTimer()
			if _, applyErr := s.Apply(testSlot, record); err != nil || applyErr != nil {
				b.Fatal(err, applyErr)
			}
			size += len(record)
			b.StartTimer()
		}
	}
	b.ReportMetric(float64(size)/float64(b.N), "bytes/record")
}

// BenchmarkApplyAt applies the records of small writes.
func BenchmarkApplyAt(b *testing.B) {
	primary, follower := openTest(b), openOnDisk(b)
	random := rand.New(rand.NewPCG(1, 6))
	f := newFile(random, 4096, 1000)
	mustRecord(b, testName, f, primary, follower)
	records := make([][]byte, 0, b.N)
	for range b.N {
		writeLittle(random, f)
		for record, err := range primary.Records(testName, f) {
			if _, applyErr := primary.Apply(testSlot, record); err != nil || applyErr != nil {
				b.Fatal(err, applyErr)
			}
			records = append(records, record)
		}
	}
	first, err := follower.Applied(testSlot)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	b.ResetTimer()
	for i, record := range records {
		if _, err := follower.ApplyAt(testSlot, first+ownership.Seq(i)+1, record); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkReadDatabase reads all pages of a database.
func BenchmarkReadDatabase(b *testing.B) {
	s := openOnDisk(b)
	f := newFile(rand.New(rand.NewPCG(1, 6)), 4096, 1000)
	mustRecord(b, testName, f, s)
	page := make([]byte, f.pageSize)
	b.SetBytes(int64(len(f.pages) * f.pageSize))
	for b.Loop() {
		d, err := s.Database(testName)
		if err != nil {
			b.Fatal(err)
		}
		for number := range d.PageCount() {
			if err := d.ReadPage(number+1, page); err != nil {
				b.Fatal(err)
			}
		}
		if err := d.Close(); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkLargeChange records and applies a change of every page of a database, in parts.
func BenchmarkLargeChange(b *testing.B) {
	s := openOnDisk(b)
	random := rand.New(rand.NewPCG(1, 7))
	versions := []*file{newFile(random, 4096, 16000), newFile(random, 4096, 16000)}
	b.SetBytes(16000 * 4096)
	for i := 0; b.Loop(); i++ {
		if count := mustRecord(b, testName, versions[i%2], s); count < 10 {
			b.Fatal(fmt.Sprint(count, " records"))
		}
	}
}

// BenchmarkLargeGrowth records and applies a change that adds 65 MB to a database.
func BenchmarkLargeGrowth(b *testing.B) {
	s := openOnDisk(b)
	random := rand.New(rand.NewPCG(1, 7))
	small, large := newFile(random, 4096, 10), newFile(random, 4096, 16000)
	large.changed = nil
	b.SetBytes(16000 * 4096)
	for b.Loop() {
		mustRecord(b, testName, large, s)
		mustRecord(b, testName, small, s)
	}
}

// BenchmarkRestore restores a slot with a database of 32 MiB.
func BenchmarkRestore(b *testing.B) {
	s := openOnDisk(b)
	mustRecord(b, testName, newFile(rand.New(rand.NewPCG(1, 7)), 4096, 8000), s)
	state := stateOf(b, s)
	b.SetBytes(int64(len(state)))
	for b.Loop() {
		if err := s.RestoreAt(testSlot, 1, bytes.NewReader(state)); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkCompare compares a database of 32 MiB in which nothing has changed.
func BenchmarkCompare(b *testing.B) {
	s := openOnDisk(b)
	f := newFile(rand.New(rand.NewPCG(1, 7)), 4096, 8000)
	mustRecord(b, testName, f, s)
	b.SetBytes(8000 * 4096)
	for b.Loop() {
		if count := mustRecord(b, testName, f, s); count > 0 {
			b.Fatal(count, "records")
		}
	}
}

func BenchmarkKeys(b *testing.B) {
	const count = 10_000
	s, f := openTest(b), newFile(rand.New(rand.NewPCG(1, 1)), 512, 1)
	for i := range count {
		mustRecord(b, named(strconv.Itoa(i), ""), f, s)
	}
	for b.Loop() {
		for range s.Keys(testSlot) {
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*count), "ns/key")
}

func BenchmarkCopy(b *testing.B) {
	s := openOnDisk(b)
	mustRecord(b, named("source", ""), newFile(rand.New(rand.NewPCG(1, 1)), 4096, 2560), s)
	b.SetBytes(10 << 20)
	for b.Loop() {
		records, err := installRecords(s, "to", bytes.NewReader(imageOf(b, s, "source")))
		for i := 0; err == nil && i < len(records); i++ {
			_, err = s.Apply(testSlot, records[i])
		}
		if err != nil {
			b.Fatal(err)
		}
	}
}
