package archive

import (
	"encoding/json"
	"errors"
	"flag"
	"os"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "write testdata/format1.json, which only a new format may do, under a new name")

// storedArchive is an archive with its key.
type storedArchive struct {
	Key     string
	Objects map[string][]byte
}

// TestFormat reads an archive that format 1 has written: a run, and a bundle that is not merged.
func TestFormat(t *testing.T) {
	const path = "testdata/format1.json"
	inWorld(t, time.Second, day, func(w *world) {
		began, stop := time.Now(), w.startArchiver()
		w.write("key1", "r1", "+a")
		w.image("key1", LineID{}, new(uint64))
		w.write("key1", "r2", "sb", "+c")
		w.upload()
		w.rounds(2)
		stop()
		w.write("key2", "r3", "=d")
		w.upload()
		stored := storedArchive{Key: w.archive.key.Text(), Objects: make(map[string][]byte)}
		objects, _ := w.objects()
		for _, object := range objects {
			stored.Objects[object.Name], _ = w.bucket.Get(w.Context(), object.Name)
		}
		if text, _ := json.MarshalIndent(stored, "", "\t"); *update && os.WriteFile(path, text, 0o644) != nil {
			w.Fatal("cannot write", path)
		}

		stored = storedArchive{}
		text, err := os.ReadFile(path)
		err = errors.Join(err, json.Unmarshal(text, &stored))
		key, keyErr := ParseKey(stored.Key)
		if err != nil || keyErr != nil {
			w.Fatal(err, keyErr)
		}
		w.bucket = new(faultyBucket)
		for name, data := range stored.Objects {
			_ = w.bucket.Put(w.Context(), name, data)
		}
		w.archive = Open(w.bucket, key, testID)
		w.checkAll(began)
	})
}
