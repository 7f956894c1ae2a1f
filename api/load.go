package api

import (
	"encoding/binary"
	"errors"
	"time"
)

// Balance says what the nodes get equal shares of.
type Balance string

const (
	// BalanceCount gives each node its share of the slots. It is the default.
	BalanceCount Balance = "count"
	// BalanceLoad also has the leader move slots until each node has its share of the load.
	BalanceLoad Balance = "load"
)

// LoadInterval is the time between two LoadReports of a node.
const LoadInterval = 5 * time.Second

// LoadReport is what a node has counted since its previous report.
type LoadReport struct {
	// Period is the time in which the node has counted.
	Period Duration `json:"period"`
	// Slots has four varints for each slot with requests or state, in ascending order: how many slots were left out before it, its
	// requests, their time in units of 10 µs, and its size in KiB.
	Slots []byte `json:"slots,omitempty"`
	// Memory is how many bytes the node's machine or container has, and FreeMemory how many of them are available. 0: not known.
	Memory     uint64 `json:"memory,omitempty"`
	FreeMemory uint64 `json:"free_memory,omitempty"`
}

// SlotUse is what a LoadReport says about one slot.
type SlotUse struct {
	Slot     Slot
	Requests uint64
	Busy     time.Duration // how long at least one request was waiting for its response
	Bytes    uint64
}

// Units and limits of LoadReport.Slots. They keep a report of 65,536 slots within the limit of a beat.
const (
	busyUnit     = 10 * time.Microsecond
	sizeUnit     = 1 << 10
	useCountMax  = 1<<21 - 1
	useSizeMax   = 1<<28 - 1
	useFieldsLen = 4
)

// PackSlotUses returns the Slots of a LoadReport. uses is in ascending order.
func PackSlotUses(uses []SlotUse) (packed []byte) {
	next := uint64(0)
	for _, use := range uses {
		packed = binary.AppendUvarint(packed, uint64(use.Slot)-next)
		packed = binary.AppendUvarint(packed, min(use.Requests, useCountMax))
		packed = binary.AppendUvarint(packed, min(uint64((use.Busy+busyUnit-1)/busyUnit), useCountMax))
		packed = binary.AppendUvarint(packed, min((use.Bytes+sizeUnit-1)/sizeUnit, useSizeMax))
		next = uint64(use.Slot) + 1
	}
	return packed
}

// Uses reads Slots, for a ring with so many slots.
func (r LoadReport) Uses(slots int) (uses []SlotUse, err error) {
	next := uint64(0)
	for packed := r.Slots; len(packed) > 0; {
		var fields [useFieldsLen]uint64
		for i := range fields {
			value, length := binary.Uvarint(packed)
			if length <= 0 || value > useSizeMax {
				return nil, errors.New("a number is cut short or too large")
			}
			fields[i], packed = value, packed[length:]
		}
		if next += fields[0] + 1; next > uint64(slots) {
			return nil, errors.New("it has a slot that the ring does not have")
		}
		uses = append(uses, SlotUse{Slot(next - 1), fields[1], time.Duration(fields[2]) * busyUnit, fields[3] * sizeUnit})
	}
	return uses, nil
}

// LoadBusiestMax is how many slots a ClusterLoad has at most.
const LoadBusiestMax = 10

// ClusterLoad is the response to GET /v1/load: what the nodes have reported lately. A load is a number of requests per second, in which
// those of a slot count for more if they take far longer than is usual.
type ClusterLoad struct {
	Balance Balance `json:"balance"`
	// Measured is the time that the reports cover.
	Measured Duration `json:"measured"`
	// Rate is the number of requests per second.
	Rate float64 `json:"rate"`
	// ByProxies says that the proxies have counted the requests, in mode none. They know neither how busy a slot is, nor its size.
	ByProxies bool `json:"by_proxies,omitempty"`
	// Resting is why the leader moves no slots because of their load now. It is empty if it would.
	Resting string     `json:"resting,omitempty"`
	Nodes   []NodeLoad `json:"nodes"` // by id
	Slots   []SlotLoad `json:"slots"` // the busiest ones, the busiest first
}

// NodeLoad describes the slots that a node has once all moves have ended.
type NodeLoad struct {
	ID NodeID `json:"id"`
	// Rate, Busy and Load are the sums of the slots of which it is the primary.
	Rate float64 `json:"rate"`
	Busy float64 `json:"busy"`
	Load float64 `json:"load"`
	// Share is the load that it should have, by its weight. It is 0 if the node is down, draining, or kept for pinned keys.
	Share float64 `json:"share"`
	Bytes uint64  `json:"bytes"` // of all its replicas
	// FreeDisk is how many bytes it can store before a disk is nearly full. FreeMemory is in bytes, too. Both are left out if not known.
	FreeDisk   *uint64 `json:"free_disk,omitempty"`
	FreeMemory *uint64 `json:"free_memory,omitempty"`
	// Placed is of how many more slots it is the primary because they were balanced, moved or pinned. It is negative for fewer.
	Placed int `json:"placed,omitempty"`
	// Alone says that it is kept for pinned keys.
	Alone bool `json:"alone,omitempty"`
}

// SlotLoad describes the requests for a slot.
type SlotLoad struct {
	Slot Slot    `json:"slot"`
	Node NodeID  `json:"node,omitempty"` // its wanted primary
	Rate float64 `json:"rate"`           // requests per second
	// Busy is the share of the time in which at least one request was waiting for its response.
	Busy  float64 `json:"busy"`
	Load  float64 `json:"load"`
	Bytes uint64  `json:"bytes"`
}

// PlanLoad is the load of a node, and the bytes of all its replicas, before and after a plan.
type PlanLoad struct {
	Before      float64 `json:"before"`
	After       float64 `json:"after"`
	BytesBefore uint64  `json:"bytes_before"`
	BytesAfter  uint64  `json:"bytes_after"`
}
