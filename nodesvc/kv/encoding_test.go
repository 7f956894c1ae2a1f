package kv

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"testing"
)

// The layout of stores and logs does not change: existing ones must remain readable.
func TestLayout(t *testing.T) {
	run := func(what string, raw []byte, want string) {
		t.Helper()
		if got := hex.EncodeToString(raw); got != want {
			t.Errorf("%s is %s, want %s: existing stores or logs would be unreadable", what, got, want)
		}
	}
	at := entryPlace{Slot: 0x0a0b, Hash: 0x0102030405060708, Key: []byte("acme"), Name: []byte{0, 0xff}}
	hash := fingerprint{0: 0xaa, 15: 0xbb}
	run("an entry's key", entryKey(at), "01"+"0102030405060708"+"0004"+"61636d65"+"00ff")
	run("a result's key", resultKey(at, "i"), "02"+"0102030405060708"+"0004"+"61636d65"+"69")
	run("the key of an expiry", expiryKey(3), "03"+"0000000000000003")
	header := make([]byte, headerSize)
	slotHeader{clock: 2, first: 3, next: 4}.put(header)
	run("a header", header, "0000000000000002"+"0000000000000003"+"0000000000000004")
	run("an entry", append(entryHead(storedEntry{Version: entryVersion{Writer: 1, Number: 2}, ContentType: "a/b"}), "value"...),
		"01"+"0000000000000001"+"0000000000000002"+"03"+"612f62"+"76616c7565")
	run("a result", storedResult{number: 3, fingerprint: hash, writeResult: writeResult{deleted, entryVersion{1, 2}}}.append(nil),
		"01"+"0000000000000003"+"aa0000000000000000000000000000bb"+"03"+"0000000000000001"+"0000000000000002")
	run("a record", record{outcome: replaced, at: at, time: 5, idempotency: "i", fingerprint: hash,
		entry: storedEntry{Version: entryVersion{Writer: 1, Number: 2}, ContentType: "a/b", Value: []byte("value")}}.append(),
		"01"+"02"+"0102030405060708"+"0000000000000005"+"0000000000000001"+"0000000000000002"+"0004"+"61636d65"+"0002"+"00ff"+
			"01"+"69"+"aa0000000000000000000000000000bb"+"03"+"612f62"+"76616c7565")
}

// Every record that is accepted encodes to the bytes that were read.
func FuzzRecord(f *testing.F) {
	for _, r := range randomRecords(1, 20) {
		f.Add(r.append())
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, err := readRecord(raw)
		if err == nil && !bytes.Equal(r.append(), raw) {
			t.Fatalf("%x was read as %+v", raw, r)
		}
	})
}

// So does every stored value.
func FuzzStored(f *testing.F) {
	f.Add(storedResult{number: 3, writeResult: writeResult{deleted, entryVersion{1, 2}}}.append(nil))
	f.Add(append(entryHead(storedEntry{ContentType: "text/plain"}), "value"...))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if a, err := decodeResult(raw); err == nil && !bytes.Equal(a.append(nil), raw) {
			t.Fatalf("%x was read as %+v", raw, a)
		}
		if entry, err := readEntry(raw); err == nil && !bytes.Equal(append(entryHead(entry), entry.Value...), raw) {
			t.Fatalf("%x was read as %+v", raw, entry)
		}
	})
}

// A record can be decoded, and not if it is truncated.
func TestRecord(t *testing.T) {
	for _, want := range randomRecords(9, 100) {
		want.at.Slot = 0
		raw := want.append()
		got, err := readRecord(raw)
		if len(got.entry.Value) == 0 {
			got.entry.Value, want.entry.Value = nil, nil
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v was decoded as %+v, %v", want, got, err)
		}
		if want.outcome == deleted {
			continue
		}
		for length := range 30 {
			if _, err := readRecord(raw[:length]); err == nil {
				t.Fatalf("%d bytes of %x were accepted", length, raw)
			}
		}
	}
}

// Restoring a malformed state returns an error, and does not fail the store.
func FuzzRestore(f *testing.F) {
	s := mustMemory(f)
	f.Cleanup(func() { mustClose(f, s) })
	mustApply(f, s, 1, randomRecords(1, 10)...)
	f.Add(stateOf(f, s, 1))
	f.Add([]byte("stead-kv\x02"))
	f.Fuzz(func(t *testing.T, state []byte) {
		err := s.RestoreAt(2, 5, bytes.NewReader(state))
		if s.Err() != nil {
			t.Fatal(s.Err())
		}
		if err == nil && !bytes.Equal(stateOf(t, s, 2), state) {
			t.Fatalf("a state of %d bytes was restored as %x", len(state), stateOf(t, s, 2))
		}
	})
}
