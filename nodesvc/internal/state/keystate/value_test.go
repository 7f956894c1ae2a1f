package keystate

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io/fs"
	"testing"
)

// A value can be empty, which is not the same as none.
func TestValues(t *testing.T) {
	s := openTest(t)
	apply := func(key, value []byte) {
		t.Helper()
		if _, err := s.Apply(testSlot, ValueRecord(key, value)); err != nil {
			t.Fatal(err)
		}
	}
	expectValue := func(key string, want []byte) {
		t.Helper()
		got, err := s.Value(testSlot, []byte(key))
		if !bytes.Equal(got, want) || errors.Is(err, fs.ErrNotExist) != (want == nil) {
			t.Errorf("%s has %q, %v", key, got, err)
		}
	}
	large := bytes.Repeat([]byte("state"), ValueSizeMax/5)
	apply([]byte("a"), []byte("one"))
	apply([]byte("ab"), large)
	apply([]byte("b"), []byte{})
	expectValue("a", []byte("one"))
	expectValue("ab", large)
	expectValue("b", []byte{})
	expectValue("c", nil)
	random := make([]byte, ValueSizeMax)
	_, _ = rand.Read(random) // never fails
	apply([]byte("c"), random)
	expectValue("c", random)
	if size := len(ValueRecord([]byte("c"), random)); size > len(random)+10 {
		t.Errorf("the record of a value that cannot be compressed has %d bytes more", size-len(random))
	}
	if size := len(ValueRecord([]byte("c"), large[:10_000])); size > 1000 {
		t.Errorf("the record of a value that repeats itself has %d bytes", size)
	}
	apply([]byte("a"), nil)
	apply([]byte("a"), nil)
	expectValue("a", nil)
	expectValue("ab", large)
}

// A value can grow, also from nothing. Its parts may be compressed or not.
func TestAppend(t *testing.T) {
	s := openTest(t)
	key := []byte("a")
	var want []byte
	check := func(record []byte) {
		t.Helper()
		if _, err := s.Apply(testSlot, record); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Value(testSlot, key); err != nil || !bytes.Equal(got, want) {
			t.Errorf("the value has %d bytes, want %d, %v", len(got), len(want), err)
		}
	}
	for round := range 2 {
		for _, data := range [][]byte{[]byte("one"), bytes.Repeat([]byte("two"), 10_000), {}, []byte("three")} {
			want = append(want, data...)
			check(AppendRecord(key, data))
		}
		want = bytes.Repeat([]byte{byte(round)}, 1000*round)
		check(ValueRecord(key, want))
	}
}

// A value of the smallest parts is accepted when a slot is restored.
func TestLargestStoredValue(t *testing.T) {
	smallest := []byte{1 << 1, 'x'}
	if raw := bytes.Repeat(smallest, ValueSizeMax); len(raw) > format.ValueMax || !isValid(valueKey([]byte("a")), raw) {
		t.Errorf("a value of %d parts is refused", ValueSizeMax)
	}
	if isValid(valueKey([]byte("a")), bytes.Repeat(smallest, ValueSizeMax+1)) {
		t.Errorf("a value of %d parts is accepted", ValueSizeMax+1)
	}
}
