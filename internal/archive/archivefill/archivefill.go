// Package archivefill has the messages between `stead archive rebuild` and the nodes, which read the archive and fill their slots.
//
// Its invariant: a node fills slots only while the cluster serves no key (api.ArchiveRebuild). So a slot can be filled any number of times.
package archivefill

import (
	"time"

	"github.com/stead-io/stead/api"
)

// Paths below api.NodeKeysPath. Both take a Request by POST.
const (
	SurveyName = "archive-survey" // responds with a Survey, and changes nothing
	FillName   = "archive-fill"   // responds with an Event on each line
)

// RequestSizeMax limits a Request, in bytes. All of 2^16 slots fit.
const RequestSizeMax = 1 << 20

// Request names an archive and a moment.
type Request struct {
	api.ArchiveLocation
	ID string    `json:"id,omitempty"` // empty: the archive that continues all others at the location
	At time.Time `json:"at,omitzero"`  // zero: the last state
	// IsBrief asks for a survey that only shows whether the node can read the archive and serve its state, and has Uploads.
	IsBrief bool       `json:"brief,omitempty"`
	Slots   []api.Slot `json:"slots,omitempty"` // to fill, in ascending order
}

// Survey describes an archive.
type Survey struct {
	Settings api.ArchiveSettings `json:"settings"`
	Cluster  api.ClusterID       `json:"cluster"`
	Changed  time.Time           `json:"changed"`            // the time of its last change
	Snapshot []byte              `json:"snapshot,omitempty"` // of the control plane
	Losses   []Loss              `json:"losses,omitempty"`   // that are known without reading the keys
	Empty    int                 `json:"empty,omitempty"`    // how many slots cannot be filled at all
	// Faults name objects that were found damaged, missing or foreign. Losses says whether any data is lost with them.
	Faults []string `json:"faults,omitempty"`
	// Until is the time up to which every slot is known to have its changes. It is zero if the archive does not say.
	Until time.Time `json:"until,omitzero"`
	// Last has the number of each slot's last record, or 0. Nodes of 7ad4e89d leave it out.
	Last []uint64 `json:"last,omitempty"`
	// Later has the snapshots of the archives that continue this one. They know of later erasures.
	Later [][]byte `json:"later,omitempty"`
	// Uploads names the last objects of the archive and of those. Other names in a later survey show that their cluster lives.
	Uploads []string `json:"uploads,omitempty"`
}

// Loss is something that a rebuilt cluster lacks.
type Loss struct {
	Slot   *api.Slot `json:"slot,omitempty"` // nil: it may be any
	Key    string    `json:"key,omitempty"`  // encoded; empty: it may be any of the slot
	Reason string    `json:"reason"`
}

// Event reports on a request to fill slots. A slot without an event that names it is not filled.
type Event struct {
	Keys   int64        `json:"keys,omitempty"` // written since the last event
	Filled *Filled      `json:"filled,omitempty"`
	Failed *api.Problem `json:"failed,omitempty"` // why the node has left out a slot, or all that remain
}

// Filled says that a slot has all that could be read of it.
type Filled struct {
	Slot api.Slot `json:"slot"`
	// Seq is the slot's last record then. A slot with fewer records has lost its replicas since.
	Seq     uint64    `json:"seq"`
	Keys    int64     `json:"keys"`
	Changed time.Time `json:"changed,omitzero"` // the time of the last change that it has
	Losses  []Loss    `json:"losses,omitempty"`
	Erased  int64     `json:"erased,omitempty"` // keys that were left out, because they were erased since
	Source  string    `json:"source,omitempty"` // the command's digest of Survey.Uploads
}
