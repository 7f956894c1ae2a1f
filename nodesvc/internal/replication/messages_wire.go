package replication

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// Numbers are big-endian. A list or a record follows its length as u32, a name as u8, a refusal as u16.

const (
	lengthSize     = 4
	epochStartSize = 8 + 8
)

var errMalformed = errors.New("it is too short, too long or out of range")

// decode decodes a message, which must be all of body. What it returns may share memory with body.
func decode[M any, P interface {
	*M
	read(*decoder)
}](body []byte) (m M, err error) {
	r := decoder{left: body}
	P(&m).read(&r)
	if r.failed || len(r.left) > 0 {
		var none M
		return none, fmt.Errorf("cannot decode %T: %w", none, errMalformed)
	}
	return m, nil
}

// decoder reads the fields of a body. After a failure it only returns zeros.
type decoder struct {
	left   []byte
	failed bool
}

func (r *decoder) failIf(wrong bool) {
	if wrong {
		r.failed, r.left = true, nil
	}
}

// bytes returns the next n bytes, nil if there are fewer.
func (r *decoder) bytes(n int) []byte {
	r.failIf(len(r.left) < n)
	if r.failed {
		return nil
	}
	data := r.left[:n:n]
	r.left = r.left[n:]
	return data
}

func (r *decoder) rest() []byte { return r.bytes(len(r.left)) }

func (r *decoder) uint8() uint8 {
	if data := r.bytes(1); data != nil {
		return data[0]
	}
	return 0
}

func (r *decoder) uint16() uint16 {
	if data := r.bytes(2); data != nil {
		return binary.BigEndian.Uint16(data)
	}
	return 0
}

func (r *decoder) uint64() uint64 {
	if data := r.bytes(8); data != nil {
		return binary.BigEndian.Uint64(data)
	}
	return 0
}

func (r *decoder) seq() ownership.Seq { return ownership.Seq(r.uint64()) }

func (r *decoder) bool() bool {
	b := r.uint8()
	r.failIf(b > 1)
	return b == 1
}

// length reads how many elements follow, each of at least size bytes. It fails if the body is too short for them.
func (r *decoder) length(size int) int {
	data := r.bytes(lengthSize)
	if data == nil {
		return 0
	}
	length := uint64(binary.BigEndian.Uint32(data))
	r.failIf(length*uint64(size) > uint64(len(r.left)))
	if r.failed {
		return 0
	}
	return int(length)
}

// list reads a list of elements, each of at least size bytes. It returns nil if it is empty.
func list[E any](r *decoder, size int, read func(*decoder) E) []E {
	length := r.length(size)
	if length == 0 {
		return nil
	}
	elements := make([]E, length)
	for i := range elements {
		elements[i] = read(r)
	}
	return elements
}

func (r *decoder) name() string { return string(r.bytes(int(r.uint8()))) }

func (r *decoder) refusal() string {
	length := int(r.uint16())
	r.failIf(length > refusalMax)
	return string(r.bytes(length))
}

func (r *decoder) replica() api.Replica {
	return api.Replica{Node: api.NodeID(r.name()), Store: api.StoreID(r.name())}
}

func (r *decoder) replicas() []api.Replica {
	var replicas []api.Replica
	for range r.uint8() {
		replicas = append(replicas, r.replica())
	}
	return replicas
}

func (r *decoder) history() []ownership.EpochStart {
	return list(r, epochStartSize, func(r *decoder) ownership.EpochStart {
		return ownership.EpochStart{Epoch: api.Epoch(r.uint64()), Start: r.seq()}
	})
}

func (r *decoder) entry() slotlog.Entry {
	entry := slotlog.Entry{Seq: r.seq(), Epoch: api.Epoch(r.uint64()), Kind: r.uint8(), Digest: r.uint64()}
	entry.Record = r.bytes(r.length(1))
	return entry
}

func appendUint16(dst []byte, v uint16) []byte { return binary.BigEndian.AppendUint16(dst, v) }
func appendUint64(dst []byte, v uint64) []byte { return binary.BigEndian.AppendUint64(dst, v) }

func appendLength(dst []byte, length int) []byte {
	return binary.BigEndian.AppendUint32(dst, uint32(length))
}

func appendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// appendName appends a name of at most 255 bytes: package api allows fewer.
func appendName(dst []byte, name string) []byte {
	return append(append(dst, byte(len(name))), name...)
}

func appendRefusal(dst []byte, refusal string) []byte {
	refusal = refusal[:min(len(refusal), refusalMax)]
	return append(appendUint16(dst, uint16(len(refusal))), refusal...)
}

func appendReplica(dst []byte, replica api.Replica) []byte {
	return appendName(appendName(dst, string(replica.Node)), string(replica.Store))
}

// appendReplicas appends at most 255 replicas: an in-sync set is smaller.
func appendReplicas(dst []byte, replicas []api.Replica) []byte {
	dst = append(dst, byte(len(replicas)))
	for _, replica := range replicas {
		dst = appendReplica(dst, replica)
	}
	return dst
}

func appendHistory(dst []byte, history []ownership.EpochStart) []byte {
	dst = appendLength(dst, len(history))
	for _, start := range history {
		dst = appendUint64(appendUint64(dst, uint64(start.Epoch)), uint64(start.Start))
	}
	return dst
}

func appendEntry(dst []byte, entry slotlog.Entry) []byte {
	dst = appendUint64(appendUint64(dst, uint64(entry.Seq)), uint64(entry.Epoch))
	dst = appendUint64(append(dst, entry.Kind), entry.Digest)
	return append(appendLength(dst, len(entry.Record)), entry.Record...)
}
