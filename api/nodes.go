package api

import "time"

// OnDown says what happens to the slots of a node that is down, if no other node has a replica.
type OnDown string

const (
	// OnDownWait keeps the slots on the node. Requests for them get a 503 response until the node is back.
	OnDownWait OnDown = "wait"
	// OnDownReset lends the slots to other nodes, without their state, until the node is back. The history marks the change as lossy.
	OnDownReset OnDown = "reset"
)

// Lease says how the control plane finds out whether a node is up.
type Lease string

const (
	// LeaseBeat means that the node sends beats. It is down if none arrives for as long as its TTL.
	LeaseBeat Lease = "beat"
	// LeaseNone means that the node sends no beats. It is up unless its Check fails.
	LeaseNone Lease = "none"
)

// NodeStatus is a node's health as the control plane sees it.
type NodeStatus string

const (
	NodeUp      NodeStatus = "up"
	NodeSuspect NodeStatus = "suspect" // no beat for some time, which is shorter than its TTL; or its last health check has not passed
	NodeDown    NodeStatus = "down"
)

// Limits and defaults of a registration.
const (
	WeightMin     = 1
	WeightMax     = 1000
	WeightDefault = 1

	// Limit (cluster): the shortest ttl of a node.
	TTLMin = 500 * time.Millisecond
	// Limit (cluster): the longest ttl of a node.
	TTLMax     = 10 * time.Minute
	TTLDefault = 2 * time.Second

	// Limit (cluster): the entries in the meta of a node's registration.
	MetaEntriesMax = 32
	MetaTextMax    = 256
	AddressMax     = 255
)

// Registration is the body of POST /v1/nodes. Only ID and Address are required.
//
// The control plane rejects a node whose Cluster, Service, Kind, State or SlotBits differ from its own.
//
// A process that repeats its registration with the same Nonce gets the same session, and the leader writes nothing. Without a nonce, each
// registration begins a new session. But if a client has left before the response, the next identical request gets that client's session.
// Two processes never get the same session. The leader commits 64 registrations at a time, and drops a waiting one whose client has closed
// the connection. So nodes that start together cost about one entry in the log each.
type Registration struct {
	ID            NodeID            `json:"id"`
	Address       string            `json:"address"`                  // host:port for proxies and other nodes; h2c://host:port if the node needs HTTP/2; http:// or http+h2c:// if a static node has no TLS
	PublicAddress string            `json:"public_address,omitempty"` // host:port for clients, if it differs
	Zone          string            `json:"zone,omitempty"`           // failure domain: replicas of a slot are in different zones if possible
	Weight        int               `json:"weight,omitempty"`         // share of the slots relative to other nodes, 1 (default) to 1000
	OnDown        OnDown            `json:"on_down,omitempty"`        // wait or reset; by default reset in a cluster of caches, otherwise wait
	Lease         Lease             `json:"lease,omitempty"`          // beat (default) or none
	Check         *Check            `json:"check,omitempty"`          // only with lease none
	TTL           Duration          `json:"ttl,omitempty"`            // time without beats after which the node is down, 2s by default
	StoreID       StoreID           `json:"store_id,omitempty"`       // the store that has the node's state
	Volatile      bool              `json:"volatile,omitempty"`       // the store is in memory, so it is lost when the process ends
	Boot          uint64            `json:"boot,omitempty"`           // how many times the node has started with this store
	Mark          uint64            `json:"mark,omitempty"`           // grows with what the store writes: one below the last reported shows an older copy of the store
	Nonce         string            `json:"nonce,omitempty"`          // random, one per process: repeating a registration has no further effect
	Cluster       ClusterID         `json:"cluster,omitempty"`        // the cluster to which the store belongs
	Service       string            `json:"service,omitempty"`        // name of the service
	State         State             `json:"state,omitempty"`          // how its slots can move; none by default
	SlotBits      int               `json:"slot_bits,omitempty"`      // k if the store is for 2^k slots
	Replace       bool              `json:"replace,omitempty"`        // take over the id of a node that is down, with another store; or register again after being removed
	Reports       bool              `json:"reports,omitempty"`        // the node can send a report if the response requests one
	Meta          map[string]string `json:"meta,omitempty"`           // free text, for operators; and the node's kind, under MetaKind

	// The following fields are about data from before Stead, and need HoldingsLevel.

	// Holds are the slots of which the service has such data. The node gets them at once, or is refused if another node has one of them.
	Holds []Slot `json:"holds,omitempty"`
	// Unimported says that the service has files of keys that the cluster lacks. Meanwhile the cluster can have no other node.
	Unimported bool `json:"unimported,omitempty"`
	// Surveying says that the node does not know Holds yet. The leader refuses the registration, but delays the first ring as for a new node.
	Surveying bool `json:"surveying,omitempty"`
}

// WithDefaults returns the registration with defaults for the fields that are not set.
func (r Registration) WithDefaults() Registration {
	if r.Weight == 0 {
		r.Weight = WeightDefault
	}
	if r.OnDown == "" {
		r.OnDown = OnDownWait
	}
	if r.Lease == "" {
		r.Lease = LeaseBeat
	}
	if r.TTL == 0 {
		r.TTL = Duration(TTLDefault)
	}
	if r.Check != nil {
		r.Check = new(r.Check.withDefaults())
	}
	return r
}

// Validate returns a problem that names the first invalid field, or nil. Call WithDefaults first.
func (r Registration) Validate() *Problem {
	if err := r.ID.Validate(); err != nil {
		return NewProblem(CodeInvalid, "%v", err).InField("id")
	}
	if problem := r.validateAddress(); problem != nil {
		return problem
	}
	if r.PublicAddress != "" {
		if err := ValidateAddress(r.PublicAddress); err != nil {
			return NewProblem(CodeAddressRefused, "%v", err).InField("public_address")
		}
	}
	if r.Zone != "" {
		if err := validateName("zone", r.Zone); err != nil {
			return NewProblem(CodeInvalid, "%v", err).InField("zone")
		}
	}
	if problem := ValidateWeight(r.Weight); problem != nil {
		return problem
	}
	if r.OnDown != OnDownWait && r.OnDown != OnDownReset {
		return NewProblem(CodeInvalid, "%q is neither wait nor reset", Truncate(string(r.OnDown))).InField("on_down")
	}
	if ttl := time.Duration(r.TTL); ttl < TTLMin || ttl > TTLMax {
		return NewProblem(CodeInvalid, "%v is not between %v and %v", ttl, TTLMin, TTLMax).InField("ttl")
	}
	if problem := r.validateLiveness(); problem != nil {
		return problem
	}
	if r.StoreID != "" {
		if err := r.StoreID.Validate(); err != nil {
			return NewProblem(CodeInvalid, "%v", err).InField("store_id")
		}
	}
	if r.Cluster != "" {
		if err := r.Cluster.Validate(); err != nil {
			return NewProblem(CodeInvalid, "%v", err).InField("cluster")
		}
	}
	if r.Boot > 1<<53-1 {
		return NewProblem(CodeInvalid, "%d is past 2^53-1", r.Boot).InField("boot")
	}
	if r.Mark > MarkMax {
		return NewProblem(CodeInvalid, "%d is past 2^53-1", r.Mark).InField("mark")
	}
	if len(r.Nonce) > MetaTextMax {
		return NewProblem(CodeInvalid, "longer than %d bytes", MetaTextMax).InField("nonce")
	}
	return r.validateMeta()
}

func (r Registration) validateAddress() *Problem {
	if err := ValidateNodeAddress(r.Address); err != nil {
		return NewProblem(CodeAddressRefused, "%v", err).InField("address")
	}
	if _, h2c := SplitH2C(r.Address); h2c && r.State != "" && r.State != StateNone {
		return NewProblem(CodeAddressRefused, "nodes of state %s speak HTTP/1.1 with each other: leave %s out", Truncate(string(r.State)), SchemeH2C).InField("address")
	}
	if IsPlain(r.Address) && r.Lease != LeaseNone {
		return NewProblem(CodeAddressRefused, `only a static node ("lease":"none") can have %s in its address`, SchemePlain).InField("address")
	}
	return nil
}

func (r Registration) validateLiveness() *Problem {
	if r.Lease != LeaseBeat && r.Lease != LeaseNone {
		return NewProblem(CodeInvalid, "%q is neither beat nor none", Truncate(string(r.Lease))).InField("lease")
	}
	if r.Check == nil {
		return nil
	}
	if r.Lease != LeaseNone {
		return NewProblem(CodeInvalid, `a check is for static nodes; it needs "lease": "none"`).InField("check")
	}
	return r.Check.validate()
}

func (r Registration) validateMeta() *Problem {
	if len(r.Meta) > MetaEntriesMax {
		return NewProblem(CodeInvalid, "more than %d entries", MetaEntriesMax).InField("meta")
	}
	for name, value := range r.Meta {
		if name == "" || len(name) > MetaTextMax || len(value) > MetaTextMax {
			return NewProblem(CodeInvalid, "names and values are 1 to %d bytes", MetaTextMax).InField("meta")
		}
	}
	return nil
}

// ValidateWeight returns a problem unless the weight is between 1 and 1000.
func ValidateWeight(weight int) *Problem {
	if weight < WeightMin || weight > WeightMax {
		return NewProblem(CodeInvalid, "%d is not between %d and %d", weight, WeightMin, WeightMax).InField("weight")
	}
	return nil
}

// RegisterResponse is the response to a registration.
type RegisterResponse struct {
	Node      Node      `json:"node"`
	Session   SessionID `json:"session"`
	BeatEvery Duration  `json:"beat_every"`       // how often the node should send a beat
	Change    ChangeID  `json:"change,omitempty"` // the change that the registration caused; 0 if nothing changed
	Version   Version   `json:"version"`          // of the ring
	Note      string    `json:"note,omitempty"`   // why the node cannot serve yet, and what to do next, for operators
	// Report requests a report of the slots that the node held before this generation. The control plane was restored
	// from a snapshot, and the node may know about later changes.
	Report bool `json:"report,omitempty"`
	// Cursor is the position at which the session began in the slot feed. Earlier configurations were for an earlier
	// session.
	Cursor SlotCursor `json:"cursor"`
	Level  int        `json:"level,omitempty"` // of the cluster
	Mark   uint64     `json:"mark,omitempty"`  // the highest that the store has reported; it continues above it
	// Restrictions are the keys that are suspended or suspects, if there have ever been any.
	Restrictions *Restrictions `json:"restrictions,omitempty"`
	Archive      *ArchiveOrder `json:"archive,omitempty"` // nil: the cluster has no archive
}

// Node is a registered node.
type Node struct {
	Registration
	Status     NodeStatus `json:"status"`
	Draining   bool       `json:"draining"`
	Stopping   bool       `json:"stopping,omitempty"` // the process was told to stop, and still serves; only the leader knows
	Slots      int        `json:"slots"`              // number of slots of which it is the primary
	Lent       int        `json:"lent,omitempty"`     // number of its own slots that other nodes serve until it is back
	Lends      bool       `json:"lends,omitempty"`    // it gets its slots back if it goes down now, and then returns
	Left       bool       `json:"left,omitempty"`     // it is down because it has stopped as intended
	Registered time.Time  `json:"registered"`
	Since      time.Time  `json:"since"` // when its status last changed
	// Maintenance is the end of the node's maintenance; nil if there is none.
	Maintenance *time.Time `json:"maintenance,omitempty"`
	// LastBeat is the time since the last beat. Like Load and Moves, only the leader knows it.
	LastBeat *Duration `json:"last_beat,omitempty"`
	Load     *Load     `json:"load,omitempty"`
	Moves    *Moves    `json:"moves,omitempty"`
	// Unhealthy is why the node cannot serve, as its beats say; such a node is down after its ttl. Only the leader knows.
	Unhealthy string `json:"unhealthy,omitempty"`
	// FailedCheck is a static node's health check with its status or error, if the last one has failed. Only the leader knows.
	FailedCheck string `json:"failed_check,omitempty"`
	// DisplacedBy is the node that has registered at this node's address, and so keeps this one down. Only the leader knows.
	DisplacedBy NodeID `json:"displaced_by,omitempty"`
	// Unreached says why the node does not respond to the leader, while a request about keys waits for it.
	Unreached string `json:"unreached,omitempty"`
	// Files is what the node said last about files of its service that are not replicated. Only sidecars with SQLite databases report
	// that, and only the leader knows.
	Files *FileReport `json:"files,omitempty"`
	// Store is what the node said last about its data directory and its disks. Only the leader knows, except for damage.
	Store *StoreReport `json:"store,omitempty"`
	// DiskFull says that the node is draining because a disk was nearly full. It gets slots again when it has room.
	DiskFull bool `json:"disk_full,omitempty"`
	// GoneSince is when stead nodes sync has drained the node, because its source no longer lists it. An operator's drain or undrain
	// removes the field.
	GoneSince time.Time `json:"gone_since,omitzero"`
	// UnlistedSince is since when the node's source has not listed it. Once such a node is down, it stays down until it is listed again.
	UnlistedSince time.Time `json:"unlisted_since,omitzero"`
	// Unsteady says that the node was silent a short time ago. It follows its slots, and becomes the primary only of those that need it.
	Unsteady bool `json:"unsteady,omitempty"`
	// CutOff says why the node counts as cut off: it sends beats, but most of the other nodes or of the proxies have no connection with it.
	// Other replicas serve its slots if they can, until a while after the repair.
	CutOff string `json:"cut_off,omitempty"`
	// BrokenFrom has the processes that have been unable to connect to the node for a few seconds, except for those that are cut off
	// themselves. Only the leader knows.
	BrokenFrom Callers `json:"broken_from,omitzero"`
	// FlappingFrom has the processes whose link to the node has failed three times in the last two minutes. Only the leader knows.
	FlappingFrom Callers `json:"flapping_from,omitzero"`
	// Checking says that the node has just registered, and that it is not known yet whether others can connect to it. Only the leader knows.
	Checking bool `json:"checking,omitempty"`
	// ClockAhead is how far the node's clock is ahead of the leader's, or behind it if it is negative. Only the leader knows, and only of
	// nodes whose beats have a time.
	ClockAhead *Duration `json:"clock_ahead,omitempty"`
}

// NodeList is the response to GET /v1/nodes.
type NodeList struct {
	Nodes   []Node  `json:"nodes"`
	Version Version `json:"version"`
	// Total is the number of nodes that match the query; Nodes has only those that limit and after leave.
	Total int `json:"total,omitempty"`
	// IsPartial says that the nodes may have faults that the list lacks: the leader is new or was paused, or the member does not lead.
	IsPartial bool `json:"partial,omitempty"`
}

// Load is what a node reports about its load. Every field is optional.
type Load struct {
	Requests uint64 `json:"requests,omitempty"` // since it started
	Keys     uint64 `json:"keys,omitempty"`
	Bytes    uint64 `json:"bytes,omitempty"` // about how large the state of its slots is, including those that it only follows
	// Programs is only for sidecars that run a program for each key.
	Programs *ProgramReport `json:"programs,omitempty"`
}

// Beat is the body of POST /v1/nodes/{id}/beat. Every field is optional; unknown fields are ignored.
type Beat struct {
	Session SessionID `json:"session,omitempty"`
	Load    *Load     `json:"load,omitempty"`
	// Mark is the mark of the node's store, as in the registration.
	Mark uint64 `json:"mark,omitempty"`
	// Leaving means that the process is stopping as intended. The node is down at once.
	Leaving bool `json:"leaving,omitempty"`
	// Stopping means that the process was told to stop. It is up until it sends Leaving: it hands its slots over.
	Stopping bool `json:"stopping,omitempty"`
	// Unhealthy is the reason why the node cannot serve requests now. The control plane treats such a beat as missing.
	Unhealthy string `json:"unhealthy,omitempty"`
	// Moves is the progress of slots that leave the node.
	Moves *Moves `json:"moves,omitempty"`
	// Restrictions is the revision of the suspended keys and suspects that the node has: 0 at first. Without it, the node gets none.
	Restrictions *uint64 `json:"restrictions,omitempty"`
	// Hosts is the revision of the listed hosts that the node has. Without it, the node gets none.
	Hosts *Version `json:"hosts,omitempty"`
	// Enforces says which limits of keys the node enforces. Without it, the node enforces none.
	Enforces Enforcement `json:"enforces,omitempty"`
	// Links is about the connections with other nodes.
	Links *Links `json:"links,omitempty"`
	// Alarms is about the alarms of the node's slots. Beats have it every few seconds.
	Alarms *AlarmReport `json:"alarms,omitempty"`
	// Files is about files of the service that are not replicated. Beats have it when it has changed, and every few seconds.
	Files *FileReport `json:"files,omitempty"`
	// Store is about the data directory and the disks. Beats have it every few seconds.
	Store *StoreReport `json:"store,omitempty"`
	// Archive is about the node's uploads.
	Archive *ArchiveReport `json:"archive,omitempty"`
	// Slots has the requests and the size of each slot. Beats have it every few seconds.
	Slots *LoadReport `json:"slots,omitempty"`
	// Time is when the node has sent the beat, by its clock.
	Time time.Time `json:"time,omitzero"`
	// Challenge is that of the last response, or 0. A node that is down returns only with a beat that repeats one, so a beat that arrives
	// after its process has ended changes nothing. Without this field, any beat is a return.
	Challenge *uint64 `json:"challenge,omitempty"`
	// Level is the highest cluster level that the process supports. Stead's own processes must name it.
	Level int `json:"level,omitempty"`
}

// Links says what a node knows of its connections with other nodes.
type Links struct {
	// Lost lists the nodes whose connection with this one has ended in the last seconds, at most LinksLostMax. The control plane
	// finds out whether their processes have ended, too.
	Lost []NodeID `json:"lost"`
	// Unreached lists the nodes that are not down, and have not accepted this node's last TCP connection so far; at most LinksMax. Of two
	// nodes, only the one with the lower id connects.
	Unreached []NodeID `json:"unreached,omitempty"`
}

// LinksLostMax is the maximum length of Links.Lost.
const LinksLostMax = 16

// Moves is the progress of the slots that a node, as their primary, copies and hands over to other nodes.
type Moves struct {
	Running   int    `json:"running"`              // slots that are moving now
	Waiting   int    `json:"waiting"`              // slots that will move later
	BytesDone uint64 `json:"bytes_done"`           // copied to other nodes since the process started
	BytesLeft uint64 `json:"bytes_left,omitempty"` // still to copy, as far as known
	// Blocked lists moves that cannot continue, at most MovesBlockedMax.
	Blocked []MoveBlocked `json:"blocked,omitempty"`
	// InUse has those of the waiting slots that move only when they are idle.
	InUse *SlotsInUse `json:"in_use,omitempty"`
}

// MovesBlockedMax is the maximum length of Moves.Blocked.
const MovesBlockedMax = 16

// MoveBlocked is a slot that cannot move.
type MoveBlocked struct {
	Slot   Slot   `json:"slot"`
	To     NodeID `json:"to"`
	Reason string `json:"reason"` // at most 200 bytes
}

// BeatResponse is the response to a beat.
type BeatResponse struct {
	Version Version    `json:"version"`
	Status  NodeStatus `json:"status"`
	Level   int        `json:"level,omitempty"` // of the cluster
	// Domains says that hosts are listed, so that the deletion of a key needs the control plane.
	Domains bool `json:"domains,omitempty"`
	// Erasures says that the node has erasures to confirm, see ErasureReport.
	Erasures bool `json:"erasures,omitempty"`
	// Restrictions are the keys that are suspended or suspects, if the beat has named another revision of them.
	Restrictions *Restrictions `json:"restrictions,omitempty"`
	Archive      *ArchiveOrder `json:"archive,omitempty"` // nil: the cluster has no archive
	Scheme       string        `json:"scheme,omitempty"`  // https if a proxy has named that, otherwise http; empty: not known
	Hosts        *KeyHosts     `json:"hosts,omitempty"`   // if the beat has named another revision of them
	// ShortDisks is there if the node runs programs, the cluster has margins, and a node is short of room or has much less than this one.
	ShortDisks *ShortDisks `json:"short_disks,omitempty"`
	// SaveWaits are those of all nodes, if the node runs programs.
	SaveWaits SaveWaits `json:"save_waits,omitempty"`
	// Challenge is for the next beat, which the node should send at once. It is there only while the node is down.
	Challenge uint64 `json:"challenge,omitempty"`
}

// NodePatch is the body of PATCH /v1/nodes/{id}.
type NodePatch struct {
	Weight *int    `json:"weight,omitempty"`
	Zone   *string `json:"zone,omitempty"`
}

// ChangeResponse is the response to requests that change the ring.
type ChangeResponse struct {
	Change  ChangeID `json:"change"`  // 0 if nothing had to change
	Version Version  `json:"version"` // of the ring
	// LeavesState is the number of slots that move without their state. The state stays on the old node's disk.
	LeavesState int `json:"leaves_state,omitempty"`
	// Note is a remark about the result, for operators.
	Note string `json:"note,omitempty"`
	// Replayed means that an earlier request with the same Idempotency-Key has made the change. The other fields are
	// those of that first response. The client sets Replayed from [HeaderReplayed].
	Replayed bool `json:"replayed,omitempty"`
}
