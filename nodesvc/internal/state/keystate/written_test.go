package keystate

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math/rand/v2"
	"testing"
	"time"
)

// applyStamped applies a change with its stamp, and returns how many records there were.
func applyStamped(t *testing.T, s *Store, key []byte, records iter.Seq2[[]byte, error]) (count int) {
	t.Helper()
	for record, err := range s.Stamped(testSlot, key, records) {
		if err != nil {
			t.Fatal(err)
		}
		applyRecords(t, s, record)
		count++
	}
	return count
}

func oneRecord(record []byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) { yield(record, nil) }
}

// writtenOf returns the time of the only key, which Key and Keys must agree on.
func writtenOf(t *testing.T, s *Store, key []byte) time.Time {
	t.Helper()
	state, err := s.Key(testSlot, key)
	if err != nil {
		t.Fatal(err)
	}
	for listed, err := range s.Keys(testSlot) {
		if err != nil || !bytes.Equal(listed.Key, key) || !listed.Written.Equal(state.Written) {
			t.Fatalf("%q is listed with %v, and has %v: %v", listed.Key, listed.Written, state.Written, err)
		}
	}
	return state.Written
}

func TestStampIsRenewedOnceAMinute(t *testing.T) {
	for _, key := range [][]byte{[]byte("acme"), bytes.Repeat([]byte("k"), 1024)} {
		s, other, write := openTest(t), openTest(t), oneRecord(ValueRecord(key, []byte("v")))
		applyRecords(t, s, ValueRecord(key, []byte("v")))
		if written := writtenOf(t, s, key); !written.IsZero() {
			t.Fatalf("without a stamp the time is %v", written)
		}
		f := func(age time.Duration, isRenewed bool) {
			t.Helper()
			begun := time.Now().Truncate(time.Millisecond)
			stamp := begun.Add(-age)
			applyRecords(t, s, ValueRecord(stampKey(key), binary.BigEndian.AppendUint64(nil, uint64(stamp.UnixMilli()))))
			count := applyStamped(t, s, key, write)
			if err := other.Restore(testSlot, bytes.NewReader(stateOf(t, s))); err != nil {
				t.Fatal(err)
			}
			here, elsewhere := writtenOf(t, s, key), writtenOf(t, other, key)
			if (count == 2) != isRenewed || here.Before(begun) || here.After(time.Now()) || elsewhere.Equal(stamp) == isRenewed {
				t.Errorf("with a stamp of %v: %d records; written at %v, and at %v on another node", stamp, count, here, elsewhere)
			}
		}
		f(time.Second, false)
		f(stampInterval, true)
		f(-time.Hour, true) // another node's clock is ahead
	}
}

func TestStampEndsWithItsKey(t *testing.T) {
	s, key, random := openTest(t), []byte("acme"), rand.New(rand.NewPCG(1, 2))
	f := func(records iter.Seq2[[]byte, error], hasStamp bool) {
		t.Helper()
		applyStamped(t, s, key, records)
		if stamp, err := stampIn(s.Slot(testSlot), key); err != nil || (stamp != 0) != hasStamp {
			t.Fatalf("the stamp is %d: %v", stamp, err)
		}
	}
	one, two := Name{testSlot, key, "one"}, Name{testSlot, key, "two"}
	f(oneRecord(ModeRecord(one, 0o600)), false)
	f(s.Records(one, newFile(random, 512, 2)), true)
	f(s.Records(two, newFile(random, 512, 2)), true)
	f(s.Records(one, nil), true)
	f(oneRecord(ValueRecord(key, nil)), true)
	f(s.Records(two, nil), false)

	f(oneRecord(ValueRecord(key, []byte("v"))), true)
	f(s.Records(one, newFile(random, 512, 2)), true)
	f(s.Records(one, nil), true)
	f(oneRecord(ValueRecord(key, nil)), false)

	f(s.Records(one, newFile(random, 512, 2)), true)
	for record, err := range s.Install(testSlot, key, nil) {
		if applyRecords(t, s, record); err != nil {
			t.Fatal(err)
		}
	}
	f(oneRecord(ModeRecord(one, 0)), false)
}
