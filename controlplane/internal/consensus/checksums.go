package consensus

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

// checksumStore stores each log entry with a checksum, in the field Extensions. HasState compares the checksums at the next
// start. Entries that earlier versions have stored have none.
type checksumStore struct{ *boltdb.BoltStore }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksumKind is the first byte of Extensions. Four bytes follow, with the CRC-32C of index, term, type and data.
const checksumKind = 1

// checksum returns the Extensions of an entry.
func checksum(entry *raft.Log) []byte {
	var head [17]byte
	binary.BigEndian.PutUint64(head[:], entry.Index)
	binary.BigEndian.PutUint64(head[8:], entry.Term)
	head[16] = byte(entry.Type)
	sum := crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, entry.Data)
	return binary.BigEndian.AppendUint32([]byte{checksumKind}, sum)
}

// verifyChecksum returns an error if an entry has another checksum than the one it was stored with.
func verifyChecksum(entry *raft.Log) error {
	if len(entry.Extensions) > 0 && string(entry.Extensions) != string(checksum(entry)) {
		return errors.New("the checksum is wrong")
	}
	return nil
}

// StoreLog implements raft.LogStore.
func (s checksumStore) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. It does not change the entries: Raft sends them to other members.
func (s checksumStore) StoreLogs(entries []*raft.Log) error {
	stored := make([]*raft.Log, len(entries))
	for i, entry := range entries {
		withChecksum := *entry
		withChecksum.Extensions = checksum(entry)
		stored[i] = &withChecksum
	}
	return s.BoltStore.StoreLogs(stored)
}

// GetLog implements raft.LogStore.
func (s checksumStore) GetLog(index uint64, entry *raft.Log) error {
	err := s.BoltStore.GetLog(index, entry)
	entry.Extensions = nil
	return err
}
