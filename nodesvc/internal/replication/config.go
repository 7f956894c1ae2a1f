package replication

import (
	"context"
	"log/slog"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// Config configures an Engine.
type Config struct {
	Self    api.Replica
	Bits    int // the ring has 2^Bits slots
	Service Service
	Alarms  Alarms // nil: the node keeps none
	Log     slotlog.Store
	Network peer.Network // nil: there are no other replicas
	Control Control      // nil: slots change by ApplyConfigs alone, and nothing is proposed (state none)
	Logger  *slog.Logger // nil: nothing is logged
	// ComparesLogs says that the control plane decides between logs that differ in committed records, and takes reports of damage.
	// Otherwise, and with WithoutLog, the primary's log counts.
	ComparesLogs bool
	// Volatile says that log and state are in memory and lost with the process.
	Volatile bool
	// WithoutLog says that updates are not in the log (state hooks): requests of a slot wait while it is copied.
	WithoutLog bool

	// AckTimeout is how long a replica may owe an acknowledgement before it is removed from the in-sync set. It has busyFactor
	// times as long while its node acknowledges other records.
	AckTimeout time.Duration
	// DrainTimeout is how long a handover waits for updates and reads in progress before it is tried again later.
	DrainTimeout time.Duration
	// CopyOut and CopyIn limit copies of slots, in bytes per second; 0: no limit. CopyOut is halved while requests take
	// twice as long as usual.
	CopyOut, CopyIn uint64
	// CopySlots is how many slots are sent at a time.
	CopySlots int
	// LogBytes is about how many bytes of records are kept, of all slots together, for replicas that were disconnected. A
	// replica that needs older records gets a copy of the state.
	LogBytes uint64
	// Reserve is how many bytes of the disk stay free. With less, writes are refused.
	Reserve uint64
	// IsServiceFull reports whether another disk is nearly full, which the service needs to serve slots. The node then takes no writes as
	// a primary, but as a follower. Nil: there is no such disk.
	IsServiceFull func() bool
	// Archive is nil if the cluster never has an archive. Otherwise the engine keeps its records until Archiving.Enable says.
	Archive *ArchiveConfig

	// ReadsStates has Open read the service's state of each slot, to find those that are damaged.
	ReadsStates bool
}

// Defaults of a Config.
const (
	AckTimeoutDefault   = time.Second
	DrainTimeoutDefault = 250 * time.Millisecond
	CopySlotsDefault    = 2
	LogBytesDefault     = 512 << 20
)

func withDefaults(config Config) Config {
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	if config.Alarms == nil {
		config.Alarms = noAlarms{}
	}
	if config.AckTimeout == 0 {
		config.AckTimeout = AckTimeoutDefault
	}
	if config.DrainTimeout == 0 {
		config.DrainTimeout = DrainTimeoutDefault
	}
	if config.LogBytes == 0 {
		config.LogBytes = LogBytesDefault
	}
	if config.CopySlots == 0 {
		config.CopySlots = CopySlotsDefault
	}
	return config
}

// Control is the part of the control plane that the engine uses.
type Control interface {
	// Propose proposes configurations of slots, at most api.SlotProposalsMax, in the name of the node's present session. The
	// verdicts are in the same order.
	Propose(context.Context, []api.SlotProposal) (api.ProposalResults, error)
}
