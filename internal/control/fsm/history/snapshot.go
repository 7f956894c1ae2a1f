package history

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// Snapshot is what a snapshot has of the history.
type Snapshot struct {
	LastChange, Incidental api.ChangeID
	Pending                []api.ChangeID
	Forgotten              uint64
	Changes                []ChangeDocument
	Versions               []VersionDocument
	Ledger                 Ledger
}

// Snapshot returns the history for a snapshot. It adds the wanted replicas of the changes to wants.
func (v View) Snapshot(wants *wanttable.Encoder) Snapshot {
	l := v.changes
	doc := Snapshot{LastChange: l.lastID, Incidental: l.incidental, Pending: l.pending, Forgotten: l.lastDropped, Ledger: *v.ledger}
	for _, change := range l.list {
		doc.Changes = append(doc.Changes, ChangeDocument{Change: *change, Want: wants.Add(change.WantTable)})
	}
	for _, record := range v.versions.records.Items {
		doc.Versions = append(doc.Versions, record.document(v.info.Settings.Replicas))
	}
	return doc
}

// State returns the history in a snapshot with that head and a number of node indexes. View.Check has yet to accept it.
func (doc Snapshot) State(info *clusterinfo.Info, nodeSpan int, wants *wanttable.Decoder) (State, error) {
	s := State{ledger: doc.Ledger}
	s.changes = changeLog{lastID: doc.LastChange, pending: doc.Pending, lastDropped: doc.Forgotten, incidental: doc.Incidental}
	if info.Cluster == "" {
		return s, nil
	}
	for _, recorded := range doc.Changes {
		change := recorded.Change
		if len(recorded.Want.Chunks) > 0 {
			table, err := wants.Table(recorded.Want)
			if err != nil {
				return State{}, err
			}
			change.WantTable = table
		}
		s.changes.list = append(s.changes.list, &change)
	}
	for _, recorded := range doc.Versions {
		record, err := recorded.record(cmp.Or(recorded.Replicas, info.Settings.Replicas), 1<<info.Settings.SlotBits, nodeSpan)
		if err != nil {
			return State{}, err
		}
		s.versions.records = s.versions.records.Append(record)
		s.versions.bytes += record.size()
	}
	return s, nil
}

// ChangeDocument is a change in a snapshot.
type ChangeDocument struct {
	Change
	Want wanttable.Document `json:"want"`
}

// VersionDocument is a ring version in a snapshot.
type VersionDocument struct {
	Number   uint64           `json:"number"`
	Time     int64            `json:"time"`
	Change   api.ChangeID     `json:"change,omitempty"`
	Cause    string           `json:"cause"`
	Nodes    []ring.NodeEntry `json:"nodes,omitempty"`
	Slots    string           `json:"slots,omitempty"` // for each slot: slot uint16, epoch uint64, R node indexes uint16
	Settings *api.Settings    `json:"settings,omitempty"`
	Replicas int              `json:"replicas,omitempty"` // R in Slots, 0 if it is that of the settings
}

func (r *versionRecord) document(usualReplicas int) VersionDocument {
	var rows []byte
	replicas := cmp.Or(r.replicas(), usualReplicas)
	for i, slot := range r.Before.Slots {
		rows = binary.BigEndian.AppendUint16(rows, uint16(slot))
		rows = binary.BigEndian.AppendUint64(rows, uint64(r.Before.Epochs[i]))
		rows = append(rows, wanttable.Pack(r.Before.Owners[i*replicas:(i+1)*replicas])...)
	}
	doc := VersionDocument{
		Number: r.Number, Time: r.Time, Change: r.Change, Cause: r.Cause,
		Nodes: r.Before.Nodes, Slots: base64.StdEncoding.EncodeToString(rows), Settings: r.Settings,
	}
	if replicas != usualReplicas {
		doc.Replicas = replicas
	}
	return doc
}

func (doc *VersionDocument) record(replicas, slots, nodeSpan int) (*versionRecord, error) {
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
		owners, err := wanttable.Unpack(rows[10:width], replicas)
		if err != nil {
			return nil, err
		}
		record.Before.Slots = append(record.Before.Slots, ring.Slot(slot))
		record.Before.Epochs = append(record.Before.Epochs, ring.Epoch(binary.BigEndian.Uint64(rows[2:])))
		record.Before.Owners = append(record.Before.Owners, owners...)
	}
	return record, nil
}
