package keystate

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/s2"
)

// The layout of logs and stores does not change: existing ones must remain readable.
func TestLayout(t *testing.T) {
	run := func(what string, raw []byte, want string) {
		t.Helper()
		if got := hex.EncodeToString(raw); got != want {
			t.Errorf("%s is %s, want %s: existing stores or logs would be unreadable", what, got, want)
		}
	}
	key, file := []byte("acme"), []byte("a.db")
	name := "0004" + "61636d65" + "0004" + "612e6462"
	run("the record of a value", ValueRecord(key, []byte("v")), "01"+"01"+"0004"+"61636d65"+"02"+"76")
	run("the record of appended data", AppendRecord(key, []byte("v")), "01"+"07"+"0004"+"61636d65"+"02"+"76")
	run("the record of a deleted value", ValueRecord(key, nil), "01"+"02"+"0004"+"61636d65")
	r := record{kind: databaseChanged, key: key, file: file, base: 5, pageSize: 4096, pageCount: 9, part: 7, patches: patches{0xaa}}
	run("a change", r.append(nil), "01"+"03"+name+"0000000000000005"+"00001000"+"00000009"+"aa")
	r.kind = changePart
	run("a part of a change", r.append(nil), "01"+"04"+name+"0000000000000005"+"00001000"+"00000009"+"00000007"+"aa")
	r.patches = nil
	r.kind = changeComplete
	run("the end of a change", r.append(nil), "01"+"05"+name+"0000000000000005"+"00000007")
	r.kind = databaseDeleted
	run("a deletion", r.append(nil), "01"+"06"+name+"0000000000000005")

	old, changed := make([]byte, 512), make([]byte, 512)
	copy(changed[9:], "abc")
	copy(changed[300:], "defghijklmn")
	run("a patch", appendPatch(nil, old, changed), "09"+"03"+"616263"+"a002"+"0b"+"6465666768696a6b6c6d6e"+"c901")
	run("what precedes a patch", appendPageHead(nil, 5, true), "00000005"+"01")
	run("the key of a value", valueKey(key), "02"+"61636d65")
	run("the key of a page", pageKey(3, 4), "03"+"0000000000000003"+"00000004")
	run("the key of a database", databaseKey(Name{Key: key, File: string(file)}), "01"+"0004"+"61636d65"+"612e6462")
	d := database{version: 1, content: content{2, 512, 3}, staged: staged{content{4, 1024, 5}, 6, true}}
	run("a database", d.append(nil), "0000000000000001"+"0000000000000002"+"00000200"+"00000003"+
		"00000006"+"01"+"0000000000000004"+"00000400"+"00000005")
}

// A patch makes the old page new, whatever they are. It is smaller than its limit.
func TestPatch(t *testing.T) {
	random, noise := rand.New(rand.NewPCG(1, 8)), rand.NewChaCha8([32]byte{})
	for range 2000 {
		size := 512 << random.IntN(8)
		old := make([]byte, size)
		_, _ = noise.Read(old)
		changed := bytes.Clone(old)
		step := 1 + random.IntN(1+random.IntN(size))
		for i := random.IntN(size); i < size; i += step {
			changed[i]++
		}
		patch := appendPatch(nil, old, changed)
		reader := patchReader{rest: patch}
		if err := reader.apply(old); err != nil || !bytes.Equal(old, changed) || len(reader.rest) > 0 || len(patch) >= patchOverhead*size {
			t.Fatalf("a patch of %d bytes for a page of %d, %v", len(patch), size, err)
		}
	}
}

// Every record that is accepted encodes to the bytes that were read. Its patches can be malformed, but never change more than a page.
func FuzzRecord(f *testing.F) {
	r := record{kind: changePart, key: []byte("a"), pageSize: 512, pageCount: 3}
	//lint:ignore SA1019 S2 is part of the stored format
	r.patches = s2.Encode(nil, appendPatch(appendPageHead(nil, 2, true), make([]byte, 512), bytes.Repeat([]byte("a"), 512)))
	f.Add(r.append(nil))
	r.kind = databaseChanged
	f.Add(r.append(nil))
	f.Add(record{kind: changeComplete, key: []byte("a"), part: 3}.append(nil))
	f.Add(ValueRecord([]byte("a"), []byte("b")))
	f.Add(AppendRecord([]byte("a"), bytes.Repeat([]byte("b"), packSizeMin)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, err := readRecord(raw)
		if err != nil {
			return
		}
		again := r.append(nil)
		if r.kind == valueSet || r.kind == valueAppended {
			again = append(appendRecordHead(nil, r.kind, r.key), r.value...)
		}
		if !bytes.Equal(again, raw) {
			t.Fatalf("%x was read as %+v", raw, r)
		}
		if r.pageSize == 0 {
			return
		}
		patches, err := r.patches.open(new(scratch), r.pageSize)
		if err != nil {
			return
		}
		page := make([]byte, r.pageSize+1)
		for {
			number, _, err := patches.next(r.pageCount)
			if err != nil || number == 0 || number > r.pageCount {
				return
			}
			if err := patches.apply(page[:r.pageSize]); err != nil {
				return
			}
		}
	})
}
