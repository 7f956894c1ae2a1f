package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// State is the kind of state that a service keeps. It decides how slots move.
type State string

const (
	// StateNone means that Stead only routes requests. A slot moves at once, without its state.
	StateNone State = "none"
	// StateManaged means that the nodes use package nodesvc, which replicates the state and moves it with its slot.
	StateManaged State = "managed"
	// StateHooks means that a sidecar moves a slot's state: it exports it from one node and imports it into the next.
	// The state is not replicated.
	StateHooks State = "hooks"
)

// Limits and defaults of settings.
const (
	SlotBitsMin     = 8
	SlotBitsMax     = 16
	SlotBitsDefault = 12
	// Limit (cluster): the replicas of a slot.
	ReplicasMax = 3
	// Limit (requests): the bytes of a key.
	KeyLengthMax = 1024
	// Limit (proxies): the lowest value of the setting `direct`.
	DirectMin = 64 << 10
	// Limit (proxies): the highest value of the setting `direct`.
	DirectMax = 1 << 40
)

// HashSipHash24 is SipHash-2-4 with the cluster's 128-bit key and 64 bits of output.
const HashSipHash24 = "siphash-2-4"

// Settings are the settings that all processes of a service share.
//
// Service, State, SlotBits, Groups, Hash and HashKey are fixed when the cluster is founded. While nodes hold slots, a change of Keys
// or NoKey needs [SettingsPatch].Force if requests could have another key after it, and no longer find their state.
type Settings struct {
	Service  string   `json:"service"` // name of the service
	State    State    `json:"state"`
	Keys     []string `json:"keys"`      // where a request has its key, as key rules, tried in order; see [KeyRule]
	NoKey    NoKey    `json:"no_key"`    // for requests without a key
	SlotBits int      `json:"slot_bits"` // k: the ring has 2^k slots
	Replicas int      `json:"replicas"`  // of each slot, including the primary
	Hash     string   `json:"hash"`      // always HashSipHash24
	HashKey  string   `json:"hash_key"`  // 32 hex digits
	// MinInSync is the number of in-sync replicas, including the primary, that a slot needs to accept writes. 0 means 1.
	MinInSync int `json:"min_in_sync,omitempty"`
	// AutoReplicas says that Replicas is the number of nodes that no operator has drained, but at most 3.
	AutoReplicas bool `json:"auto_replicas,omitempty"`
	// AutoMinInSync says that MinInSync is 2 once every slot has had three replicas in sync, and for as long as it should have three.
	AutoMinInSync bool `json:"auto_min_in_sync,omitempty"`
	// OnLastCopy applies to slots whose last copy was in the memory of a process that has ended.
	OnLastCopy OnLastCopy `json:"on_last_copy,omitempty"`
	// Direct is the number of bytes from which on a body goes directly between client and node, which redirects the client to
	// its public address. 0 means never.
	Direct int64 `json:"direct,omitempty"`
	// Balance says what the nodes get equal shares of. It is left out for count.
	Balance Balance `json:"balance,omitempty"`
	// DiskMargin says that a key with a program stops growing before a disk is full for the other keys. A new cluster with managed
	// state has it.
	DiskMargin bool `json:"disk_margin,omitempty"`
	// Cache says that any node can serve any key, and that the ring only says which node is best. It is only for mode none.
	Cache bool `json:"cache,omitempty"`
	// Sessions routes each request to the node that has its session, in place of the key rules. It is only for mode none.
	Sessions Sessions `json:"sessions,omitempty"`
	// Added says that the service is not the first of its cluster.
	Added bool `json:"added,omitempty"`
	// Groups is the number of groups into which the keys of requests are hashed, or 0.
	Groups Groups `json:"groups,omitempty"`
}

// OnLastCopy says what happens to a slot whose last copy is lost.
type OnLastCopy string

const (
	// OnLastCopyWait keeps the slot unavailable until an operator forces it. It is the default.
	OnLastCopyWait OnLastCopy = "wait"
	// OnLastCopyRecreate creates the slot again, empty. The history marks the change as lossy.
	OnLastCopyRecreate OnLastCopy = "recreate"
)

// Equal reports whether two settings are equal in every field.
func (s Settings) Equal(other Settings) bool {
	if len(s.Keys) != len(other.Keys) {
		return false
	}
	for i := range s.Keys {
		if s.Keys[i] != other.Keys[i] {
			return false
		}
	}
	return s.Service == other.Service && s.State == other.State && s.NoKey == other.NoKey &&
		s.Sessions == other.Sessions && s.SlotBits == other.SlotBits && s.Replicas == other.Replicas &&
		s.Hash == other.Hash && s.HashKey == other.HashKey && s.Groups == other.Groups &&
		s.MinInSync == other.MinInSync && s.OnLastCopy == other.OnLastCopy && s.Direct == other.Direct && s.Balance == other.Balance &&
		s.Added == other.Added && s.DiskMargin == other.DiskMargin && s.Cache == other.Cache && s.AutoReplicas == other.AutoReplicas && s.AutoMinInSync == other.AutoMinInSync
}

// Validate returns a problem that names the first invalid setting, or nil. It does not parse the key rules;
// [Settings.KeyRules] does.
func (s Settings) Validate() *Problem {
	if err := ValidateServiceName(s.Service); err != nil {
		return NewProblem(CodeInvalid, "%v", err).InField("service")
	}
	if s.State != StateNone && s.State != StateManaged && s.State != StateHooks {
		return NewProblem(CodeInvalid, "%q is not none, managed or hooks", Truncate(string(s.State))).InField("state")
	}
	if problem := s.NoKey.Validate(); problem != nil {
		return problem
	}
	if s.SlotBits < SlotBitsMin || s.SlotBits > SlotBitsMax {
		return NewProblem(CodeInvalid, "2^%d slots: k must be %d to %d", s.SlotBits, SlotBitsMin, SlotBitsMax).InField("slot_bits")
	}
	if s.Replicas < 1 || s.Replicas > ReplicasMax {
		return NewProblem(CodeInvalid, "%d is not between 1 and %d", s.Replicas, ReplicasMax).InField("replicas")
	}
	if problem := cmp.Or(s.validateReplication(), s.validateGroups(), s.validateSessions()); problem != nil {
		return problem
	}
	if s.Direct != 0 && (s.Direct < DirectMin || s.Direct > DirectMax) {
		return NewProblem(CodeInvalid, "%d is neither 0 nor between %d and %d bytes", s.Direct, DirectMin, int64(DirectMax)).InField("direct")
	}
	if s.Hash != HashSipHash24 {
		return NewProblem(CodeInvalid, "%q is not %s", Truncate(s.Hash), HashSipHash24).InField("hash")
	}
	if err := validateHex("hash key", s.HashKey); err != nil {
		return NewProblem(CodeInvalid, "the hash key is not 32 lower-case hex digits").InField("hash_key")
	}
	if len(s.Keys) == 0 && !s.IsStateless() && !s.HasSessions() {
		return NewProblem(CodeInvalid, "1 to %d key rules are needed, not 0; only a stateless service and one with sessions have none", KeyRulesMax).InField("keys")
	}
	if !s.Cache && s.hasRule(KeyFromJSONPrefix) {
		return NewProblem(CodeInvalid, "a %s rule is only for caches, because different requests share its key", KeyFromJSONPrefix).InField("keys")
	}
	return ValidateKeyRules(s.Keys)
}

func (s Settings) hasRule(source KeySource) bool {
	return slices.ContainsFunc(s.Keys, func(rule string) bool { return strings.HasPrefix(rule, string(source)+":") })
}

// ForKeyless returns what becomes of a request to which no rule applies. That is NoKey, except among caches with a rule on the body: any
// of them can serve a body in which that rule finds nothing.
func (s Settings) ForKeyless() NoKey {
	if s.NoKey == NoKeyReject && s.Cache && (s.hasRule(KeyFromJSON) || s.hasRule(KeyFromJSONPrefix)) {
		return NoKeyAny
	}
	return s.NoKey
}

func (s Settings) validateReplication() *Problem {
	isReplicated := s.Replicas > 1 || s.AutoReplicas || s.AutoMinInSync
	if isReplicated && s.State != StateManaged {
		return NewProblem(CodeInvalid, "state %s has one replica: only managed state is replicated", s.State).InField("replicas")
	}
	if s.MinInSync < 0 || s.MinInSync > s.Replicas {
		return NewProblem(CodeInvalid, "%d is not between 1 and the %d replicas", s.MinInSync, s.Replicas).InField("min_in_sync")
	}
	if s.OnLastCopy != "" && s.OnLastCopy != OnLastCopyWait && s.OnLastCopy != OnLastCopyRecreate {
		return NewProblem(CodeInvalid, "%q is neither wait nor recreate", Truncate(string(s.OnLastCopy))).InField("on_last_copy")
	}
	if s.Balance != "" && s.Balance != BalanceCount && s.Balance != BalanceLoad {
		return NewProblem(CodeInvalid, "%q is neither count nor load", Truncate(string(s.Balance))).InField("balance")
	}
	if s.Balance == BalanceLoad && s.State == StateNone {
		return NewProblem(CodeInvalid, "in mode none, slots would move without their state").InField("balance")
	}
	if s.Cache && s.State != StateNone {
		return NewProblem(CodeInvalid, "a cluster of caches has mode none, not %s", s.State).InField("cache").
			WithNext("for a service that keeps some of its database in memory, the flag is --caches of stead sidecar")
	}
	return nil
}

// KeyRules parses the rules of Keys. With [NoKeySticky] it adds a last rule, for the cookie [KeyCookie].
func (s Settings) KeyRules() ([]KeyRule, *Problem) {
	rules, problem := ParseKeyRules(s.Keys)
	if problem == nil {
		problem = s.NoKey.Validate()
	}
	for i := range rules {
		rules[i].IsLenient = s.Cache && rules[i].ReadsBody()
	}
	if problem == nil && s.NoKey == NoKeySticky {
		rules = append(rules, KeyRule{Source: KeyFromCookie, Name: KeyCookie})
	}
	return rules, problem
}

// MovesKeys compares the settings with the next ones. If a request could have another key with those, it returns the name
// of the setting that is the reason: sessions, keys or no_key. It returns "" if every request that has a key keeps it. That is the
// case if rules are only added after the others, and requests to which none of the others applies are rejected so far, or get a new key.
func (s Settings) MovesKeys(next Settings) string {
	added := (s.NoKey == NoKeyReject || s.NoKey == NoKeyNew) && len(next.Keys) > len(s.Keys) && slices.Equal(next.Keys[:len(s.Keys)], s.Keys)
	switch {
	case s.HasSessions() && next.Sessions != s.Sessions:
		return "sessions"
	case !added && !slices.Equal(next.Keys, s.Keys):
		return "keys"
	case s.NoKey == NoKeySticky && next.NoKey != NoKeySticky:
		return "no_key"
	default:
		return ""
	}
}

// Limits on key rules.
const (
	KeyRulesMax      = 8
	KeyRuleLengthMax = 256
)

// ValidateKeyRules checks the number and the length of key rules.
func ValidateKeyRules(rules []string) *Problem {
	if len(rules) > KeyRulesMax {
		return NewProblem(CodeInvalid, "1 to %d key rules are needed, not %d", KeyRulesMax, len(rules)).InField("keys")
	}
	for i, rule := range rules {
		if rule == "" || len(rule) > KeyRuleLengthMax {
			return NewProblem(CodeInvalid, "a rule is 1 to %d bytes", KeyRuleLengthMax).InField(fmt.Sprintf("keys[%d]", i))
		}
	}
	return nil
}

// SettingsPatch is the body of PATCH /v1/cluster. Settings that are nil do not change. Settings that are fixed can only
// be given with their current value.
type SettingsPatch struct {
	Service    *string     `json:"service,omitempty"`
	State      *State      `json:"state,omitempty"`
	Keys       []string    `json:"keys,omitzero"`      // an empty list ends the former rules of a service with sessions
	Sessions   *Sessions   `json:"sessions,omitempty"` // SessionsOff returns to the key rules
	NoKey      *NoKey      `json:"no_key,omitempty"`
	SlotBits   *int        `json:"slot_bits,omitempty"`
	Groups     *Groups     `json:"groups,omitempty"`
	Replicas   *int        `json:"replicas,omitempty"`
	MinInSync  *int        `json:"min_in_sync,omitempty"`
	OnLastCopy *OnLastCopy `json:"on_last_copy,omitempty"`
	Balance    *Balance    `json:"balance,omitempty"`
	DiskMargin *bool       `json:"disk_margin,omitempty"`
	Cache      *bool       `json:"cache,omitempty"`
	Direct     *int64      `json:"direct,omitempty"`     // 0 turns direct answers off
	Kind       *Kind       `json:"kind,omitempty"`       // of service that new nodes must have
	Level      *int        `json:"level,omitempty"`      // a higher cluster level, after an upgrade of all members
	HoldLevel  *bool       `json:"hold_level,omitempty"` // true: the level does not rise by itself, so that you can go back to the earlier release
	Force      bool        `json:"force,omitempty"`      // change Keys, NoKey, Sessions or Kind even if requests no longer find their state

	// Routes replace those of the service; an empty list leaves it none. Change them on their own.
	Routes *[]string `json:"routes,omitempty"`

	// AutoReplicas and AutoMinInSync let these numbers follow the nodes, until a later patch has the number.
	AutoReplicas  bool `json:"auto_replicas,omitempty"`
	AutoMinInSync bool `json:"auto_min_in_sync,omitempty"`
}

// Cluster is the response to GET /v1/cluster.
type Cluster struct {
	Cluster    ClusterID `json:"cluster"`
	Settings   Settings  `json:"settings"`
	Version    Version   `json:"version"` // of the ring
	Change     ChangeID  `json:"change"`  // the newest one
	Level      int       `json:"level"`   // the cluster level: which features are enabled
	Leader     MemberID  `json:"leader,omitempty"`
	Term       uint64    `json:"term"` // of Raft
	Members    []Member  `json:"members"`
	Nodes      NodeCount `json:"nodes"`
	Unassigned int       `json:"unassigned"` // slots without a node
	Recovering int       `json:"recovering"` // slots that wait for the reports of nodes after a restore
	// Kinds are the kinds of service that new nodes may have: the one that was set, or else those of the nodes. Empty: any.
	Kinds []Kind `json:"kinds,omitempty"`
	// Slots has the number of slots by condition: settled, moving, degraded, stranded, recovering or unassigned.
	Slots map[SlotHealth]int `json:"slots,omitempty"`
	// Copies is the number of copies below which a slot is degraded: Settings.Replicas, or the earlier number as long as nodes
	// copy slots because it was raised.
	Copies int `json:"copies,omitempty"`
	// Degraded describes the degraded slots. It is left out if there are none.
	Degraded *Degraded `json:"degraded,omitempty"`
	// Alarms are the cluster's warnings: conditions that need an operator. They are not the alarms of keys.
	Alarms []string  `json:"alarms,omitempty"`
	Time   time.Time `json:"time"`
	// APIHosts are the listed hosts that lead to the control API.
	APIHosts []string `json:"api_hosts,omitempty"`
	// Routes say which requests the service gets.
	Routes []string `json:"routes,omitempty"`
	// Services has the names of all services, beginning with the first. It is left out if there is only one.
	Services []string `json:"services,omitempty"`
	// LevelHeld says that the level does not rise by itself.
	LevelHeld bool `json:"level_held,omitempty"`
	// NextLevel is there while the leader supports a higher level than the cluster has. Only the leader knows.
	NextLevel *NextLevel `json:"next_level,omitempty"`
}

// NodeCount has the number of nodes by status.
type NodeCount struct {
	Up       int `json:"up"`
	Suspect  int `json:"suspect"`
	Down     int `json:"down"`
	Draining int `json:"draining"`
}

// MemberAliveWithin is how long ago the last message of a member may be for it to count as alive.
const MemberAliveWithin = 3 * time.Second

// Member is a control-plane member.
type Member struct {
	ID      MemberID `json:"id,omitempty"` // empty for a member that was added and has not joined yet
	Name    string   `json:"name"`
	API     string   `json:"api"`  // base URL of its control API
	Raft    string   `json:"raft"` // host:port
	Voter   bool     `json:"voter"`
	Leader  bool     `json:"leader"`
	Alive   bool     `json:"alive"`             // the responding member has reached it in the last few seconds
	Applied uint64   `json:"applied,omitempty"` // index of the last log entry that it has applied
	Level   int      `json:"level,omitempty"`   // the highest cluster level that it supports
	// Stage, Replaces and Note are only in a MemberList.
	Stage    MemberStage `json:"stage,omitempty"`
	Replaces MemberID    `json:"replaces,omitempty"` // the member that leaves when this one has a vote
	Note     string      `json:"note,omitempty"`     // what it waits for
}

// LeaderTransfer is the body of POST /v1/leader/transfer.
type LeaderTransfer struct {
	To string `json:"to,omitempty"` // name or id of a member; empty: Raft chooses one
}

// PeerInfo is what a member reports about itself to other members, with POST /v1/peers. That is how members find each
// other before the cluster is founded, and after all addresses have changed.
type PeerInfo struct {
	ID       MemberID  `json:"id"`
	Name     string    `json:"name"`
	API      string    `json:"api"`
	Raft     string    `json:"raft"`
	DNS      string    `json:"dns,omitempty"` // host of its DNS server, if it has one
	Boot     uint64    `json:"boot"`          // number of its starts; the report with the highest one has the current addresses
	Cluster  ClusterID `json:"cluster,omitempty"`
	HasState bool      `json:"has_state"` // it has a Raft log, so it must not found a cluster
	// Members are the ids in its Raft configuration, Nonvoters those that have no vote.
	Members   []MemberID `json:"members,omitempty"`
	Nonvoters []MemberID `json:"nonvoters,omitempty"`
	// Configured is the log index of that configuration, 0 if it is not committed. A member that is missing in a later
	// configuration has been removed.
	Configured uint64 `json:"configured,omitempty"`
	// Awaits are the names of members that were added and have not joined yet. They may join with a new data directory.
	Awaits  []string `json:"awaits,omitempty"`
	Expect  int      `json:"expect"` // number of members that it waits for before it founds a cluster
	Level   int      `json:"level"`
	Applied uint64   `json:"applied"`
	// Unreached are the members that this one hears from, but that do not respond to its own requests.
	Unreached []MemberID `json:"unreached,omitempty"`
	// Disk is set only while its disk, or that of the leader, delays a write.
	Disk MemberDisk `json:"disk,omitempty"`
	// Generation is the generation of its state. It is higher if the cluster was recovered on other members.
	Generation uint64 `json:"generation,omitempty"`
	// Bootstrap is a digest of the settings with which the member would found a cluster.
	Bootstrap string `json:"bootstrap"`
}

// MemberDisk is what a member tells the others about the disk of its log.
type MemberDisk string

const (
	MemberDiskStalled MemberDisk = "stalled" // the member waits for a write; if it leads, the others are to test their disks
	MemberDiskFast    MemberDisk = "fast"    // the member has just tested its disk, which is fast enough for an election
)

// Peers is the request body and the response of POST /v1/peers.
type Peers struct {
	Self  PeerInfo   `json:"self"`
	Known []PeerInfo `json:"known"` // what it knows about other members
}
