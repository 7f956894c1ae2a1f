// Package slotfeed encodes an [api.SlotFeed] in binary form, for nodes:
//
//	feed, err := slotfeed.Decode(body) // of GET /v1/slots, with api.TypeSlots in Accept
//
// A feed with 4,096 slots has a tenth of the size that it has as JSON, and takes a twentieth of the time to read. All nodes read every
// change of a slot. This is the format:
//
//	magic  "SSF1"
//	head   length, then the feed without its slots as JSON
//	names  count, then each: length, bytes. Names are IDs of nodes and stores, and kinds. Number 0 is "".
//	slots  count, then each:
//	         number - that of the slot before - 1 (of the first one: number), epoch, 1 if recovering, otherwise 0,
//	         kind, proposer, primary,
//	         in-sync set: count, then each: node, store
//	         wanted nodes: count, then each
//
// Counts, lengths, numbers and names are unsigned varints, as in Protocol Buffers.
package slotfeed

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
)

const magic = "SSF1"

// Encode returns the binary form of a feed, whose slots are in ascending order.
func Encode(feed api.SlotFeed) ([]byte, error) {
	slots := feed.Slots
	feed.Slots = nil
	head, err := json.Marshal(feed)
	if err != nil {
		return nil, fmt.Errorf("cannot encode a slot feed: %w", err)
	}
	out := &encoder{numbers: map[string]uint64{"": 0}}
	out.uint(uint64(len(slots)))
	next := api.Slot(0)
	for i := range slots {
		out.slot(&slots[i], next)
		next = slots[i].Slot + 1
	}
	all := appendText([]byte(magic), string(head))
	all = binary.AppendUvarint(all, uint64(len(out.names)))
	for _, name := range out.names {
		all = appendText(all, name)
	}
	return append(all, out.buffer...), nil
}

func appendText(out []byte, text string) []byte {
	return append(binary.AppendUvarint(out, uint64(len(text))), text...)
}

type encoder struct {
	buffer  []byte
	names   []string          // from number 1 on
	numbers map[string]uint64 // of names
}

func (e *encoder) uint(value uint64) { e.buffer = binary.AppendUvarint(e.buffer, value) }

func (e *encoder) name(text string) {
	number, known := e.numbers[text]
	if !known {
		e.names = append(e.names, text)
		number = uint64(len(e.names))
		e.numbers[text] = number
	}
	e.uint(number)
}

func (e *encoder) slot(config *api.SlotConfig, next api.Slot) {
	e.uint(uint64(config.Slot - next))
	e.uint(uint64(config.Epoch))
	recovering := uint64(0)
	if config.Recovering {
		recovering = 1
	}
	e.uint(recovering)
	e.name(config.Kind)
	e.name(string(config.Proposer))
	e.name(string(config.Primary))
	e.uint(uint64(len(config.ISR)))
	for _, replica := range config.ISR {
		e.name(string(replica.Node))
		e.name(string(replica.Store))
	}
	e.uint(uint64(len(config.Want)))
	for _, node := range config.Want {
		e.name(string(node))
	}
}

var errMalformed = errors.New("the slot feed is malformed")

// Decode reads the binary form of a feed.
func Decode(raw []byte) (feed api.SlotFeed, err error) {
	if len(raw) < len(magic) || string(raw[:len(magic)]) != magic {
		return feed, fmt.Errorf("%w: it does not begin with %q", errMalformed, magic)
	}
	in := &decoder{rest: raw[len(magic):]}
	if err := json.Unmarshal(in.bytes(), &feed); err != nil {
		return feed, fmt.Errorf("cannot decode a slot feed: %w", err)
	}
	in.names = make([]string, 1, 1+in.count(1))
	for range cap(in.names) - 1 {
		in.names = append(in.names, string(in.bytes()))
	}
	feed.Slots = make([]api.SlotConfig, in.count(slotSizeMin))
	next := uint64(0)
	for i := range feed.Slots {
		number := next + in.uint()
		if number >= 1<<api.SlotBitsMax {
			in.failed = true
		}
		if in.failed {
			return feed, errMalformed
		}
		in.slot(&feed.Slots[i])
		feed.Slots[i].Slot, next = api.Slot(number), number+1
	}
	if in.failed || len(in.rest) > 0 {
		return feed, errMalformed
	}
	return feed, nil
}

// slotSizeMin is the size of a slot without replicas.
const slotSizeMin = 8

// decoder reads values. If one is malformed, it sets failed, and returns zeros from then on.
type decoder struct {
	rest   []byte
	names  []string
	failed bool
}

func (d *decoder) uint() uint64 {
	value, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.failed, d.rest = true, nil
		return 0
	}
	d.rest = d.rest[size:]
	return value
}

// count reads a number of things, each of which has at least size bytes.
func (d *decoder) count(size int) int {
	count := d.uint()
	if count > uint64(len(d.rest)/size) {
		d.failed, d.rest = true, nil
		return 0
	}
	return int(count)
}

func (d *decoder) bytes() []byte {
	size := d.count(1)
	taken := d.rest[:size]
	d.rest = d.rest[size:]
	return taken
}

func (d *decoder) name() string {
	number := d.uint()
	if number >= uint64(len(d.names)) {
		d.failed = true
		return ""
	}
	return d.names[number]
}

func (d *decoder) slot(config *api.SlotConfig) {
	config.Epoch, config.Recovering = api.Epoch(d.uint()), d.uint() == 1
	config.Kind, config.Proposer, config.Primary = d.name(), api.NodeID(d.name()), api.NodeID(d.name())
	if count := d.count(2); count > 0 {
		config.ISR = make([]api.Replica, count)
	}
	for i := range config.ISR {
		config.ISR[i] = api.Replica{Node: api.NodeID(d.name()), Store: api.StoreID(d.name())}
	}
	if count := d.count(1); count > 0 {
		config.Want = make([]api.NodeID, count)
	}
	for i := range config.Want {
		config.Want[i] = api.NodeID(d.name())
	}
}
