package fsm

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// state returns the state that a snapshot contains, after checking its invariants.
func (doc *snapshotDocument) state() (*State, error) {
	state := &State{
		Cluster: doc.Cluster, Generation: doc.Generation, Number: doc.Number, Index: doc.Index,
		Level: doc.Level, Clock: doc.Clock, Settings: doc.Settings, Members: doc.Members, RequestedMembers: doc.RequestedMembers,
		changes:    changeLog{lastID: doc.LastChange, pending: doc.Pending, lastDropped: doc.Forgotten, incidental: doc.Incidental},
		deliveries: doc.Deliveries, removed: doc.Removed,
		slotsIndex: doc.SlotsIndex, planIndex: doc.PlanIndex, kind: doc.Kind, keys: doc.Keys, parts: doc.parts,
	}
	for _, result := range doc.Results {
		if result == nil {
			return nil, errors.New("a stored result is null")
		}
		state.results.sharedList = state.results.append(result)
	}
	if doc.Cluster == "" {
		return state, nil
	}
	if problem := doc.Settings.Validate(); problem != nil {
		return nil, problem
	}
	if err := doc.restoreNodes(state); err != nil {
		return nil, err
	}
	if err := doc.restoreSlots(state); err != nil {
		return nil, err
	}
	if err := doc.restoreHistory(state); err != nil {
		return nil, err
	}
	return state, state.Check()
}

func (doc *snapshotDocument) restoreNodes(state *State) error {
	if doc.NodeSpan < 0 || doc.NodeSpan > int(ring.NoNode) {
		return fmt.Errorf("%d node indexes are not possible", doc.NodeSpan)
	}
	state.nodes.byIndex = make([]*Node, doc.NodeSpan)
	for _, node := range doc.Nodes {
		if node == nil || int(node.Index) >= len(state.nodes.byIndex) || state.nodes.byIndex[node.Index] != nil {
			return errors.New("a node has no valid index, or the same as another node")
		}
		state.nodes.byIndex[node.Index] = node
		state.nodes.byID = append(state.nodes.byID, uint16(node.Index)) // nodes are ordered by ID, which Check verifies
		state.nodes.awaited += countIf(node.Awaited)
	}
	return nil
}

func (doc *snapshotDocument) restoreSlots(state *State) error {
	count := 1 << doc.Settings.SlotBits
	if len(doc.Slots) != count {
		return fmt.Errorf("there are %d slots, not %d", len(doc.Slots), count)
	}
	state.slots = newSlotTable(count)
	if !state.HandsOver() {
		state.tableIndex = state.Index
	}
	for i, slot := range doc.Slots {
		state.slots.set(ring.Slot(i), slot)
		state.recovering += countIf(slot.Recovering())
	}
	return nil
}

func (doc *snapshotDocument) restoreHistory(state *State) error {
	pool, err := doc.chunkPool()
	if err != nil {
		return err
	}
	if state.want, err = doc.wantTable(doc.Want, pool); err != nil {
		return err
	}
	for _, recorded := range doc.Changes {
		change := recorded.Change
		if len(recorded.Want.Chunks) > 0 {
			if change.want, err = doc.wantTable(recorded.Want, pool); err != nil {
				return err
			}
		}
		state.changes.list = append(state.changes.list, &change)
	}
	for _, recorded := range doc.Versions {
		record, err := recorded.record(cmp.Or(recorded.Replicas, doc.Settings.Replicas), len(doc.Slots), doc.NodeSpan)
		if err != nil {
			return err
		}
		state.versions.records = state.versions.records.append(record)
		state.versions.bytes += record.size()
	}
	return nil
}

func (doc *snapshotDocument) chunkPool() ([][]ring.NodeIndex, error) {
	pool := make([][]ring.NodeIndex, len(doc.Chunks))
	for i, text := range doc.Chunks {
		packed, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, err
		}
		if pool[i], err = unpackWant(packed, len(packed)/2); err != nil {
			return nil, err
		}
	}
	return pool, nil
}

func (doc *snapshotDocument) wantTable(want wantDocument, pool [][]ring.NodeIndex) (wantTable, error) {
	table := wantTable{replicas: cmp.Or(want.Replicas, doc.Settings.Replicas), names: want.Names}
	if table.replicas < 1 || table.replicas > api.ReplicasMax {
		return table, fmt.Errorf("a want table has rows of %d replicas", table.replicas)
	}
	if len(want.Chunks) != chunkCount {
		return table, fmt.Errorf("a want table has %d chunks, not %d", len(want.Chunks), chunkCount)
	}
	for i, place := range want.Chunks {
		if place < 0 || place >= len(pool) {
			return table, fmt.Errorf("a want table has chunk %d, which does not exist", place)
		}
		if size := len(doc.Slots) / chunkCount * table.replicas; len(pool[place]) != size {
			return table, fmt.Errorf("a chunk of a want table has %d entries, not %d", len(pool[place]), size)
		}
		table.chunks[i] = pool[place]
	}
	return table, nil
}

func (doc *versionDocument) record(replicas, slots, nodeSpan int) (*versionRecord, error) {
	rows, err := base64.StdEncoding.DecodeString(doc.Slots)
	width := 2 + 8 + 2*replicas
	if err != nil || replicas < 1 || replicas > api.ReplicasMax || len(rows)%width != 0 {
		return nil, fmt.Errorf("the slots of version %d are damaged", doc.Number)
	}
	record := &versionRecord{
		Number: doc.Number, Time: doc.Time, Change: doc.Change, Cause: doc.Cause, Settings: doc.Settings,
		Before: ring.Delta{Nodes: doc.Nodes},
	}
	for _, entry := range doc.Nodes {
		if int(entry.Index) >= nodeSpan {
			return nil, fmt.Errorf("version %d has node index %d, which does not exist", doc.Number, entry.Index)
		}
	}
	for ; len(rows) > 0; rows = rows[width:] {
		slot := binary.BigEndian.Uint16(rows)
		if int(slot) >= slots {
			return nil, fmt.Errorf("version %d has slot %d, which does not exist", doc.Number, slot)
		}
		owners, err := unpackWant(rows[10:width], replicas)
		if err != nil {
			return nil, err
		}
		record.Before.Slots = append(record.Before.Slots, ring.Slot(slot))
		record.Before.Epochs = append(record.Before.Epochs, ring.Epoch(binary.BigEndian.Uint64(rows[2:])))
		record.Before.Owners = append(record.Before.Owners, owners...)
	}
	return record, nil
}
