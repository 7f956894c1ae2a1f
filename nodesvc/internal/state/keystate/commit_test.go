package keystate

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"testing"
)

// files are the files of a key. In a change, nil deletes one.
type files map[FileID]*file

// commitOf returns the records that change some files, and the last one of these.
func commitOf(t *testing.T, s *Store, changes files) (staged [][]byte, last []byte) {
	t.Helper()
	commit := s.NewCommit(testSlot, testName.Key, func(record []byte) error {
		staged = append(staged, record)
		return nil
	})
	for id, changed := range changes {
		var change Changes
		if changed != nil {
			change = changed
		}
		if _, err := commit.Set(id, change); err != nil {
			t.Fatal(err)
		}
	}
	version, err := s.DirectoryVersion(testSlot, testName.Key)
	if err == nil {
		last, err = commit.Finish(version)
	}
	if err != nil {
		t.Fatal(err)
	}
	return staged, last
}

func applyRecords(t *testing.T, s *Store, records ...[]byte) {
	t.Helper()
	for _, record := range records {
		if _, err := s.Apply(testSlot, record); err != nil {
			t.Fatal(err)
		}
	}
}

func mustCommit(t *testing.T, s *Store, changes files) {
	t.Helper()
	staged, last := commitOf(t, s, changes)
	applyRecords(t, s, append(staged, last)...)
}

func expectFiles(t *testing.T, s *Store, want files) {
	t.Helper()
	for id, content := range want {
		expect(t, s, fileName(testSlot, testName.Key, id), content)
	}
}

// twoStates returns a directory, and a change of it: files grow, shrink, come and go, and some are too large for the last record.
func twoStates() (before, after files) {
	random := rand.New(rand.NewPCG(1, 9))
	before, after = files{}, files{}
	for id, counts := range [][2]int{{2, 3}, {5, 2}, {3, 0}, {0, 4}, {300, 700}, {0, 600}} {
		before[FileID(id)], after[FileID(id)] = nil, nil
		if counts[0] > 0 {
			before[FileID(id)] = newFile(random, 4096, counts[0])
		}
		if counts[1] > 0 {
			after[FileID(id)] = newFile(random, 4096, counts[1])
		}
	}
	return before, after
}

// Staged records change nothing that is read. The last record changes all files, except in a Directory that is open.
func TestCommitTakesEffectAsWhole(t *testing.T) {
	s := openTest(t)
	before, after := twoStates()
	mustCommit(t, s, before)
	staged, last := commitOf(t, s, after)
	if len(staged) == 0 {
		t.Fatal("nothing is staged")
	}
	applyRecords(t, s, staged...)
	expectFiles(t, s, before)
	earlier, err := s.Directory(testSlot, testName.Key)
	if err != nil {
		t.Fatal(err)
	}
	defer earlier.Close()
	applyRecords(t, s, last)
	expectFiles(t, s, after)
	if _, err := earlier.File(3); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file of the commit, in an earlier Directory: %v", err)
	}
}

// The last record does not grow with the bytes of many small files.
func TestCommitStagesSmallFiles(t *testing.T) {
	s, random, many := openTest(t), rand.New(rand.NewPCG(1, 10)), files{}
	for id := range FileID(100) {
		many[id] = newFile(random, 4096, 16)
		for _, page := range many[id].pages {
			_, _ = rand.NewChaCha8([32]byte{byte(id), byte(random.Uint32()), byte(random.Uint32())}).Read(page)
		}
	}
	staged, last := commitOf(t, s, many)
	if len(last) > inlineMax*5/4 {
		t.Errorf("the last record has %d bytes", len(last))
	}
	applyRecords(t, s, append(staged, last)...)
	expectFiles(t, s, many)
}

// A commit that is repeated, follows another one, or lacks its staged records changes no file, and counts as applied.
func TestStaleCommit(t *testing.T) {
	s, random := openTest(t), rand.New(rand.NewPCG(1, 11))
	refuse := func(record []byte) {
		t.Helper()
		seq, _ := s.Applied(testSlot)
		state := stateOf(t, s)
		if _, err := s.Apply(testSlot, record); !errors.Is(err, ErrStale) {
			t.Errorf("a stale commit: %v", err)
		}
		if now, _ := s.Applied(testSlot); now != seq+1 || !bytes.Equal(state, stateOf(t, s)) {
			t.Error("a stale commit has changed the state, or does not count as applied")
		}
	}
	before, after := twoStates()
	mustCommit(t, s, before)
	_, unstaged := commitOf(t, s, after)
	refuse(unstaged)
	_, first := commitOf(t, s, files{Index: after[Index], 1: after[1]})
	_, second := commitOf(t, s, files{Index: newFile(random, 4096, 1), 3: after[3]})
	applyRecords(t, s, first)
	refuse(first)
	refuse(second)
	if _, err := s.NewCommit(testSlot, testName.Key, nil).Finish(0); !errors.Is(err, ErrStale) {
		t.Errorf("a commit without the index: %v", err)
	}
}

// After a crash between any two files, the commit is applied again, and leads to the state of a replica that has not crashed.
func TestCommitAfterCrash(t *testing.T) {
	before, after := twoStates()
	reference := openTest(t)
	first, firstLast := commitOf(t, reference, before)
	earlier := append(first, firstLast)
	applyRecords(t, reference, earlier...)
	staged, last := commitOf(t, reference, after)
	applyRecords(t, reference, append(staged, last)...)
	commit, err := readRecord(last)
	if err != nil {
		t.Fatal(err)
	}
	for done := range commit.files {
		s := openTest(t)
		applyRecords(t, s, append(earlier, staged...)...)
		seq, _ := s.Applied(testSlot)
		for _, r := range commit.files[:done] {
			a := s.newApplier(testSlot, seq, r)
			if err := a.apply(); err != nil {
				t.Fatal(err)
			}
		}
		applyRecords(t, s, last)
		if now, _ := s.Applied(testSlot); now != seq+1 || !bytes.Equal(stateOf(t, s), stateOf(t, reference)) {
			t.Errorf("after a crash that followed %d files, the replicas differ", done)
		}
	}
}

// A commit sets its value only if it changes its files.
func TestCommitWithValue(t *testing.T) {
	s, random := openTest(t), rand.New(rand.NewPCG(1, 12))
	var records [][]byte
	for _, value := range []string{"first", "stale"} {
		commit := s.NewCommit(testSlot, testName.Key, nil)
		commit.SetValue([]byte(value))
		_, setErr := commit.Set(Index, newFile(random, 4096, 1))
		record, err := commit.Finish(0)
		if records = append(records, record); errors.Join(setErr, err) != nil {
			t.Fatal(setErr, err)
		}
	}
	applyRecords(t, s, records[0])
	_, err := s.Apply(testSlot, records[1])
	if value, _ := s.Value(testSlot, testName.Key); !errors.Is(err, ErrStale) || string(value) != "first" {
		t.Errorf("the value is %q after %v", value, err)
	}
}
