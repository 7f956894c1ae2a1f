package keydir

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/keystate"
)

var kindNames = map[kind]string{kindPlain: "file", kindDatabase: "database", kindDirectory: "directory", kindLink: "link"}

// List returns the paths that the store has of a key's directory, in their order.
func List(store *keystate.Store, slot api.Slot, key []byte) (files []api.KeyFile, err error) {
	stored, err := store.Directory(slot, key)
	if err != nil {
		return nil, err
	}
	defer stored.Close()
	index, err := readIndex(stored)
	if err != nil {
		return nil, err
	}
	for _, name := range index.paths() {
		e := index.entries[name]
		files = append(files, api.KeyFile{Name: name, Kind: kindNames[e.kind], Bytes: e.size})
	}
	return files, nil
}
