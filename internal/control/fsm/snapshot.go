package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// A snapshot is one line, "stead-snapshot/1 <SHA-256 of the rest, in hex>", followed by a JSON document. Tables of slots
// make up most of it; they are encoded as base64 of big-endian rows.
const (
	snapshotMagic = "stead-snapshot/1 "
	snapshotMax   = 1 << 30
)

// ErrSnapshot means that a snapshot is damaged, truncated, or in another format.
var ErrSnapshot = errors.New("not a complete stead-snapshot/1")

// snapshotDocument has the fields in the order of the snapshot. Add a field at the end, with omitzero, and never change a name in JSON.
type snapshotDocument struct {
	Cluster          api.ClusterID             `json:"cluster"`
	Generation       uint64                    `json:"generation"`
	Number           uint64                    `json:"number"`
	Index            uint64                    `json:"index"`
	Level            int                       `json:"level"`
	Clock            int64                     `json:"clock"`
	Settings         api.Settings              `json:"settings"`
	Members          []Member                  `json:"members"`
	RequestedMembers []RequestedMember         `json:"enlisted,omitempty"`
	NodeSpan         int                       `json:"node_span"` // number of node indexes, free ones included
	Nodes            []*ringstate.Node         `json:"nodes"`
	Slots            []ringstate.Slot          `json:"slots"`
	Chunks           []string                  `json:"chunks"` // of all want tables; equal chunks are stored once
	Want             wanttable.Document        `json:"want"`
	LastChange       api.ChangeID              `json:"last_change"`
	Pending          []api.ChangeID            `json:"pending"`
	Changes          []history.ChangeDocument  `json:"changes"`
	Versions         []history.VersionDocument `json:"versions"`
	Results          []*keyedResult            `json:"results,omitempty"`
	Forgotten        uint64                    `json:"forgotten,omitempty"`
	Incidental       api.ChangeID              `json:"incidental,omitempty"`
	Deliveries       []Delivery                `json:"deliveries,omitempty"`
	Removed          []ringstate.Removed       `json:"removed,omitempty"`
	Kind             api.Kind                  `json:"kind,omitempty"`
	SlotsIndex       uint64                    `json:"slots_index,omitempty"`
	PlanIndex        uint64                    `json:"plan_index,omitempty"`
	Keys             tenants.Suspects          `json:"keys,omitzero"`

	Limits        tenants.Limits        `json:"limits,omitzero"`
	HasKeyRecords tenants.HasKeyRecords `json:"has_key_records,omitzero"`
	Erasures      tenants.Erasures      `json:"erasures,omitzero"`
	Rebuild       *api.ArchiveRebuild   `json:"rebuild,omitzero"`
	Jobs          tenants.Jobs          `json:"jobs,omitzero"`
	Archives      archives.State        `json:"archives,omitzero"`
	Placement     ringstate.Placement   `json:"placement,omitzero"`
	Domains       tenants.Domains       `json:"domains,omitzero"`
	Programs      tenants.Programs      `json:"programs,omitzero"`
	EndedLives    tenants.EndedLives    `json:"ended_lives,omitzero"`
	Tokens        tenants.Tokens        `json:"tokens,omitzero"`
	KeyCreations  tenants.Creations     `json:"key_creations,omitzero"`
	Owners        tenants.Owners        `json:"owners,omitzero"`
	Ledger        history.Ledger        `json:"ledger,omitzero"`

	Founded         uint64               `json:"founded,omitempty"`
	Routes          []string             `json:"routes,omitempty"`
	RemovedServices []api.RemovedService `json:"removed_services,omitempty"`
}

// Encode writes a snapshot of the state to w.
func (s *State) Encode(w io.Writer) error {
	body, err := json.Marshal(s.document())
	if err != nil {
		return fmt.Errorf("cannot encode the snapshot: %w", err)
	}
	sum := sha256.Sum256(body)
	if _, err := io.WriteString(w, snapshotMagic+hex.EncodeToString(sum[:])+"\n"); err != nil {
		return err
	}
	_, err = w.Write(body)
	return err
}

func (s *State) document() *snapshotDocument {
	wants := wanttable.NewEncoder(s.Settings.Replicas)
	tables := ringstate.NewSnapshot(&s.Nodes, &s.Slots, wants)
	past, keys := s.History().Snapshot(wants), &s.tenants
	doc := &snapshotDocument{
		Cluster: s.Cluster, Generation: s.Generation, Number: s.Number, Index: s.Index, Level: s.Level, Clock: s.Clock, Settings: s.Settings,
		Members: s.Members, RequestedMembers: s.RequestedMembers, Results: s.results.Items, Deliveries: s.deliveries, Chunks: wants.Chunks(),

		NodeSpan: tables.NodeSpan, Nodes: tables.Nodes, Removed: tables.Removed, Kind: tables.Kind, Slots: tables.Slots, Want: tables.Want,
		SlotsIndex: tables.SlotsIndex, PlanIndex: tables.PlanIndex, Placement: s.Placement,

		LastChange: past.LastChange, Incidental: past.Incidental, Pending: past.Pending, Forgotten: past.Forgotten,
		Changes: past.Changes, Versions: past.Versions, Ledger: past.Ledger,

		Keys: keys.Suspects, Limits: keys.Limits, HasKeyRecords: keys.HasKeyRecords, Erasures: keys.Erasures, Jobs: keys.Jobs, Domains: keys.Domains,
		Programs: keys.Programs, EndedLives: keys.EndedLives, Tokens: keys.Tokens, KeyCreations: keys.KeyCreations, Owners: keys.Owners,

		Archives: s.Archives, Founded: s.Founded, Routes: s.Routes, RemovedServices: s.removedServices,
	}
	doc.Rebuild, doc.Archives.Rebuild = s.Archives.Rebuild, nil // so that omitzero leaves out archives that have nothing else
	return doc
}

// DecodeState reads a snapshot, and checks its digest and the invariants of the state. If the snapshot is damaged, the
// error is ErrSnapshot.
func DecodeState(r io.Reader) (*State, error) {
	reader := bufio.NewReader(io.LimitReader(r, snapshotMax))
	header, err := reader.ReadSlice('\n') // not ReadBytes: if this is no snapshot, the line may be of any length
	line := string(header)
	if err != nil || !strings.HasPrefix(line, snapshotMagic) {
		return nil, fmt.Errorf("%w: no header", ErrSnapshot)
	}
	body, err := io.ReadAll(reader)
	if err != nil {
		return nil, fmt.Errorf("cannot read the snapshot: %w", err)
	}
	if sum := sha256.Sum256(body); strings.TrimSpace(line[len(snapshotMagic):]) != hex.EncodeToString(sum[:]) {
		return nil, fmt.Errorf("%w: %s", ErrSnapshot, describeDamage(body))
	}
	var doc snapshotDocument
	if err := json.Unmarshal(body, &doc); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	state, err := doc.state()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	return state, nil
}

// describeDamage returns what is wrong with a document whose digest does not match.
func describeDamage(body []byte) string {
	decoder := json.NewDecoder(bytes.NewReader(body))
	var document json.RawMessage
	err := decoder.Decode(&document)
	var syntax *json.SyntaxError
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return fmt.Sprintf("it is cut short after %d bytes of its document", len(body))
	case errors.As(err, &syntax):
		return fmt.Sprintf("its document was altered at byte %d of %d", syntax.Offset, len(body))
	case decoder.InputOffset() < int64(len(body)):
		return fmt.Sprintf("its document ends at byte %d and %d more follow", decoder.InputOffset(), int64(len(body))-decoder.InputOffset())
	default:
		return fmt.Sprintf("its %d bytes of document have another digest: they are altered", len(body))
	}
}
