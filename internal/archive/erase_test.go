package archive

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// holders returns the objects that have a text, once they are decrypted.
func (w *world) holders(text string) (names []string) {
	objects, _ := w.objects()
	for _, object := range objects {
		raw, _ := w.bucket.Memory.Get(w.Context(), object.Name)
		s, err := sealerOf(w.archive.key, object.Name, raw)
		if err != nil {
			w.Fatal(err)
		}
		for from := headerSize; from < len(raw); {
			to := from + 1
			plain, err := s.openBlock(int64(from), raw[from:to])
			for ; err != nil; plain, err = s.openBlock(int64(from), raw[from:to]) {
				to++ // no list says where the last block begins
			}
			if from = to; bytes.Contains(plain, []byte(text)) {
				names = append(names, object.Name)
			}
		}
	}
	return names
}

// TestErase: no object has an erased key's name or data, also after a late bundle. Other keys keep their history, and so does a write
// that has followed the deletion.
func TestErase(t *testing.T) {
	inWorld(t, time.Second, day, func(w *world) {
		began := time.Now()
		w.startArchiver()
		late := new(Bundle)
		for i := range 25 {
			for _, key := range []string{"gone1", "back5"} {
				if w.write(key, "r", "+secret"); i%10 == 0 {
					w.image(key, LineID{}, new(uint64))
				}
			}
			w.writeRandom(8)
			if late.add(&w.pending); i == 12 {
				w.beginLine(slotOf("gone1"), "for a test")
			}
			w.upload()
			w.rounds(1)
		}
		if len(w.holders("secret")) == 0 || len(w.holders("gone1")) == 0 {
			t.Fatal("the search finds nothing before the erasure")
		}
		w.write("gone1", "r", "-")
		w.write("back5", "r", "-")
		again := w.write("back5", "r", "+anew")
		w.upload()
		at := api.LogPosition{Epoch: 1, Seq: w.logs[slotOf("gone1")].end.Seq}
		w.control.mu.Lock()
		for id, key := range []string{"gone1", "back5"} {
			w.control.erasures = append(w.control.erasures, api.ArchiveErasure{ID: api.ChangeID(id), Key: api.EncodeKey([]byte(key)), Slot: slotOf(key), Position: at})
		}
		w.control.mu.Unlock()
		for range 2 {
			w.rounds(2)
			if names := append(w.holders("secret"), w.holders("gone1")...); len(names) > 0 {
				t.Fatalf("the key is still in %s", strings.Join(names, ", "))
			}
			w.send(late)
		}
		w.refuses("gone1", began.Add(time.Minute), ErrErased)
		w.check(w.read(), "gone1", again)
		w.check(w.read(), "back5", again)
		delete(w.past, "gone1")
		delete(w.past, "back5")
		w.checkAll(began)
		w.control.mu.Lock()
		defer w.control.mu.Unlock()
		if erased := w.control.erased; len(erased) != 2 || erased[0].Remains != "" || erased[0].Position != at {
			t.Errorf("confirmed: %+v", erased)
		}
	})
}
