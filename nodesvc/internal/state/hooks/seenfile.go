package hooks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
)

// seenFile stores which slots this node has served or imported. The file has a byte for each slot, which is 1 if so. A slot that is
// missing from it is only treated with more care, so a lost write loses no state.
type seenFile struct {
	path  string // empty: nothing is stored
	isNew bool   // there was no file at the start

	mu    sync.Mutex
	slots []byte
}

func openSeen(path string) (*seenFile, error) {
	s := &seenFile{path: path, slots: make([]byte, 1<<api.SlotBitsMax)}
	content, err := os.ReadFile(path)
	s.isNew = errors.Is(err, fs.ErrNotExist)
	if err != nil && !s.isNew {
		return nil, fmt.Errorf("cannot read which slots the node has had: %w", err)
	}
	copy(s.slots, content)
	return s, nil
}

func (s *seenFile) has(slot api.Slot) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.slots[slot] == 1
}

// add adds slots. After an error, only this process knows them.
func (s *seenFile) add(slots ...api.Slot) error {
	slots = slices.DeleteFunc(slices.Clone(slots), s.has)
	if len(slots) == 0 {
		return nil
	}
	s.mu.Lock()
	for _, slot := range slots {
		s.slots[slot] = 1
	}
	s.mu.Unlock()
	return s.store(slots)
}

// store writes the bytes of some slots, so that concurrent imports do not wait for each other. It creates the file if need be.
func (s *seenFile) store(slots []api.Slot) error {
	if s.path == "" {
		return nil
	}
	file, err := os.OpenFile(s.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	for i := 0; i < len(slots) && err == nil; i++ {
		_, err = file.WriteAt([]byte{1}, int64(slots[i]))
	}
	return errors.Join(err, file.Sync(), file.Close())
}

// create creates the file with some slots, unless there was one.
func (s *seenFile) create(slots []api.Slot) error {
	if !s.isNew || s.path == "" {
		return nil
	}
	return errors.Join(s.store(nil), s.add(slots...), durable.SyncNames(filepath.Dir(s.path)))
}
