package ring

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"

	"github.com/stead-io/stead/api"
)

// The binary form of a view, big-endian. It has the media type api.TypeRing, and proxies keep it on disk.
//
//	magic    "SRV1"
//	length   u32, of the settings
//	settings JSON, see viewHead; unknown fields are ignored
//	table    its binary form
//	checksum 32 bytes, SHA-256 of everything before
const (
	viewMagic       = "SRV1"
	settingsSizeMax = 2 << 20
)

// viewHead is the JSON in the binary form.
type viewHead struct {
	api.Settings
	CacheEpochs  []Epoch       `json:"cache_epochs,omitempty"`  // by NodeIndex, up to the last node that has one
	SessionNodes []sessionNode `json:"session_nodes,omitempty"` // by NodeIndex, in a service with sessions
}

// sessionNode is what a service with sessions adds to a node.
type sessionNode struct {
	Weight uint16 `json:"weight,omitempty"`
	Resets bool   `json:"resets,omitempty"`
}

// View is a version of the ring together with the cluster's settings. It is immutable and safe for concurrent use. Create it
// with [NewView], [DecodeView] or [ViewFromJSON].
type View struct {
	Settings api.Settings
	Table    *Table

	hasher Hasher
}

// NewView returns a view of a table. Settings and table must have the same number of slots and replicas, and the same hash
// function.
func NewView(settings api.Settings, table *Table) (*View, error) {
	view, err := newView(settings, table)
	if err == nil {
		err = table.Validate()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot view ring: %w", err)
	}
	return view, nil
}

// newView is NewView for a valid table.
func newView(settings api.Settings, table *Table) (*View, error) {
	if settings.SlotBits != int(table.Bits) || settings.Replicas != table.Replicas {
		return nil, invalid("settings say k=%d R=%d, the table k=%d R=%d",
			settings.SlotBits, settings.Replicas, table.Bits, table.Replicas)
	}
	if settings.Hash != hashNames[table.Hash] {
		return nil, invalid("settings say hash %q, the table %q", api.Truncate(settings.Hash), hashNames[table.Hash])
	}
	hasher, err := NewHasher(settings)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return &View{Settings: settings, Table: table, hasher: hasher}, nil
}

// Hash returns the hash of a sharding key.
func (v *View) Hash(key []byte) uint64 { return v.hasher.Hash(key) }

// Slot returns the slot of a sharding key.
func (v *View) Slot(key []byte) Slot { return v.hasher.Slot(v.Table.Bits, key) }

// Locate returns the slot of a sharding key and the node that serves it. ok is false if the slot has no primary.
func (v *View) Locate(key []byte) (slot Slot, epoch Epoch, primary Node, ok bool) {
	slot = v.Slot(key)
	primary, ok = v.Table.Node(v.Table.Primary(slot))
	return slot, v.Table.Epochs[slot], primary, ok
}

// Encode returns the binary form of the view.
func (v *View) Encode() []byte {
	head := viewHead{Settings: v.Settings}
	for i, node := range v.Table.Nodes {
		if node.CacheEpoch != 0 {
			head.CacheEpochs = append(append(head.CacheEpochs, make([]Epoch, i-len(head.CacheEpochs))...), node.CacheEpoch)
		}
		if v.Settings.HasSessions() {
			head.SessionNodes = append(head.SessionNodes, sessionNode{Weight: node.Weight, Resets: node.Resets})
		}
	}
	settings, err := json.Marshal(head)
	if err != nil {
		panic("cannot encode settings: " + err.Error()) // impossible: they consist of strings and numbers
	}
	out := make([]byte, 0, len(viewMagic)+4+len(settings)+v.Table.binarySize()+sha256.Size)
	out = append(out, viewMagic...)
	out = binary.BigEndian.AppendUint32(out, uint32(len(settings)))
	out = append(out, settings...)
	out = v.Table.AppendBinary(out)
	checksum := sha256.Sum256(out)
	return append(out, checksum[:]...)
}

// DecodeView decodes the binary form of a view.
func DecodeView(raw []byte) (*View, error) {
	view, err := decodeView(raw)
	if err != nil {
		return nil, fmt.Errorf("cannot decode ring: %w", err)
	}
	return view, nil
}

func decodeView(raw []byte) (*View, error) {
	in := &decoder{rest: raw}
	if magic := in.next(len(viewMagic)); string(magic) != viewMagic {
		return nil, invalid("it does not begin with %q", viewMagic)
	}
	length := in.uint32()
	if length > settingsSizeMax {
		return nil, invalid("%d bytes of settings, at most %d", length, settingsSizeMax)
	}
	text := in.next(int(length))
	if in.short || len(in.rest) < sha256.Size {
		return nil, invalid("it is truncated")
	}
	end := len(raw) - sha256.Size
	if sum := sha256.Sum256(raw[:end]); !bytes.Equal(sum[:], raw[end:]) {
		return nil, invalid("its checksum does not match; it is truncated or altered")
	}
	var head viewHead
	if err := json.Unmarshal(text, &head); err != nil {
		return nil, invalid("settings: %v", err)
	}
	table, err := decodeTable(in.rest[:len(in.rest)-sha256.Size])
	if err != nil {
		return nil, fmt.Errorf("table: %w", err)
	}
	for i, epoch := range head.CacheEpochs {
		if i < len(table.Nodes) && table.Nodes[i].ID != "" {
			table.Nodes[i].CacheEpoch = epoch
		}
	}
	for i, node := range head.SessionNodes {
		if i < len(table.Nodes) && table.Nodes[i].ID != "" {
			table.Nodes[i].Weight, table.Nodes[i].Resets = node.Weight, node.Resets
		}
	}
	return newView(head.Settings, table)
}
