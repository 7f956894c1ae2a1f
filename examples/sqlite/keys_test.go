package main

import (
	"bytes"
	"io"
	"os"
	"testing"
)

func TestKeyIsCopiedDeletedAndPurged(t *testing.T) {
	s := mustOpen(t, t.TempDir())
	apply(t, s, 1, 1) // "note 1"
	install := func(key []byte, image io.Reader) {
		for record, err := range s.Install(1, key, image) {
			_, errApply := s.Apply(1, record)
			check(t, err, errApply)
		}
	}
	imageOf := func(key []byte) []byte {
		view, err := s.ViewKey(1, key)
		check(t, err)
		var image bytes.Buffer
		_, err = view.WriteTo(&image)
		check(t, err)
		return image.Bytes()
	}
	source, target := []byte{0xff, 1}, []byte("copy")
	for range 2 {
		install(target, bytes.NewReader(imageOf(source)))
	}
	if state, err := s.Key(1, target); err != nil || state.Bytes != 6 || !bytes.Equal(imageOf(target), imageOf(source)) {
		t.Errorf("the copy: %+v, %v, %s", state, err, imageOf(target))
	}
	install(source, nil)
	install(target, nil)
	for state, err := range s.Keys(1) {
		t.Errorf("after the deletion: %+v, %v", state, err)
	}
	check(t, s.Purge(t.Context(), 1))
	for _, path := range []string{s.path, s.path + "-wal"} {
		if content, err := os.ReadFile(path); err != nil || bytes.Contains(content, []byte("note 1")) {
			t.Errorf("%s has the note: %v", path, err)
		}
	}
}
