//go:build bench

// Command genslots generates the states of slots with many keys, for make bench-keys. It reads a request as JSON from its standard
// input, and writes the state of each slot, from slot 0 on, as a JSON string in Base64. Each key has the time of its last write.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log"
	"log/slog"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// valueSize is the size of a key's value without its extra bytes.
const valueSize = 100

type request struct {
	Database []byte // of each key, without its extra bytes; nil: keys have values instead
	PageSize int    // of Database
	Slots    [][]key
}

type key struct {
	Key   string
	Extra int // bytes; whole pages
}

func main() {
	if err := run(os.Stdin, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(in io.Reader, out io.Writer) error {
	var asked request
	if err := json.NewDecoder(in).Decode(&asked); err != nil {
		return fmt.Errorf("cannot read the request: %w", err)
	}
	store, err := keystate.Open("", slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer store.Close()
	states := json.NewEncoder(out)
	for slot := range asked.Slots {
		state, err := asked.generate(store, api.Slot(slot))
		if err != nil {
			return fmt.Errorf("cannot generate slot %d: %w", slot, err)
		}
		if err := states.Encode(state); err != nil {
			return err
		}
	}
	return nil
}

// generate returns the state of a slot. It leaves the store empty.
func (r request) generate(store *keystate.Store, slot api.Slot) ([]byte, error) {
	for _, k := range r.Slots[slot] {
		for record, err := range store.Stamped(slot, []byte(k.Key), r.records(store, slot, k)) {
			if err == nil {
				_, err = store.Apply(slot, record)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	var state bytes.Buffer
	err := errors.Join(store.Snapshot(slot, &state), store.Drop(slot))
	return state.Bytes(), err
}

// records yields the records that create a key.
func (r request) records(store *keystate.Store, slot api.Slot, k key) iter.Seq2[[]byte, error] {
	if r.Database == nil {
		return func(yield func([]byte, error) bool) {
			yield(keystate.ValueRecord([]byte(k.Key), make([]byte, valueSize+k.Extra)), nil)
		}
	}
	content := append(bytes.Clone(r.Database), make([]byte, k.Extra)...)
	return store.Records(keystate.Name{Slot: slot, Key: []byte(k.Key)}, wholePages{content, r.PageSize})
}

// wholePages is a new database. It implements keystate.Changes.
type wholePages struct {
	content  []byte
	pageSize int
}

func (p wholePages) PageSize() int     { return p.pageSize }
func (p wholePages) PageCount() uint32 { return uint32(len(p.content) / p.pageSize) }
func (p wholePages) Numbers() []uint32 { return nil }
func (p wholePages) ReadPage(number uint32, dst []byte) error {
	copy(dst, p.content[int(number-1)*p.pageSize:])
	return nil
}
