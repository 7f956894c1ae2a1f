package ownership_test

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// Sizes of the model's arrays. A search may use less, according to its bounds.
const (
	nodeCount = 3
	slotCount = 2
	epochMax  = 7
	recordMax = 3
	storeMax  = 3 // stores of a node, if they are in memory
)

// A member is a node with one of its stores: 1 + node + nodeCount*store. Zero is none.
type member uint8

func memberOf(node int, store uint8) member { return member(1 + node + nodeCount*int(store)) }
func (m member) node() int                  { return int(m-1) % nodeCount }
func (m member) store() uint8               { return uint8(m-1) / nodeCount }

// A set has at most one store of each node, at the node's index.
type set [nodeCount]member

// A configuration is the configuration of one epoch. The epoch is its index in slot.history.
type configuration struct {
	primary member
	isr     set
}

// A record consists of the epoch in which it was appended and the value that a client wrote. Values start at 1.
type record uint8

func recordOf(epoch, value uint8) record { return record(epoch<<4 | value) }
func (r record) value() uint8            { return uint8(r) & 15 }

// An ack consists of a store and its last record. Zero is none.
type ack uint8

func ackOf(m member, last uint8) ack { return ack(1 + last + m.store()<<4) }

// of returns the last record of a member. An ack of another store of the node does not count.
func (a ack) of(m member) (ownership.Seq, bool) {
	if a == 0 || uint8(a>>4) != m.store() {
		return 0, false
	}
	return ownership.Seq(a&15) - 1, true
}

type role uint8

const (
	unread  role = iota // the process has not read the configuration of its epoch
	outside             // not in sync
	follower
	opening // primary that may not serve yet
	open    // primary that serves requests
)

// A replica is the state of one slot on one node.
type replica struct {
	// The following fields are in the store.
	records        [recordMax]record
	starts         [epochMax + 1]uint8 // first record of each epoch, or 0
	last           uint8
	applied        uint8
	adopted, acked uint8 // epochs

	// The following fields are in the memory of the process.
	role      role
	sealed    bool
	matched   bool // its log is a prefix of the primary's
	commit    uint8
	pending   set
	ackedBy   [nodeCount]ack
	reading   bool
	must, saw uint8 // values that a read must return, and those that it will return, as bits
	confirmed uint8 // nodes that have confirmed the read, as bits
}

// A slot is the state of one slot in the control plane, on the nodes and in the network.
type slot struct {
	history  [epochMax + 1]configuration // by epoch
	epoch    uint8                       // of the present configuration
	want     uint8                       // index in bounds.wants
	proposed uint64                      // proposals in flight, as bits; see proposal
	lost     bool                        // the only copy was in the memory of a process that ended
	// With older disks: what ownership.Former has returned, and the nodes in whose place others have joined, as bits.
	former   set
	replaced uint8
	// After a restore: the highest reported epoch, and the nodes that have reported, as bits.
	recovering     bool
	best, reported uint8

	replicas [nodeCount]replica
	sent     [nodeCount][epochMax + 1]ack // the latest ack of each node in each epoch, in flight
	// The seal in flight: the epoch of the primary, its successor, and the last record.
	sealEpoch, sealTo, sealAt uint8

	writes uint8 // number of writes; each has the next value
	seen   uint8 // values that were acknowledged or returned by a read, as bits
}

// A node is the node's present process, and what the control plane knows about the node.
type node struct {
	up         bool
	store      uint8 // of the process
	boot       uint8 // of the process
	registered bool  // whether the process is registered
	since      [slotCount]uint8
	generation uint8

	known     uint8 // store that the control plane has registered
	knownBoot uint8
	late      uint8 // boot of a process that ended while its registration was in flight
	lateStore uint8
	older     bool // its disk was restored, and no process has registered with it yet
	damaged   damagedLog
	down      bool // whether the control plane has marked the node as down
}

// A state is the state of the whole model. It has no pointers, so that it can be hashed and compared.
type state struct {
	slots      [slotCount]slot
	nodes      [nodeCount]node
	generation uint8
	renewed    uint8 // epoch of the slot in which the present generation began
	crashes    uint8
	suspicions uint8
	replans    uint8 // how often the wanted replicas have changed
	snapshot   snapshot
}

// config returns the configuration in the form that the functions under test take.
func (c configuration) config(epoch uint8) ownership.Config[member] {
	return ownership.Config[member]{Epoch: api.Epoch(epoch), Primary: c.primary, ISR: c.isr.members()}
}

func (s *slot) config(epoch uint8) ownership.Config[member] {
	return s.history[epoch].config(epoch)
}

// setsByIndex has every set as a slice, so that a search does not allocate them.
var setsByIndex = func() (all [1 << (2 * nodeCount)][]member) {
	for index := range all {
		for node := range nodeCount {
			if at := index >> (2 * node) & 3; at > 0 {
				all[index] = append(all[index], memberOf(node, uint8(at-1)))
			}
		}
		all[index] = all[index][:len(all[index]):len(all[index])]
	}
	return all
}()

func (s set) members() []member {
	index := 0
	for node, m := range s {
		if m != 0 {
			index |= (int(m.store()) + 1) << (2 * node)
		}
	}
	return setsByIndex[index]
}

func (s set) has(m member) bool { return m != 0 && s[m.node()] == m }

func setOf(members []member) (s set) {
	for _, m := range members {
		s[m.node()] = m
	}
	return s
}

func (r *replica) values(upTo uint8) (bits uint8) {
	for _, record := range r.records[:upTo] {
		bits |= 1 << record.value()
	}
	return bits
}

func (r *replica) ackOf(m member) (ownership.Seq, bool) { return r.ackedBy[m.node()].of(m) }

// log returns the history of the log in the form that the functions under test take.
func (r *replica) log() []ownership.EpochStart {
	var entries []ownership.EpochStart
	for epoch, start := range r.starts {
		if start > 0 {
			entries = append(entries, ownership.EpochStart{Epoch: api.Epoch(epoch), Start: ownership.Seq(start)})
		}
	}
	return entries
}

func (r *replica) setLog(entries []ownership.EpochStart) {
	clear(r.starts[:])
	for _, entry := range entries {
		r.starts[entry.Epoch] = uint8(entry.Start)
	}
}

func (r *replica) truncate(last uint8) {
	clear(r.records[last:])
	r.last = last
}

// forget clears what is lost when a process ends or a new epoch begins.
func (r *replica) forget() {
	r.role, r.sealed, r.matched, r.commit = unread, false, false, r.applied
	r.pending, r.ackedBy = set{}, [nodeCount]ack{}
	r.endRead()
}

func (r *replica) endRead() { r.reading, r.must, r.saw, r.confirmed = false, 0, 0, 0 }

func (r *replica) adopt(epoch uint8) {
	r.forget()
	r.adopted = epoch
}

func (r *replica) leads() bool  { return r.role >= opening }
func (r *replica) serves() bool { return r.role == open && !r.sealed }

// member returns the node with the store of its present process.
func (s *state) member(node int) member { return memberOf(node, s.nodes[node].store) }
