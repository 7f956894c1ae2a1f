package keystate

import (
	"bytes"
	"log/slog"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// WorkingFiles opens the file that the service uses for a database, or for a file of a directory. It is called while the store mends its
// own files, and may read only the index of the name's key. What the file has may be outdated.
type WorkingFiles func(store *Store, name Name) (*os.File, error)

// mender is the slotstore.Mender of a slot. A page that is lost costs its database, or the directory of its key.
type mender struct {
	store   *Store
	slot    api.Slot
	working WorkingFiles // may be nil
	logger  *slog.Logger

	files      map[string][]described // by key
	owners     map[uint64]Name        // by the id of their pages
	lacksIndex map[string]bool        // by key
}

type described struct {
	Name
	database
}

func newMender(working WorkingFiles, logger *slog.Logger) slotstore.NewMender {
	return func(store slotstore.Store, slot api.Slot, damaged [][]byte) (slotstore.Mender, error) {
		m := &mender{
			store: &Store{Store: store}, slot: slot, working: working, logger: logger,
			files: make(map[string][]described), owners: make(map[uint64]Name), lacksIndex: make(map[string]bool),
		}
		if err := m.list(); err != nil {
			return nil, err
		}
		for _, page := range damaged {
			if name, _ := m.ownerOf(page); name.isIndex() {
				m.lacksIndex[string(name.Key)] = true
			}
		}
		return m, nil
	}
}

func (m *mender) list() error {
	clear(m.files)
	for entry, err := range m.store.Slot(m.slot).Range([]byte{partDatabases}, []byte{partDatabases + 1}) {
		if err != nil {
			return err
		}
		d, err := readDatabase(entry.Value)
		if err != nil {
			return err
		}
		name, _ := readDatabaseKey(bytes.Clone(entry.Key))
		name.Slot = m.slot
		m.files[string(name.Key)] = append(m.files[string(name.Key)], described{name, d})
		m.owners[d.content.id] = name
		m.owners[d.staged.id] = name
	}
	return nil
}

// ownerOf returns the database that has a page. The pages of a copy that was broken off have none, and the sidecar deletes them anyway.
func (m *mender) ownerOf(page []byte) (name Name, hasOwner bool) {
	name, hasOwner = m.owners[readNumber(page[1:])]
	return name, hasOwner && name.File != stagedName
}

// Recall implements slotstore.Mender.
func (m *mender) Recall(page []byte, size int) []byte {
	name, hasOwner := m.ownerOf(page)
	isNameless := name.IsInDirectory() && m.lacksIndex[string(name.Key)]
	if !hasOwner || isNameless || m.working == nil {
		return nil
	}
	file, err := m.working(m.store, name)
	if err != nil {
		return nil
	}
	defer file.Close()
	content := make([]byte, size)
	_, _ = file.ReadAt(content, int64(numberOfPage(page)-1)*int64(size)) // the last page ends with zeros, and the checksum decides
	return content
}

// Lose implements slotstore.Mender. The key's value stays, because it has the settings of its program.
func (m *mender) Lose(batch slotstore.Batch, pages [][]byte) error {
	if err := m.list(); err != nil {
		return err
	}
	isLost := make(map[string]bool) // by databaseKey
	for _, page := range pages {
		name, hasOwner := m.ownerOf(page)
		if !hasOwner || isLost[string(databaseKey(name))] {
			continue
		}
		m.logger.Warn("damage has cost this node's store a database or the directory of a key", "slot", name.Slot, "key", string(name.Key))
		for _, file := range m.files[string(name.Key)] {
			isBeside := name.IsInDirectory() && file.IsInDirectory()
			if isBeside || file.File == name.File {
				isLost[string(databaseKey(file.Name))] = true
				file.delete(batch)
			}
		}
	}
	return nil
}

func (d described) delete(batch slotstore.Batch) {
	deletePages(batch, d.content)
	deletePages(batch, d.staged.content)
	batch.Delete(databaseKey(d.Name))
	batch.Delete(valueKey(modeKey(d.Name)))
}
