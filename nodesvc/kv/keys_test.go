package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// keyStore is a store in a cluster that finds keys in /kv/{key}. All its keys are in slot 7.
type keyStore struct {
	*store
	t *testing.T
}

func newKeyStore(t *testing.T) keyStore {
	control, err := solo.New("path:/kv/{key}")
	if err != nil {
		t.Fatal(err)
	}
	server, err := Open(testConfig(control, ""))
	if err != nil {
		t.Fatal(err)
	}
	s := mustMemory(t) // not the server's, which only its node may change
	t.Cleanup(func() {
		mustClose(t, s)
		if err := server.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	wait.For(t, "the node to be ready", func() bool { return server.Ready() == nil })
	s.node.Store(server.node)
	return keyStore{s, t}
}

func (s keyStore) place(key, name string) entryPlace {
	at, _ := s.placeOf(7, []byte(key))
	at.Name = []byte(name)
	return at
}

func (s keyStore) put(key, name, value, idempotency string) {
	mustApply(s.t, s.store, 7, record{
		outcome: created, at: s.place(key, name), time: 1, idempotency: idempotency,
		entry: storedEntry{Version: s.versions.next(), ContentType: "a/b", Value: []byte(value)},
	})
}

func (s keyStore) image(key string) []byte {
	s.t.Helper()
	view, err := s.ViewKey(7, []byte(key))
	if err != nil {
		s.t.Fatal(err)
	}
	var image bytes.Buffer
	if _, err := view.WriteTo(&image); errors.Join(err, view.Close()) != nil {
		s.t.Fatal(err)
	}
	return image.Bytes()
}

// install applies at most limit records, and returns their number.
func (s keyStore) install(key string, image io.Reader, limit int) (count int, err error) {
	for raw, err := range s.Install(7, []byte(key), image) {
		if err != nil || count == limit {
			return count, err
		}
		if _, err := s.Apply(7, raw); err != nil {
			s.t.Fatal(err)
		}
		count++
	}
	return count, nil
}

func TestKeysOfASlot(t *testing.T) {
	s, began := newKeyStore(t), time.Now().Truncate(time.Microsecond)
	s.put("a", "1", "12345", "")
	s.put("a", "2", "", "k")
	s.put("a\xff", "1", strings.Repeat("v", 2*largeReadMax), "")
	mustApply(t, s.store, 7, record{outcome: created, at: s.place("old", "1"), entry: storedEntry{Version: entryVersion{Writer: 1, Number: 99}}})
	got := make(map[string]string)
	for state, err := range s.Keys(7) {
		if one, errOne := s.Key(7, state.Key); err != nil || errOne != nil || one.Bytes != state.Bytes {
			t.Fatal(state, one, err, errOne)
		}
		got[string(state.Key)] = fmt.Sprint(state.Bytes, state.Written.IsZero(), !state.Written.Before(began))
	}
	if want := map[string]string{"a": "11 false true", "a\xff": "2097155 true false", "old": "0 true false"}; !maps.Equal(got, want) {
		t.Errorf("%q", got)
	}
	_, errKey := s.Key(7, []byte("b"))
	if _, errView := s.ViewKey(7, []byte("b")); !errors.Is(errKey, fs.ErrNotExist) || !errors.Is(errView, fs.ErrNotExist) {
		t.Error(errKey, errView)
	}
}

func TestCopyTakesEffectWithItsLastRecord(t *testing.T) {
	s := newKeyStore(t)
	s.put("a", "a", "its own", "")
	for i := range 3 {
		s.put("a", fmt.Sprint("large", i), strings.Repeat("v", partSize), "")
	}
	s.put("z", "old", "old", "")
	image, old, before := s.image("a"), s.image("z"), stateOf(t, s.store, 7)

	if _, err := s.install("z", bytes.NewReader(image[:len(image)-1]), -1); !errors.Is(err, io.ErrUnexpectedEOF) || !bytes.Equal(stateOf(t, s.store, 7), before) {
		t.Errorf("a truncated image has left something, or was accepted: %v", err)
	}
	if _, err := s.install("z", bytes.NewReader(image), 3); err != nil || !bytes.Equal(s.image("z"), old) {
		t.Errorf("a part of a copy has taken effect: %v", err)
	}
	if err := s.Check(7, bytes.NewReader(stateOf(t, s.store, 7))); err != nil {
		t.Errorf("a slot with staged entries cannot move: %v", err)
	}
	if _, err := s.install("z", bytes.NewReader(old), -1); err != nil || !bytes.Equal(s.image("z"), old) {
		t.Errorf("a copy has entries of an earlier one: %v", err)
	}
	if count, err := s.install("z", bytes.NewReader(image), -1); err != nil || count != 4 || !bytes.Equal(s.image("z"), image) {
		t.Errorf("the copy differs after %d records: %v", count, err)
	}
	source, _ := s.Get(s.place("a", "a"))
	if copied, err := s.Get(s.place("z", "z")); err != nil || string(copied.Value) != "its own" || copied.Version == source.Version {
		t.Errorf("the entry that is named after its key: %+v, %v", copied, err)
	}
	if _, err := s.install("large1", bytes.NewReader(image), -1); api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("two entries of one name: %v", err)
	}
}

func TestDeletedKeyLeavesNothing(t *testing.T) {
	s := newKeyStore(t)
	s.put("secret", "1", strings.Repeat("v", partSize), "first")
	s.put("other", "1", "v", "second")
	s.put("secret", "2", "v", "third")
	_, _ = s.install("secret", bytes.NewReader(s.image("secret")), 1)
	if _, err := s.install("secret", nil, -1); err != nil || bytes.Contains(stateOf(t, s.store, 7), []byte("secret")) {
		t.Errorf("the slot still names the key: %v", err)
	}
	if _, found, err := s.storedResult(s.place("other", ""), "second"); !found {
		t.Errorf("another key has lost its result: %v", err)
	}
	later := putRecord(1, "name", "value")
	later.time = 2 * uint64(resultAgeMax.Milliseconds())
	mustApply(t, s.store, 7, later) // the deleted results expire
	if _, found, err := s.storedResult(s.place("other", ""), "second"); found || err != nil {
		t.Errorf("the result has not expired: %v", err)
	}
}

func FuzzKeyRecord(f *testing.F) {
	f.Add(newKeyRecord(flagFirst|flagLast, placeOf(""))[1:])
	f.Add([]byte(imageMagic + "\x00\x01n\x00\x00\x00\x00\x01v"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		_, _ = readKeyRecord(7, append([]byte{keyRecordForm}, raw...))
		s := &store{versions: newVersions()}
		if last, err := s.splitImage(placeOf(""), newImageReader(bytes.NewReader(raw)), func([]byte) bool { return true }); err == nil {
			if _, err := readKeyRecord(7, last); err != nil {
				t.Errorf("an image has led to a record that would stop the node: %v", err)
			}
		}
	})
}
