package localdirs

import (
	"context"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// ErrStoreFailed wraps no cause, because that could pass for an error of one of the key's files. The node logs it.
var ErrStoreFailed = errors.New("the node's store has failed")

// CheckStore is called before a file is blamed for an error or a difference. A read of the store that fails, fails the store.
func (s *Set) CheckStore() error {
	if s.Config.Store.Err() != nil {
		return ErrStoreFailed
	}
	return nil
}

// Stored returns what the store has of a key, which may be nothing. The caller closes it.
func (s *Set) Stored(slot api.Slot, key []byte) (*dirstore.Stored, error) {
	return dirstore.Open(s.Config.Store, slot, key)
}

// Reader is the part of a node.Node that confirms reads.
type Reader interface {
	Read(ctx context.Context, key []byte, read func() error) error
}

// Confirmed is Stored, once the replicas have confirmed that the store is current.
func (s *Set) Confirmed(ctx context.Context, node Reader, slot api.Slot, key []byte) (stored *dirstore.Stored, err error) {
	err = node.Read(ctx, key, func() (err error) {
		if stored != nil {
			stored.Close() // read is called again
		}
		stored, err = s.Stored(slot, key)
		return err
	})
	if err != nil && stored != nil {
		stored.Close()
		stored = nil
	}
	return stored, err
}

// StoredUsage returns about how much of a disk the files take that the store has of a key. After an error, that is nothing.
func (s *Set) StoredUsage(slot api.Slot, key []byte) (bytes, files int64) {
	stored, err := s.Stored(slot, key)
	if err != nil {
		return 0, 0
	}
	defer stored.Close()
	for _, e := range stored.Index.Entries {
		bytes += e.Size + dirstore.PageSize
	}
	return bytes, int64(len(stored.Index.Entries))
}

// StoredPages is dirstore.PagesOf for the store as it is now.
func (s *Set) StoredPages(slot api.Slot, key []byte, e dirstore.Entry) (pages dbformat.Content, done func()) {
	files, err := s.Config.Store.Directory(slot, key)
	if err != nil {
		return nil, func() {}
	}
	pages, closePages := dirstore.PagesOf(files, e)
	return pages, func() {
		closePages()
		_ = files.Close() // it has only read
	}
}
