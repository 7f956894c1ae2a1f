// Package released is the exported API as of commit b3fa09f, for TestReleasedAPI to compare with.
// Record wrote it for the packages below. Of other packages' types it has only what Describe shows.
//
// Nodesvc_Open is what programs call nodesvc.Open. Names that begin with a lower-case letter are those of types that
// programs meet without naming them.
//
//api:package github.com/stead-io/stead/api
//api:package github.com/stead-io/stead/api/client
//api:package github.com/stead-io/stead/api/ownership
//api:package github.com/stead-io/stead/api/ring
//api:package github.com/stead-io/stead/api/transport
//api:package github.com/stead-io/stead/controlplane
//api:package github.com/stead-io/stead/controlplane/httpapi Vitals
//api:package github.com/stead-io/stead/dataplane
//api:package github.com/stead-io/stead/dataplane/origin Networks ParseNetworks
//api:package github.com/stead-io/stead/nodesvc
//api:package github.com/stead-io/stead/nodesvc/collector
//api:package github.com/stead-io/stead/nodesvc/kv
//api:package github.com/stead-io/stead/tests/solo
package released

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"github.com/prometheus/client_golang/prometheus"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"time"
)

const Api_AddressMax = 255

func Api_AppendKey(dst []byte, key []byte) []byte

func Api_AskedKey(query url.Values) ([]byte, *Api_Problem)

type Api_Beat struct {
	Session   Api_SessionID
	Load      *Api_Load
	Leaving   bool
	Unhealthy string
	Moves     *Api_Moves
}

type Api_Beaten struct {
	Version Api_Version
	Status  Api_NodeStatus
}

type Api_Change struct {
	ID          Api_ChangeID
	Kind        string
	Node        Api_NodeID
	Cause       string
	Actor       string
	Time        time.Time
	Finished    *time.Time
	First       Api_Version
	Last        Api_Version
	Status      Api_ChangeStatus
	Progress    Api_Progress
	Lossy       bool
	LeavesState int
	Detail      string
	Updated     uint64
	Want        [][]Api_NodeID
}

const Api_ChangeCancelled Api_ChangeStatus = "cancelled"

const Api_ChangeDone Api_ChangeStatus = "done"

const Api_ChangeHeld Api_ChangeStatus = "held"

type Api_ChangeID uint64

type Api_ChangeList struct {
	Changes []Api_Change
	Oldest  Api_ChangeID
	Next    Api_ChangeID
}

const Api_ChangePending Api_ChangeStatus = "pending"

const Api_ChangeRunning Api_ChangeStatus = "running"

type Api_ChangeStatus string

const Api_ChangeSuperseded Api_ChangeStatus = "superseded"

type Api_Changed struct {
	Change      Api_ChangeID
	Version     Api_Version
	LeavesState int
	Note        string
	Replayed    bool
}

type Api_Check struct {
	HTTP     string
	Interval Api_Duration
	Failures int
}

const Api_CheckFailuresDefault = 3

const Api_CheckFailuresMax = 100

const Api_CheckIntervalDefault time.Duration = 1000000000

const Api_CheckIntervalMin time.Duration = 100000000

func Api_Clip(text string) string

type Api_Cluster struct {
	Cluster    Api_ClusterID
	Settings   Api_Settings
	Version    Api_Version
	Change     Api_ChangeID
	Level      int
	Leader     Api_MemberID
	Term       uint64
	Members    []Api_Member
	Nodes      Api_NodeCount
	Unassigned int
	Recovering int
	Alarms     []string
	Time       time.Time
}

type Api_ClusterID string

func (Api_ClusterID) Validate() error

type Api_Code string

const Api_CodeAddressInUse Api_Code = "address_in_use"

const Api_CodeAddressRefused Api_Code = "address_refused"

const Api_CodeAmbiguous Api_Code = "ambiguous"

const Api_CodeBadKey Api_Code = "bad_key"

const Api_CodeBadRequest Api_Code = "bad_request"

const Api_CodeChangeGone Api_Code = "change_gone"

const Api_CodeChangeUnknown Api_Code = "change_unknown"

const Api_CodeClientGone Api_Code = "client_gone"

const Api_CodeConflict Api_Code = "conflict"

const Api_CodeConnect Api_Code = "connect_unsupported"

const Api_CodeDraining Api_Code = "draining"

type Api_CodeFacts struct {
	Status  int
	Retry   bool
	Meaning string
}

const Api_CodeForbidden Api_Code = "forbidden"

const Api_CodeHeaderTooLarge Api_Code = "header_too_large"

const Api_CodeInternal Api_Code = "internal"

const Api_CodeInvalid Api_Code = "invalid"

const Api_CodeKeyReused Api_Code = "idempotency_key_reused"

const Api_CodeLastCopy Api_Code = "last_copy"

const Api_CodeLastMember Api_Code = "last_member"

const Api_CodeLastNode Api_Code = "last_node"

const Api_CodeLoop Api_Code = "loop_detected"

const Api_CodeMemberAlive Api_Code = "member_alive"

const Api_CodeMemberBusy Api_Code = "member_busy"

const Api_CodeMemberNameKnown Api_Code = "member_name_known"

const Api_CodeMemberUnknown Api_Code = "member_unknown"

const Api_CodeMembersFull Api_Code = "members_full"

const Api_CodeMethodNotAllowed Api_Code = "method_not_allowed"

const Api_CodeNoKey Api_Code = "no_key"

const Api_CodeNoLeader Api_Code = "no_leader"

const Api_CodeNoNodes Api_Code = "no_nodes"

const Api_CodeNoRing Api_Code = "no_ring"

const Api_CodeNodeAlive Api_Code = "node_alive"

const Api_CodeNodeIDInUse Api_Code = "node_id_in_use"

const Api_CodeNodeRemoved Api_Code = "node_removed"

const Api_CodeNodeUnknown Api_Code = "node_unknown"

const Api_CodeNotAMember Api_Code = "not_a_member"

const Api_CodeNotAcceptable Api_Code = "not_acceptable"

const Api_CodeNotConfirmed Api_Code = "not_confirmed"

const Api_CodeNotFound Api_Code = "not_found"

const Api_CodeNotOwner Api_Code = "not_owner"

func Api_CodeOf(err error) Api_Code

const Api_CodeOutcomeUnknown Api_Code = "outcome_unknown"

const Api_CodeOverloaded Api_Code = "overloaded"

const Api_CodeOwnerDown Api_Code = "owner_down"

const Api_CodeOwnerFailed Api_Code = "owner_failed"

const Api_CodeOwnerTimeout Api_Code = "owner_timeout"

const Api_CodePlanStale Api_Code = "plan_stale"

const Api_CodePrecondition Api_Code = "precondition_failed"

const Api_CodeProxyIDInUse Api_Code = "proxy_id_in_use"

const Api_CodeQuorumAtRisk Api_Code = "quorum_at_risk"

const Api_CodeRingGeometry Api_Code = "ring_geometry"

const Api_CodeServiceMismatch Api_Code = "service_mismatch"

const Api_CodeServiceUnhealthy Api_Code = "service_unhealthy"

const Api_CodeSettingFixed Api_Code = "setting_fixed"

const Api_CodeSettingGuarded Api_Code = "setting_guarded"

const Api_CodeSlotMoving Api_Code = "slot_moving"

const Api_CodeSlotServed Api_Code = "slot_served"

const Api_CodeSlotUnassigned Api_Code = "slot_unassigned"

const Api_CodeSnapshotDamaged Api_Code = "snapshot_damaged"

const Api_CodeStaleBoot Api_Code = "stale_boot"

const Api_CodeStorageFailed Api_Code = "storage_failed"

const Api_CodeStorageFull Api_Code = "storage_full"

const Api_CodeTooFewInSync Api_Code = "too_few_in_sync"

const Api_CodeTooLarge Api_Code = "too_large"

const Api_CodeTooManyConnections Api_Code = "too_many_connections"

const Api_CodeTooSlow Api_Code = "too_slow"

const Api_CodeUnauthenticated Api_Code = "unauthenticated"

const Api_CodeUnknownSession Api_Code = "unknown_session"

const Api_CodeUnsupported Api_Code = "unsupported"

const Api_CodeUpgrade Api_Code = "upgrade_unsupported"

const Api_CodeValueTooLarge Api_Code = "value_too_large"

const Api_CodeVersionGone Api_Code = "version_gone"

const Api_CodeVersionUnknown Api_Code = "version_unknown"

const Api_CodeWrongCluster Api_Code = "wrong_cluster"

var Api_Codes map[Api_Code]Api_CodeFacts

func Api_CutH2C(address string) (hostPort string, h2c bool)

func Api_DecodeKey(text string) ([]byte, error)

type Api_Duration int64

func (Api_Duration) MarshalJSON() ([]byte, error)
func (Api_Duration) String() string
func (*Api_Duration) UnmarshalJSON(raw []byte) error

func Api_EncodeKey(key []byte) string

type Api_Epoch uint64

func (Api_Epoch) Generation() uint64

func Api_EpochFloor(generation uint64) Api_Epoch

var Api_ErrKeyCoding error

type Api_Event struct {
	ID      Api_EventID
	Kind    Api_EventKind
	Cluster Api_ClusterID
	Change  *Api_Change
	Oldest  Api_ChangeID
}

const Api_EventChange Api_EventKind = "change"

type Api_EventID struct {
	Generation uint64
	Index      uint64
	Change     Api_ChangeID
}

func (Api_EventID) MarshalText() ([]byte, error)
func (Api_EventID) Precedes(event Api_EventID) bool
func (Api_EventID) String() string
func (*Api_EventID) UnmarshalText(text []byte) (err error)

type Api_EventKind string

const Api_EventReset Api_EventKind = "reset"

type Api_Evicted struct {
	Changed
	Kept []Api_SlotsKept
}

const Api_GenerationMax = 2097152

const Api_HashSipHash24 = "siphash-2-4"

const Api_HeaderActor = "Stead-Actor"

const Api_HeaderCaller = "Stead-Caller"

const Api_HeaderCluster = "Stead-Cluster"

const Api_HeaderEpoch = "Stead-Epoch"

const Api_HeaderForwarded = "Stead-Forwarded"

const Api_HeaderGeneration = "Stead-Generation"

const Api_HeaderIdempotencyKey = "Idempotency-Key"

const Api_HeaderIndex = "Stead-Index"

const Api_HeaderKey = "Stead-Key"

const Api_HeaderLeader = "Stead-Leader"

const Api_HeaderMux = "Stead-Mux"

const Api_HeaderNode = "Stead-Node"

const Api_HeaderOwner = "Stead-Owner"

const Api_HeaderRead = "Stead-Read"

const Api_HeaderReplayed = "Idempotency-Replayed"

const Api_HeaderSeq = "Stead-Seq"

const Api_HeaderShow = "Stead-Show"

const Api_HeaderSignature = "Stead-Signature"

const Api_HeaderSlot = "Stead-Slot"

const Api_HeaderVersion = "Stead-Version"

func Api_HostPort(address string) string

const Api_KeyCookie = "stead-key"

const Api_KeyFromCookie Api_KeySource = "cookie"

const Api_KeyFromHeader Api_KeySource = "header"

const Api_KeyFromHost Api_KeySource = "host"

const Api_KeyFromJSON Api_KeySource = "json"

const Api_KeyFromPath Api_KeySource = "path"

const Api_KeyFromQuery Api_KeySource = "query"

const Api_KeyLengthMax = 1024

type Api_KeyRule struct {
	Source Api_KeySource
	Name   string
	Prefix string
	Suffix string
	Rest   bool
}

const Api_KeyRuleLengthMax = 256

const Api_KeyRulesMax = 8

type Api_KeySource string

type Api_LeaderTransfer struct {
	To string
}

type Api_Lease string

const Api_LeaseBeat Api_Lease = "beat"

const Api_LeaseNone Api_Lease = "none"

type Api_Load struct {
	Requests uint64
	Keys     uint64
	Bytes    uint64
}

type Api_Location struct {
	Key      string
	KeyHex   string
	Hash     string
	Slot     Api_Slot
	Epoch    Api_Epoch
	Version  Api_Version
	Replicas []Api_LocationNode
}

type Api_LocationNode struct {
	ID            Api_NodeID
	Address       string
	PublicAddress string
	Status        string
}

type Api_MaintenanceAsk struct {
	For *Api_Duration
}

const Api_MaintenanceMax time.Duration = 86400000000000

type Api_Member struct {
	ID       Api_MemberID
	Name     string
	API      string
	Raft     string
	Voter    bool
	Leader   bool
	Alive    bool
	Applied  uint64
	Level    int
	Stage    Api_MemberStage
	Replaces Api_MemberID
	Note     string
}

type Api_MemberAdd struct {
	Name     string
	Replaces string
}

type Api_MemberID string

type Api_MemberList struct {
	Members []Api_Member
	Leader  Api_MemberID
	Term    uint64
	Applied uint64
}

type Api_MemberStage string

const Api_MetaEntriesMax = 32

const Api_MetaTextMax = 256

type Api_MoveBlocked struct {
	Slot   Api_Slot
	To     Api_NodeID
	Reason string
}

type Api_Moves struct {
	Running   int
	Waiting   int
	BytesDone uint64
	BytesLeft uint64
	Blocked   []Api_MoveBlocked
}

const Api_MovesBlockedMax = 16

func Api_NewProblem(code Api_Code, format string, args ...any) *Api_Problem

type Api_NoKey string

func (Api_NoKey) Validate() *Api_Problem

const Api_NoKeyAny Api_NoKey = "any"

const Api_NoKeyReject Api_NoKey = "reject"

const Api_NoKeySticky Api_NoKey = "sticky"

type Api_Node struct {
	Registration
	Status      Api_NodeStatus
	Draining    bool
	Slots       int
	Registered  time.Time
	Since       time.Time
	Maintenance *time.Time
	LastBeat    *Api_Duration
	Load        *Api_Load
	Moves       *Api_Moves
}

const Api_NodeBeatInterval time.Duration = 250000000

type Api_NodeCount struct {
	Up       int
	Suspect  int
	Down     int
	Draining int
}

type Api_NodeDiff struct {
	ID     Api_NodeID
	Before *Api_NodeShare
	After  *Api_NodeShare
}

const Api_NodeDown Api_NodeStatus = "down"

type Api_NodeID string

func (Api_NodeID) Validate() error

type Api_NodeList struct {
	Nodes   []Api_Node
	Version Api_Version
}

type Api_NodePatch struct {
	Weight *int
	Zone   *string
}

type Api_NodeShare struct {
	Address string
	Status  string
	Slots   int
}

type Api_NodeStatus string

const Api_NodeSuspect Api_NodeStatus = "suspect"

type Api_NodeTrouble struct {
	Node     Api_NodeID
	Connects uint64
	Timeouts uint64
	Breaks   uint64
	GivenUp  bool
}

func (Api_NodeTrouble) Total() uint64

const Api_NodeUp Api_NodeStatus = "up"

type Api_OnDown string

const Api_OnDownReset Api_OnDown = "reset"

const Api_OnDownWait Api_OnDown = "wait"

type Api_OnLastCopy string

const Api_OnLastCopyRecreate Api_OnLastCopy = "recreate"

const Api_OnLastCopyWait Api_OnLastCopy = "wait"

func Api_ParseEventID(text string) (id Api_EventID, err error)

func Api_ParseKeyRule(text string) (Api_KeyRule, error)

func Api_ParseKeyRules(texts []string) ([]Api_KeyRule, *Api_Problem)

func Api_ParseRosterMark(text string) (mark Api_RosterMark, err error)

func Api_ParseSlotCursor(text string) (Api_SlotCursor, error)

func Api_ParseVersion(text string) (Api_Version, error)

type Api_PeerInfo struct {
	ID         Api_MemberID
	Name       string
	API        string
	Raft       string
	DNS        string
	Boot       uint64
	Cluster    Api_ClusterID
	HasState   bool
	Members    []Api_MemberID
	Nonvoters  []Api_MemberID
	Configured uint64
	Awaits     []string
	Expect     int
	Level      int
	Applied    uint64
	Generation uint64
	Bootstrap  string
}

type Api_Peers struct {
	Self  Api_PeerInfo
	Known []Api_PeerInfo
}

type Api_PlanAdd struct {
	ID      Api_NodeID
	Address string
	Weight  int
	Zone    string
	OnDown  Api_OnDown
}

type Api_PlanAsk struct {
	Add       []Api_PlanAdd
	Remove    []Api_NodeID
	Drain     []Api_NodeID
	Undrain   []Api_NodeID
	Weights   Api_PlanWeight
	Rebalance bool
	Force     bool
	Apply     bool
	Expect    string
}

func (Api_PlanAsk) Validate() *Api_Problem

type Api_PlanBlock struct {
	Field  string
	Node   Api_NodeID
	Code   Api_Code
	Detail string
	Next   string
}

type Api_PlanNode struct {
	ID     Api_NodeID
	Weight int
	Zone   string
	Before int
	After  int
	Leaves int
	Fate   string
	Bytes  uint64
}

const Api_PlanNodesMax = 1000

type Api_PlanWeight map[Api_NodeID]int

type Api_Problem struct {
	Type       string
	Title      string
	Status     int
	Code       Api_Code
	Detail     string
	Field      string
	Oldest     string
	Next       string
	RetryAfter time.Duration
}

func (*Api_Problem) Error() string
func (*Api_Problem) InField(name string) *Api_Problem
func (*Api_Problem) Retryable() bool
func (*Api_Problem) WithNext(format string, args ...any) *Api_Problem
func (*Api_Problem) WriteTo(w http.ResponseWriter)

const Api_ProblemType = "application/problem+json"

type Api_Progress struct {
	Done      int
	Total     int
	Bytes     uint64
	BytesLeft uint64
	Rate      uint64
	End       *time.Time
	Blocked   []Api_MoveBlocked
}

type Api_Proxy struct {
	ID       Api_ProxyID
	Address  string
	Admin    string
	Version  Api_Version
	Nack     string
	Status   string
	LastBeat Api_Duration
	Lag      uint64
	Troubles []Api_NodeTrouble
}

type Api_ProxyBeat struct {
	Address  string
	Admin    string
	Version  Api_Version
	Nack     string
	Leaving  bool
	Troubles []Api_NodeTrouble
}

const Api_ProxyBeatInterval time.Duration = 250000000

type Api_ProxyBeaten struct {
	Version Api_Version
}

const Api_ProxyDown = "down"

const Api_ProxyDownAfter time.Duration = 750000000

const Api_ProxyDraining = "draining"

type Api_ProxyID string

func (Api_ProxyID) Validate() error

type Api_ProxyList struct {
	Proxies []Api_Proxy
	Version Api_Version
	Time    time.Time
}

const Api_ProxyUp = "up"

const Api_ReadLocal = "local"

type Api_Rebalance struct {
}

type Api_Registered struct {
	Node      Api_Node
	Session   Api_SessionID
	BeatEvery Api_Duration
	Change    Api_ChangeID
	Version   Api_Version
	Note      string
	Report    bool
	Cursor    Api_SlotCursor
}

type Api_Registration struct {
	ID            Api_NodeID
	Address       string
	PublicAddress string
	Zone          string
	Weight        int
	OnDown        Api_OnDown
	Lease         Api_Lease
	Check         *Api_Check
	TTL           Api_Duration
	StoreID       Api_StoreID
	Volatile      bool
	Boot          uint64
	Nonce         string
	Cluster       Api_ClusterID
	Service       string
	State         Api_State
	SlotBits      int
	Replace       bool
	Reports       bool
	Meta          map[string]string
}

func (Api_Registration) Validate() *Api_Problem
func (Api_Registration) WithDefaults() Api_Registration

type Api_Replica struct {
	Node  Api_NodeID
	Store Api_StoreID
}

const Api_ReplicasMax = 3

func Api_RetryAfterSeconds(after time.Duration) string

type Api_RingDelta struct {
	Cluster  Api_ClusterID
	From     Api_Version
	To       Api_Version
	Previous uint64
	Digest   string
	Settings *Api_Settings
	Nodes    []Api_RingNode
	Slots    [][]uint64
}

type Api_RingDiff struct {
	From  Api_Version
	To    Api_Version
	Slots []Api_SlotDiff
	Nodes []Api_NodeDiff
	Moved int
	Share float64
}

type Api_RingJSON struct {
	Cluster  Api_ClusterID
	Version  Api_Version
	Previous uint64
	Digest   string
	Settings Api_Settings
	Nodes    []Api_RingNode
	Slots    [][]uint64
}

type Api_RingNode struct {
	Index   int
	ID      Api_NodeID
	Address string
	Status  string
}

type Api_RingPlan struct {
	Cause       string
	Change      Api_ChangeID
	Digest      string
	Slots       int
	Moved       int
	Share       float64
	Minimum     int
	Modulo      *float64
	LeavesState int
	Lossy       int
	Nodes       []Api_PlanNode
	Settles     []Api_ChangeID
	Blocked     []Api_PlanBlock
	Diff        Api_RingDiff
	Changes     bool
	Applied     *Api_Changed
	Note        string
}

type Api_RingVersion struct {
	Version Api_Version
	Time    time.Time
	Change  Api_ChangeID
	Cause   string
	Slots   int
	Nodes   int
	Digest  string
}

type Api_RollbackAsk struct {
	Change Api_ChangeID
	DryRun bool
	Expect string
}

type Api_Roster struct {
	Mark    Api_RosterMark
	Proxies []Api_RosterItem
}

type Api_RosterItem struct {
	ID      Api_ProxyID
	Address string
	Status  string
}

type Api_RosterMark struct {
	Term   uint64
	Number uint64
}

func (Api_RosterMark) Before(other Api_RosterMark) bool
func (Api_RosterMark) String() string

const Api_RosterMax = 8388608

const Api_SchemeH2C = "h2c://"

type Api_SessionID string

type Api_Settings struct {
	Service    string
	State      Api_State
	Keys       []string
	NoKey      Api_NoKey
	SlotBits   int
	Replicas   int
	Hash       string
	HashKey    string
	MinInSync  int
	OnLastCopy Api_OnLastCopy
}

func (Api_Settings) Equal(other Api_Settings) bool
func (Api_Settings) KeyRules() ([]Api_KeyRule, *Api_Problem)
func (Api_Settings) Validate() *Api_Problem

type Api_SettingsPatch struct {
	Service    *string
	State      *Api_State
	Keys       []string
	NoKey      *Api_NoKey
	SlotBits   *int
	Replicas   *int
	MinInSync  *int
	OnLastCopy *Api_OnLastCopy
	Level      *int
	Force      bool
}

type Api_Slot uint16

const Api_SlotBitsDefault = 12

const Api_SlotBitsMax = 16

const Api_SlotBitsMin = 8

type Api_SlotConfig struct {
	Slot       Api_Slot
	Epoch      Api_Epoch
	Primary    Api_NodeID
	ISR        []Api_Replica
	Want       []Api_NodeID
	Kind       string
	Proposer   Api_NodeID
	Recovering bool
}

func (Api_SlotConfig) Holds(node Api_NodeID) bool
func (Api_SlotConfig) PrimaryReplica() Api_Replica
func (Api_SlotConfig) Standing(up func(Api_Replica) bool) Api_SlotStanding

type Api_SlotCursor struct {
	Generation uint64
	Index      uint64
}

func (Api_SlotCursor) Compare(other Api_SlotCursor) int
func (Api_SlotCursor) String() string

type Api_SlotDiff struct {
	Slot   Api_Slot
	Before Api_SlotOwner
	After  Api_SlotOwner
}

type Api_SlotFeed struct {
	Cluster  Api_ClusterID
	Version  Api_Version
	Cursor   Api_SlotCursor
	Full     bool
	Settings Api_Settings
	Nodes    []Api_SlotNode
	Slots    []Api_SlotConfig
}

type Api_SlotForce struct {
	Node Api_NodeID
}

const Api_SlotISRMax = 32

const Api_SlotMoving Api_SlotStanding = "moving"

type Api_SlotNode struct {
	ID      Api_NodeID
	Address string
	Store   Api_StoreID
	Status  Api_NodeStatus
	Left    bool
}

func (Api_SlotNode) Runs(r Api_Replica) bool

type Api_SlotOwner struct {
	Epoch    Api_Epoch
	Replicas []Api_NodeID
}

type Api_SlotProposal struct {
	Slot    Api_Slot
	Base    Api_Epoch
	Kind    string
	Primary Api_NodeID
	ISR     []Api_Replica
	Silent  bool
}

type Api_SlotProposals struct {
	Node       Api_NodeID
	Session    Api_SessionID
	Generation uint64
	SlotBits   int
	Proposals  []Api_SlotProposal
}

func (Api_SlotProposals) Validate() *Api_Problem

const Api_SlotProposalsMax = 64

const Api_SlotRecovering Api_SlotStanding = "recovering"

type Api_SlotReport struct {
	Session Api_SessionID
	Slots   []Api_SlotConfig
}

const Api_SlotSettled Api_SlotStanding = "settled"

type Api_SlotStanding string

var Api_SlotStandings []Api_SlotStanding

const Api_SlotStranded Api_SlotStanding = "stranded"

const Api_SlotUnassigned Api_SlotStanding = "unassigned"

type Api_SlotVerdict struct {
	Config  Api_SlotConfig
	Refusal string
}

type Api_SlotVerdicts struct {
	Version  Api_Version
	Cursor   Api_SlotCursor
	Verdicts []Api_SlotVerdict
}

type Api_SlotsKept struct {
	Reason string
	Slots  []Api_Slot
}

type Api_SnapshotFacts struct {
	Cluster    Api_ClusterID
	Version    Api_Version
	Index      uint64
	Level      int
	Time       time.Time
	Settings   Api_Settings
	Nodes      int
	Slots      int
	Unassigned int
	Recovering int
	Changes    int
	Change     Api_ChangeID
	Bytes      int64
	Digest     string
}

type Api_SnapshotSchedule struct {
	On       bool
	Saved    time.Time
	Failures uint64
	Trouble  string
}

const Api_StageAwaited Api_MemberStage = "awaited"

const Api_StageCatchingUp Api_MemberStage = "catching_up"

const Api_StageLeaving Api_MemberStage = "leaving"

const Api_StageUnlisted Api_MemberStage = "unlisted"

const Api_StageVoter Api_MemberStage = "voter"

type Api_State string

const Api_StateHooks Api_State = "hooks"

const Api_StateManaged Api_State = "managed"

const Api_StateNone Api_State = "none"

type Api_StoreID string

func (Api_StoreID) Validate() error

const Api_TTLDefault time.Duration = 2000000000

const Api_TTLMax time.Duration = 600000000000

const Api_TTLMin time.Duration = 500000000

func Api_TrimTroubles(sent []Api_NodeTrouble) []Api_NodeTrouble

const Api_TroublesMax = 16

const Api_TypeEvents = "text/event-stream"

const Api_TypeJSON = "application/json"

const Api_TypeRing = "application/vnd.stead.ring"

const Api_TypeRingDelta = "application/vnd.stead.ring-delta+json"

const Api_TypeSnapshot = "application/vnd.stead.snapshot"

const Api_TypeVersion = "; v=1"

func Api_ValidateAddress(address string) error

func Api_ValidateKeyRules(rules []string) *Api_Problem

func Api_ValidateMaintenance(lasts Api_Duration) *Api_Problem

func Api_ValidateMemberName(name string) error

func Api_ValidateNodeAddress(address string) error

func Api_ValidateWeight(weight int) *Api_Problem

type Api_Version struct {
	Generation uint64
	Number     uint64
}

func (Api_Version) Compare(other Api_Version) int
func (Api_Version) ETag() string
func (Api_Version) String() string

type Api_VersionList struct {
	Versions []Api_RingVersion
	Oldest   Api_Version
	Next     uint64
}

const Api_WeightDefault = 1

const Api_WeightMax = 1000

const Api_WeightMin = 1

type Changed = Api_Changed

func Client_BaseURL(member string, scheme string) (string, error)

type Client_Client struct {
	_ func()
}

func (*Client_Client) AddMember(ctx context.Context, name string, replaces string) (Api_Member, error)
func (*Client_Client) Beat(ctx context.Context, id Api_NodeID, beat Api_Beat) (Api_Beaten, error)
func (*Client_Client) CancelChange(ctx context.Context, id Api_ChangeID) (Api_Changed, error)
func (*Client_Client) Change(ctx context.Context, id Api_ChangeID) (Api_Change, error)
func (*Client_Client) Changes(ctx context.Context, before Api_ChangeID, limit int) (Api_ChangeList, error)
func (*Client_Client) Close()
func (*Client_Client) Cluster(ctx context.Context) (Api_Cluster, error)
func (*Client_Client) Diff(ctx context.Context, from string, to string) (Api_RingDiff, error)
func (*Client_Client) DiffChange(ctx context.Context, id Api_ChangeID) (Api_RingDiff, error)
func (*Client_Client) Drain(ctx context.Context, id Api_NodeID) (Api_Changed, error)
func (*Client_Client) Events(ctx context.Context, after Api_EventID, onEvent func(Api_Event)) error
func (*Client_Client) EvictNode(ctx context.Context, id Api_NodeID) (Api_Evicted, error)
func (*Client_Client) ForceSlot(ctx context.Context, slot Api_Slot, node Api_NodeID) (Api_Changed, error)
func (*Client_Client) Locate(ctx context.Context, key []byte) (Api_Location, error)
func (*Client_Client) Maintain(ctx context.Context, id Api_NodeID, lasts Api_Duration) (Api_Changed, error)
func (*Client_Client) Members(ctx context.Context) (Api_MemberList, error)
func (*Client_Client) Metrics(ctx context.Context) (text []byte, err error)
func (*Client_Client) Node(ctx context.Context, id Api_NodeID) (Api_Node, error)
func (*Client_Client) Nodes(ctx context.Context) (Api_NodeList, error)
func (*Client_Client) PatchNode(ctx context.Context, id Api_NodeID, patch Api_NodePatch) (Api_Changed, error)
func (*Client_Client) Plan(ctx context.Context, ask Api_PlanAsk) (Api_RingPlan, error)
func (*Client_Client) ProposeSlots(ctx context.Context, proposals Api_SlotProposals) (Api_SlotVerdicts, error)
func (*Client_Client) Proxies(ctx context.Context) (Api_ProxyList, error)
func (*Client_Client) ProxyBeat(ctx context.Context, id Api_ProxyID, beat Api_ProxyBeat) (Api_ProxyBeaten, error)
func (*Client_Client) Rebalance(ctx context.Context) (Api_Changed, error)
func (*Client_Client) Register(ctx context.Context, registration Api_Registration) (Api_Registered, error)
func (*Client_Client) Remove(ctx context.Context, id Api_NodeID, force bool) (Api_Changed, error)
func (*Client_Client) RemoveMember(ctx context.Context, who string) error
func (*Client_Client) Report(ctx context.Context, id Api_NodeID, session Api_SessionID, view *Ring_View) error
func (*Client_Client) ReportSlots(ctx context.Context, id Api_NodeID, report Api_SlotReport) error
func (*Client_Client) Restore(ctx context.Context, snapshot io.ReadSeeker, size int64, force bool) (Api_Changed, error)
func (*Client_Client) Ring(ctx context.Context) (*Ring_View, error)
func (*Client_Client) Rollback(ctx context.Context, ask Api_RollbackAsk) (Api_RingPlan, error)
func (*Client_Client) SetCluster(ctx context.Context, patch Api_SettingsPatch) (Api_Changed, error)
func (*Client_Client) Slot(ctx context.Context, slot Api_Slot) (Api_SlotConfig, error)
func (*Client_Client) Slots(ctx context.Context) (Api_SlotFeed, error)
func (*Client_Client) Snapshot(ctx context.Context) (io.ReadCloser, error)
func (*Client_Client) TransferLeader(ctx context.Context, to string) error
func (*Client_Client) Undrain(ctx context.Context, id Api_NodeID) (Api_Changed, error)
func (*Client_Client) VersionAt(ctx context.Context, number uint64) (Api_RingVersion, error)
func (*Client_Client) Versions(ctx context.Context, before uint64, limit int) (Api_VersionList, error)
func (*Client_Client) Watch(ctx context.Context, have *Ring_View, onView func(*Ring_View)) error
func (*Client_Client) WatchSlots(ctx context.Context, onFeed func(Api_SlotFeed)) error

type Client_Config struct {
	Members  []string
	Security Transport_Security
	Token    func() string
	Actor    string
	FailFast bool
	Logger   *slog.Logger
}

var Client_ErrUnreachable error

var Client_ErrUntrusted error

func Client_New(config Client_Config) (*Client_Client, error)

func Client_WithConsistency(ctx context.Context, level string) context.Context

func Client_WithIdempotencyKey(ctx context.Context, key string) context.Context

func Client_WithIfMatch(ctx context.Context, newest Api_ChangeID) context.Context

func Collector_New(node *Nodesvc_Node) prometheus.Collector

func Collector_Registry(node *Nodesvc_Node) *prometheus.Registry

type Controlplane_Config struct {
	Name              string
	Listen            string
	RaftListen        string
	Advertise         string
	RaftAdvertise     string
	DataDir           string
	Join              []string
	Expect            int
	Settings          Api_Settings
	Security          Transport_Security
	Tokens            *access_Tokens
	NodeCIDRs         []netip.Prefix
	PlanDelay         time.Duration
	EvictShare        float64
	EvictWindow       time.Duration
	ReplaceAfter      time.Duration
	DNS               dns_Settings
	SnapshotDir       string
	SnapshotEvery     time.Duration
	SnapshotKeep      int
	Webhooks          []string
	WebhookKey        []byte
	MemberDeadAfter   time.Duration
	SnapshotInterval  time.Duration
	SnapshotThreshold uint64
	TrailingLogs      uint64
	Logger            *slog.Logger
}

func (Controlplane_Config) Validate() error

const Controlplane_EvictShareDefault = 1.0 / 4

const Controlplane_EvictWindowDefault time.Duration = 60000000000

var Controlplane_KeysDefault []string

const Controlplane_ListenDefault = "127.0.0.1:7400"

type Controlplane_Member struct {
	_ func()
}

func (*Controlplane_Member) APIAddr() string
func (*Controlplane_Member) AddMember(ctx context.Context, origin fsm_Origin, ask Api_MemberAdd) (Api_Member, error)
func (*Controlplane_Member) AdoptRoster(roster Api_Roster)
func (*Controlplane_Member) Alarms(now time.Time) []string
func (*Controlplane_Member) Beat(id Api_NodeID, beat Api_Beat, now time.Time) *Api_Problem
func (*Controlplane_Member) CaughtUp() bool
func (*Controlplane_Member) Changed() <-chan struct{}
func (*Controlplane_Member) CheckNode(registration Api_Registration) *Api_Problem
func (*Controlplane_Member) Close(ctx context.Context) error
func (*Controlplane_Member) DNSAddr() string
func (*Controlplane_Member) Done() <-chan struct{}
func (*Controlplane_Member) Err() error
func (*Controlplane_Member) ExchangePeers(message Api_Peers, now time.Time) (Api_Peers, error)
func (*Controlplane_Member) ID() Api_MemberID
func (*Controlplane_Member) InTouch() bool
func (*Controlplane_Member) IsLeader() bool
func (*Controlplane_Member) LastHeard(id Api_NodeID, now time.Time) (ago time.Duration, load *Api_Load, known bool)
func (*Controlplane_Member) Leader() Api_MemberID
func (*Controlplane_Member) LeaderURL() (string, bool)
func (*Controlplane_Member) Linearize(ctx context.Context) error
func (*Controlplane_Member) MemberList() Api_MemberList
func (*Controlplane_Member) Members() []Api_Member
func (*Controlplane_Member) MovesOf(id Api_NodeID, now time.Time) (said *Api_Moves)
func (*Controlplane_Member) Nameservers() []dns_Nameserver
func (*Controlplane_Member) Pace(since time.Time, now time.Time) (pace liveness_Pace)
func (*Controlplane_Member) Propose(_ context.Context, origin fsm_Origin, command fsm_Command) (fsm_Result, error)
func (*Controlplane_Member) ProposeAlone(_ context.Context, origin fsm_Origin, plan func(*fsm_State) (fsm_Command, error)) (fsm_Result, error)
func (*Controlplane_Member) Proxies(now time.Time) []Api_Proxy
func (*Controlplane_Member) ProxyBeat(id Api_ProxyID, beat Api_ProxyBeat, now time.Time) *Api_Problem
func (*Controlplane_Member) RaftAddr() string
func (*Controlplane_Member) RemoveMember(ctx context.Context, origin fsm_Origin, who string) error
func (*Controlplane_Member) Restore(ctx context.Context, actor string, from *fsm_State, force bool) (Api_Changed, error)
func (*Controlplane_Member) Roster() *Api_Roster
func (*Controlplane_Member) RosterChanged() <-chan struct{}
func (*Controlplane_Member) Settleable(state *fsm_State, now time.Time) []Api_ChangeID
func (*Controlplane_Member) Snapshots() Api_SnapshotSchedule
func (*Controlplane_Member) State() *fsm_State
func (*Controlplane_Member) Term() uint64
func (*Controlplane_Member) Transfer(to string) error
func (*Controlplane_Member) Vitals(now time.Time) Httpapi_Vitals

func Controlplane_NewConfig() Controlplane_Config

func Controlplane_Open(config Controlplane_Config) (*Controlplane_Member, error)

const Controlplane_PlanDelayDefault time.Duration = 3000000000

const Controlplane_RaftListenDefault = "127.0.0.1:7401"

func Controlplane_ReadSnapshot(source io.Reader) (Api_SnapshotFacts, error)

func Controlplane_Recover(config Controlplane_RecoverConfig) (done Controlplane_Recovered, err error)

type Controlplane_RecoverConfig struct {
	DataDir string
	Name    string
	Actor   string
	DryRun  bool
	Logger  *slog.Logger
}

type Controlplane_Recovered struct {
	Time      time.Time
	Member    Api_MemberID
	Members   []Api_MemberID
	LastIndex uint64
	LastTerm  uint64
	Cluster   Api_ClusterID
	From      Api_Version
	To        Api_Version
	Waiting   int
}

const Controlplane_ReplaceAfterDefault time.Duration = 600000000000

const Controlplane_ServiceDefault = "default"

const Controlplane_SnapshotEveryDefault time.Duration = 3600000000000

const Controlplane_SnapshotIntervalDefault time.Duration = 120000000000

const Controlplane_SnapshotKeepDefault = 24

const Controlplane_SnapshotThresholdDefault = 8192

const Controlplane_TrailingLogsDefault = 10240

const Dataplane_AdminListenDefault = "127.0.0.1:8081"

const Dataplane_BodiesHeldDefault = 268435456

const Dataplane_BodyMaxDefault = 1073741824

type Dataplane_Config struct {
	ID                    Api_ProxyID
	Listen                string
	Advertise             string
	AdminListen           string
	DataDir               string
	Control               []string
	KeyRules              []string
	Security              Transport_Security
	Token                 func() string
	SecurityClients       Transport_Security
	Deadline              time.Duration
	BodyMax               int64
	BodiesHeld            int64
	HeadMax               int
	HeadTimeout           time.Duration
	IdleTimeout           time.Duration
	StreamTimeout         time.Duration
	RateMin               int
	ConnectionsPerAddress int
	Connections           int
	UpstreamIdle          time.Duration
	UpstreamIdleMax       int
	OnMove                Dataplane_OnMove
	TunnelIdle            time.Duration
	Mux                   string
	MuxConnections        int
	FirstWait             time.Duration
	DrainDelay            time.Duration
	Trail                 Dataplane_TrailConfig
	AccessLog             accesslog_Config
	Tracing               tracing_Config
	Predecessor           *Dataplane_Predecessor
	Origin                Dataplane_Origin
	Logger                *slog.Logger
}

func (Dataplane_Config) Validate() error

type Dataplane_Configuration struct {
	Origin
	PID     int
	Loaded  time.Time
	Refused string
}

const Dataplane_ConnectionsDefault = 65536

const Dataplane_ControlDefault = "127.0.0.1:7400"

const Dataplane_DeadlineDefault time.Duration = 10000000000

const Dataplane_FirstWaitDefault time.Duration = 2000000000

const Dataplane_HeadMaxDefault = 16384

const Dataplane_HeadTimeoutDefault time.Duration = 10000000000

const Dataplane_IdleTimeoutDefault time.Duration = 75000000000

const Dataplane_ListenDefault = "127.0.0.1:8080"

const Dataplane_MuxAuto = "auto"

const Dataplane_MuxDefault = "auto"

const Dataplane_MuxOff = "off"

func Dataplane_NewConfig() Dataplane_Config

type Dataplane_OnMove string

const Dataplane_OnMoveClose Dataplane_OnMove = "close"

const Dataplane_OnMoveHold Dataplane_OnMove = "hold"

func Dataplane_Open(config Dataplane_Config) (*Dataplane_Proxy, error)

type Dataplane_Origin struct {
	File     string
	Settings []Dataplane_Setting
	Waiting  []string
}

type Dataplane_Predecessor struct {
	ID      Api_ProxyID
	Clients *os.File
	Admin   *os.File
}

type Dataplane_Proxy struct {
	_ func()
}

func (*Dataplane_Proxy) Addr() string
func (*Dataplane_Proxy) AdminAddr() string
func (*Dataplane_Proxy) Admit(conn *inbound_Conn) bool
func (*Dataplane_Proxy) Close(ctx context.Context) error
func (*Dataplane_Proxy) Done() <-chan struct{}
func (*Dataplane_Proxy) Err() error
func (*Dataplane_Proxy) ID() Api_ProxyID
func (*Dataplane_Proxy) Keep()
func (*Dataplane_Proxy) Refuse(conn *inbound_Conn)
func (*Dataplane_Proxy) Reload(config Dataplane_Config) error
func (*Dataplane_Proxy) ReloadRefused(why error)
func (*Dataplane_Proxy) ReopenLogs() error
func (*Dataplane_Proxy) Serve(conn *inbound_Conn)
func (*Dataplane_Proxy) Sockets() (clients *os.File, admin *os.File, err error)
func (*Dataplane_Proxy) Yield()

const Dataplane_RateMinDefault = 240

type Dataplane_Setting struct {
	Name   string
	Value  string
	Source string
}

const Dataplane_StreamTimeoutDefault time.Duration = 60000000000

type Dataplane_TrailConfig struct {
	TrustedProxies Origin_Networks
	XForwarded     bool
	Forwarded      bool
	RequestID      bool
	Via            string
	ProxyProtocol  bool
}

const Dataplane_TunnelIdleDefault time.Duration = 600000000000

const Dataplane_UpstreamIdleDefault time.Duration = 4000000000

const Dataplane_UpstreamIdleMaxDefault = 1024

const Dataplane_ViaDefault = "stead"

type Httpapi_Vitals struct {
	CommitIndex  uint64
	LastIndex    uint64
	SinceContact time.Duration
	LogBytes     int64
	DiskFree     uint64
	DiskSize     uint64
}

type Kv_Config struct {
	Node   Nodesvc_Config
	Listen string
	Store  Kv_StoreKind
	Logger *slog.Logger
}

func (Kv_Config) Validate() error

const Kv_ContentTypeLengthMax = 255

type Kv_Entry struct {
	Version     Kv_Version
	ContentType string
	Value       []byte
}

var Kv_ErrAbsent error

var Kv_ErrLayout error

var Kv_ErrNotReplicated error

type Kv_Holding struct {
	Node    Api_NodeID
	Version Api_Version
	Slots   []Nodesvc_SlotInfo
}

const Kv_IdempotencyKeyLengthMax = 255

const Kv_KeyLengthMax = 1024

const Kv_ListenDefault = "127.0.0.1:7500"

const Kv_NameLengthMax = 1024

func Kv_NewConfig() Kv_Config

func Kv_Open(config Kv_Config) (*Kv_Server, error)

type Kv_Place struct {
	Slot Api_Slot
	Hash uint64
	Key  []byte
	Name []byte
}

type Kv_Server struct {
	_ func()
}

func (*Kv_Server) Addr() string
func (*Kv_Server) Close(ctx context.Context) error
func (*Kv_Server) Done() <-chan struct{}
func (*Kv_Server) Err() error

const Kv_StoreDisk Kv_StoreKind = "disk"

type Kv_StoreKind string

const Kv_StoreMemory Kv_StoreKind = "memory"

const Kv_ValueSizeMax = 16777216

type Kv_Version struct {
	Writer uint64
	Number uint64
}

func (Kv_Version) ETag() string

func Nodesvc_CheckListen(listen string, advertise string) error

type Nodesvc_Checker interface {
	Check(slot Api_Slot, r io.Reader) error
}

type Nodesvc_Config struct {
	ID            Api_NodeID
	Advertise     string
	PublicAddress string
	DataDir       string
	Control       []string
	Zone          string
	Weight        int
	OnDown        Api_OnDown
	TTL           time.Duration
	ServiceName   string
	Service       Nodesvc_Service
	State         Api_State
	Replace       bool
	Meta          map[string]string
	ParkWait      time.Duration
	ParkedMax     int
	DrainWait     time.Duration
	AckTimeout    time.Duration
	DrainTimeout  time.Duration
	CopyOut       uint64
	CopyIn        uint64
	CopySlots     int
	LogBytes      uint64
	DiskReserve   uint64
	Healthy       func(context.Context) error
	Security      Transport_Security
	Token         func() string
	Logger        *slog.Logger
	ControlPlane  Nodesvc_ControlPlane
	_             func()
}

func (Nodesvc_Config) Validate() error
func (Nodesvc_Config) ValidateAt(listen string) error

type Nodesvc_ControlPlane interface {
	Beat(context.Context, Api_NodeID, Api_Beat) (Api_Beaten, error)
	Drain(context.Context, Api_NodeID) (Api_Changed, error)
	Node(context.Context, Api_NodeID) (Api_Node, error)
	ProposeSlots(context.Context, Api_SlotProposals) (Api_SlotVerdicts, error)
	Register(context.Context, Api_Registration) (Api_Registered, error)
	Remove(ctx context.Context, id Api_NodeID, force bool) (Api_Changed, error)
	Report(ctx context.Context, id Api_NodeID, session Api_SessionID, view *Ring_View) error
	ReportSlots(context.Context, Api_NodeID, Api_SlotReport) error
	Watch(ctx context.Context, have *Ring_View, onView func(*Ring_View)) error
	WatchSlots(ctx context.Context, onFeed func(Api_SlotFeed)) error
}

const Nodesvc_DrainWaitDefault time.Duration = 20000000000

type Nodesvc_Durable interface {
	Applied(slot Api_Slot) (Ownership_Seq, error)
	Apply(slot Api_Slot, record []byte) (any, error)
	ApplyAt(slot Api_Slot, seq Ownership_Seq, record []byte) (any, error)
	Drop(slot Api_Slot) error
	Restore(slot Api_Slot, r io.Reader) error
	RestoreAt(slot Api_Slot, seq Ownership_Seq, r io.Reader) error
	Snapshot(slot Api_Slot, w io.Writer) error
	Sync() error
}

var Nodesvc_ErrBroken error

var Nodesvc_ErrForeignFolder error

const Nodesvc_InternalPrefix = "/.stead/"

func Nodesvc_KeyOf(ctx context.Context) []byte

func Nodesvc_NewConfig() Nodesvc_Config

func Nodesvc_NewServer(handler http.Handler, logger *slog.Logger) *Nodesvc_Server

type Nodesvc_Node struct {
	_ func()
}

func (*Nodesvc_Node) Close(ctx context.Context) error
func (*Nodesvc_Node) Done() <-chan struct{}
func (*Nodesvc_Node) Epoch(slot Api_Slot) (epoch Api_Epoch, serves bool)
func (*Nodesvc_Node) Err() error
func (*Nodesvc_Node) Guard(next http.Handler) http.Handler
func (*Nodesvc_Node) Hold(ctx context.Context, key []byte, during func(context.Context)) error
func (*Nodesvc_Node) ID() Api_NodeID
func (*Nodesvc_Node) Internal() http.Handler
func (*Nodesvc_Node) Leave(ctx context.Context) error
func (*Nodesvc_Node) Owns(slot Api_Slot) bool
func (*Nodesvc_Node) Read(ctx context.Context, key []byte, read func() error) error
func (*Nodesvc_Node) Ready() *Api_Problem
func (*Nodesvc_Node) Slots() []Nodesvc_SlotInfo
func (*Nodesvc_Node) Stats() Nodesvc_Stats
func (*Nodesvc_Node) Update(ctx context.Context, key []byte, propose func() ([]byte, error)) (any, error)
func (*Nodesvc_Node) View() *Ring_View

func Nodesvc_Open(config Nodesvc_Config) (*Nodesvc_Node, error)

const Nodesvc_ParkWaitDefault time.Duration = 5000000000

const Nodesvc_ParkedBytesMax = 67108864

const Nodesvc_ParkedMaxDefault = 1024

type Nodesvc_Rehearser interface {
	Rehearse(slot Api_Slot) error
}

type Nodesvc_Route struct {
	Key   []byte
	Hash  uint64
	Slot  Api_Slot
	Epoch Api_Epoch
}

func Nodesvc_RouteOf(ctx context.Context) (route Nodesvc_Route, ok bool)

type Nodesvc_Server struct {
	*http.Server
	_ func()
}

func (*Nodesvc_Server) Close() error
func (*Nodesvc_Server) Shutdown(ctx context.Context) error

type Nodesvc_Service interface {
	Apply(slot Api_Slot, record []byte) (any, error)
	Drop(slot Api_Slot) error
	Restore(slot Api_Slot, r io.Reader) error
	Snapshot(slot Api_Slot, w io.Writer) error
}

type Nodesvc_SlotDigest struct {
	Slot   Api_Slot
	Seq    Ownership_Seq
	Digest string
}

type Nodesvc_SlotInfo struct {
	Slot  Api_Slot
	Epoch Api_Epoch
}

func Nodesvc_SlotOf(ctx context.Context) (slot Api_Slot, ok bool)

type Nodesvc_Stats struct {
	Served        uint64
	Redirected    uint64
	Refused       uint64
	Unparked      uint64
	Parked        int64
	ParkedBytes   int64
	Slots         int
	RingVersion   uint64
	Registrations uint64
	Beats         uint64
	BeatFailures  uint64
	Replication   *replication_Stats
	PeerBytesIn   uint64
	PeerBytesOut  uint64
	Canary        time.Duration
}

type Nodesvc_View interface {
	Close() error
	WriteTo(w io.Writer) (n int64, err error)
}

type Nodesvc_Viewer interface {
	View(slot Api_Slot) (Nodesvc_View, error)
}

func Nodesvc_WriteError(w http.ResponseWriter, r *http.Request, err error)

type Origin = Dataplane_Origin

type Origin_Networks []netip.Prefix

func (Origin_Networks) Contain(addr netip.Addr) bool

func Origin_ParseNetworks(texts []string) (Origin_Networks, error)

const Ownership_Abort Ownership_Kind = 13

const Ownership_Accepted Ownership_Refusal = ""

type Ownership_Accepts uint8

type Ownership_Act uint8

const Ownership_Adopt Ownership_Accepts = 2

const Ownership_Backup Ownership_Role = 1

func Ownership_Committed[M comparable](commit Ownership_Seq, durable Ownership_Seq, need []M, acked func(M) (Ownership_Seq, bool)) Ownership_Seq {
	panic("")
}

func Ownership_CommonPrefix(mine []Ownership_EpochStart, mineLast Ownership_Seq, theirs []Ownership_EpochStart, theirsLast Ownership_Seq) Ownership_Seq

type Ownership_Config[M comparable] struct {
	Epoch   Api_Epoch
	Primary M
	ISR     []M
}

func (Ownership_Config[M]) Assigned() bool  { panic("") }
func (Ownership_Config[M]) InSync(m M) bool { panic("") }
func (Ownership_Config[M]) Others() []M     { panic("") }

func Ownership_Confirms(adopted Api_Epoch, asked Api_Epoch) bool

func Ownership_Continues[M comparable](was Ownership_Config[M], next Ownership_Config[M]) bool {
	panic("")
}

const Ownership_CopyTo Ownership_Act = 1

func Ownership_Decide[M comparable](now Ownership_Config[M], p Ownership_Proposal[M], facts Ownership_Facts[M]) (Ownership_Config[M], Ownership_Refusal) {
	panic("")
}

type Ownership_EpochStart struct {
	Epoch Api_Epoch
	Start Ownership_Seq
}

const Ownership_Expand Ownership_Kind = 10

type Ownership_Facts[M comparable] struct {
	Replicas   int
	Registered func(M) bool
	Up         func(M) bool
	Wanted     func(M) bool
	Missing    func(isr []M) int
}

const Ownership_Force Ownership_Kind = 16

const Ownership_HandOver Ownership_Act = 4

const Ownership_JoinIt Ownership_Act = 2

func Ownership_Judge(adopted Api_Epoch, offered Api_Epoch) Ownership_Accepts

const Ownership_Kept Ownership_Outcome = 0

type Ownership_Kind uint8

func (Ownership_Kind) String() string

const Ownership_Lost Ownership_Outcome = 3

const Ownership_Malformed Ownership_Refusal = "malformed"

func Ownership_MayDelete[M comparable](config Ownership_Config[M], self M, wanted bool, acked Api_Epoch) bool {
	panic("")
}

func Ownership_MayExpand[M comparable](m M, pending []M, commit Ownership_Seq, acked func(M) (Ownership_Seq, bool)) bool {
	panic("")
}

func Ownership_MayOpen[M comparable](config Ownership_Config[M], last Ownership_Seq, durable Ownership_Seq, applied Ownership_Seq, acked func(M) (Ownership_Seq, bool)) bool {
	panic("")
}

func Ownership_MaySeal[M comparable](config Ownership_Config[M], to M, pending []M, last Ownership_Seq, commit Ownership_Seq, acked func(M) (Ownership_Seq, bool)) bool {
	panic("")
}

func Ownership_MayTransfer(adopted Api_Epoch, sealed Api_Epoch, durable Ownership_Seq, sealedAt Ownership_Seq) bool

const Ownership_Moved Ownership_Outcome = 1

func Ownership_Need[M comparable](config Ownership_Config[M], pending []M) []M { panic("") }

func Ownership_Next[M comparable](v Ownership_View[M]) Ownership_Step[M] { panic("") }

const Ownership_NotDown Ownership_Refusal = "not_down"

const Ownership_NotInSync Ownership_Refusal = "not_in_sync"

const Ownership_NotPrimary Ownership_Refusal = "not_primary"

const Ownership_NotRegistered Ownership_Refusal = "not_registered"

const Ownership_NotUp Ownership_Refusal = "not_up"

const Ownership_Obey Ownership_Accepts = 1

type Ownership_Outcome uint8

const Ownership_Outside Ownership_Role = 0

func Ownership_ParseKind(name string) (kind Ownership_Kind, ok bool)

const Ownership_Primary Ownership_Role = 2

const Ownership_Promote Ownership_Kind = 14

type Ownership_Proposal[M comparable] struct {
	Kind    Ownership_Kind
	By      M
	Base    Api_Epoch
	Primary M
	ISR     []M
	Silent  bool
}

const Ownership_Propose Ownership_Act = 3

type Ownership_Refusal string

const Ownership_Refuse Ownership_Accepts = 0

const Ownership_Reopened Ownership_Outcome = 2

const Ownership_Rest Ownership_Act = 0

func Ownership_Restart[M comparable](now Ownership_Config[M], was M, is M, up func(M) bool, prefer func([]M) M) (Ownership_Config[M], Ownership_Outcome) {
	panic("")
}

type Ownership_Role uint8

func Ownership_RoleIn[M comparable](config Ownership_Config[M], self M, read uint64, since uint64) Ownership_Role {
	panic("")
}

type Ownership_Seq uint64

const Ownership_Shrink Ownership_Kind = 11

const Ownership_StaleEpoch Ownership_Refusal = "stale_epoch"

type Ownership_Standing struct {
	Up       bool
	Silent   bool
	CaughtUp bool
	Blocked  bool
	Leaving  bool
	Acked    Ownership_Seq
	Known    bool
}

type Ownership_Step[M comparable] struct {
	Act    Ownership_Act
	Member M
	Kind   Ownership_Kind
	ISR    []M
	Silent bool
}

const Ownership_StillNeeded Ownership_Refusal = "still_needed"

const Ownership_Stranded Ownership_Outcome = 4

func Ownership_Succeed[M comparable](now Ownership_Config[M], up func(M) bool, prefer func([]M) M) (Ownership_Config[M], Ownership_Outcome) {
	panic("")
}

const Ownership_Transfer Ownership_Kind = 12

func Ownership_Truncated(history []Ownership_EpochStart, last Ownership_Seq, epoch Api_Epoch) []Ownership_EpochStart

type Ownership_View[M comparable] struct {
	Config  Ownership_Config[M]
	Want    []M
	Missing int
	Pending []M
	Commit  Ownership_Seq
	Of      func(M) Ownership_Standing
}

const Ownership_Yield Ownership_Kind = 15

type Registration = Api_Registration

func Ring_Assign(current []Ring_NodeIndex, replicas int, candidates []Ring_Candidate) Ring_Assignment

type Ring_Assignment struct {
	Want    []Ring_NodeIndex
	Moved   int
	Minimum int
}

func Ring_Between(from *Ring_Table, to *Ring_Table) *Ring_Delta

type Ring_Bits uint8

func (Ring_Bits) Of(hash uint64) Api_Slot
func (Ring_Bits) Slots() int

type Ring_Candidate struct {
	Index  Ring_NodeIndex
	ID     Api_NodeID
	Weight int
	Zone   string
	Pinned bool
}

func Ring_DecodeTable(raw []byte) (*Ring_Table, error)

func Ring_DecodeView(raw []byte) (*Ring_View, error)

type Ring_Delta struct {
	Cluster  Api_ClusterID
	From     Api_Version
	To       Api_Version
	Previous uint64
	Nodes    []Ring_NodeEntry
	Slots    []Api_Slot
	Epochs   []Api_Epoch
	Owners   []Ring_NodeIndex
	Digest   Ring_Digest
}

func (*Ring_Delta) Apply(table *Ring_Table) (*Ring_Table, error)
func (*Ring_Delta) Size() int
func (*Ring_Delta) Wire(settings *Api_Settings) *Api_RingDelta

func Ring_DeltaFromWire(wire *Api_RingDelta, replicas int) (*Ring_Delta, error)

func Ring_Diff(from *Ring_Table, to *Ring_Table) Api_RingDiff

type Ring_Digest [32]byte

func (Ring_Digest) String() string

type Ring_Epoch = Api_Epoch

var Ring_ErrDigest error

var Ring_ErrFrom error

var Ring_ErrInvalid error

type Ring_HashID uint8

const Ring_HashSipHash24 Ring_HashID = 1

type Ring_Hasher struct {
	_ func()
}

func (Ring_Hasher) Hash(key []byte) uint64

func Ring_NewHasher(settings Api_Settings) (Ring_Hasher, error)

func Ring_NewTable(cluster Api_ClusterID, k Ring_Bits, replicas int) *Ring_Table

func Ring_NewView(settings Api_Settings, table *Ring_Table) (*Ring_View, error)

const Ring_NoNode Ring_NodeIndex = 65535

type Ring_Node struct {
	ID      Api_NodeID
	Address string
	Status  Ring_Status
}

type Ring_NodeEntry struct {
	Index Ring_NodeIndex
	Node  Ring_Node
}

type Ring_NodeIndex uint16

type Ring_Slot = Api_Slot

type Ring_Status uint8

func (Ring_Status) String() string

const Ring_StatusDown Ring_Status = 3

const Ring_StatusDraining Ring_Status = 4

const Ring_StatusSuspect Ring_Status = 2

const Ring_StatusUp Ring_Status = 1

type Ring_Table struct {
	Cluster  Api_ClusterID
	Version  Api_Version
	Previous uint64
	Bits     Ring_Bits
	Replicas int
	Hash     Ring_HashID
	Nodes    []Ring_Node
	Epochs   []Api_Epoch
	Owners   []Ring_NodeIndex
}

func (*Ring_Table) AppendBinary(out []byte) []byte
func (*Ring_Table) Blank() bool
func (*Ring_Table) Clone() *Ring_Table
func (*Ring_Table) Digest() Ring_Digest
func (*Ring_Table) IndexOf(id Api_NodeID) Ring_NodeIndex
func (*Ring_Table) Node(index Ring_NodeIndex) (node Ring_Node, ok bool)
func (*Ring_Table) Primary(slot Api_Slot) Ring_NodeIndex
func (*Ring_Table) ReplicasOf(slot Api_Slot) []Ring_NodeIndex
func (*Ring_Table) Validate() error

type Ring_View struct {
	Settings Api_Settings
	Table    *Ring_Table
	_        func()
}

func (*Ring_View) Apply(wire *Api_RingDelta) (*Ring_View, error)
func (*Ring_View) Encode() []byte
func (*Ring_View) Hash(key []byte) uint64
func (*Ring_View) JSON() Api_RingJSON
func (*Ring_View) Locate(key []byte) (slot Api_Slot, epoch Api_Epoch, primary Ring_Node, ok bool)
func (*Ring_View) Location(key []byte) Api_Location
func (*Ring_View) Slot(key []byte) Api_Slot

func Ring_ViewFromJSON(wire Api_RingJSON) (*Ring_View, error)

type Solo_Control struct {
	_ func()
}

func (*Solo_Control) Beat(context.Context, Api_NodeID, Api_Beat) (Api_Beaten, error)
func (*Solo_Control) Drain(context.Context, Api_NodeID) (Api_Changed, error)
func (*Solo_Control) Node(context.Context, Api_NodeID) (Api_Node, error)
func (*Solo_Control) ProposeSlots(context.Context, Api_SlotProposals) (Api_SlotVerdicts, error)
func (*Solo_Control) Register(context.Context, Api_Registration) (Api_Registered, error)
func (*Solo_Control) Remove(context.Context, Api_NodeID, bool) (Api_Changed, error)
func (*Solo_Control) Report(context.Context, Api_NodeID, Api_SessionID, *Ring_View) error
func (*Solo_Control) ReportSlots(context.Context, Api_NodeID, Api_SlotReport) error
func (*Solo_Control) Watch(ctx context.Context, _ *Ring_View, onView func(*Ring_View)) error
func (*Solo_Control) WatchSlots(ctx context.Context, _ func(Api_SlotFeed)) error

func Solo_New(keys string) (*Solo_Control, error)

const Solo_Node Api_NodeID = "n0"

func Transport_Advertised(listen string, advertise string) (string, error)

type Transport_Beneath func(net.Conn) net.Conn

func Transport_CallerOf(state *tls.ConnectionState) (caller Transport_Identity, known bool)

type Transport_Callers struct {
	Role     Transport_Role
	Optional bool
}

type Transport_Certificate struct {
	_ func()
}

func (*Transport_Certificate) Become(other *Transport_Certificate)
func (*Transport_Certificate) Expires() time.Time

const Transport_DialTimeout time.Duration = 3000000000

var Transport_ErrDistrust error

var Transport_ErrExposed error

var Transport_ErrImpostor error

var Transport_ErrNoCertificate error

var Transport_ErrNoIdentity error

var Transport_ErrNoMachine error

type Transport_Files struct {
	Cert string
	Key  string
	CA   string
}

type Transport_Identity struct {
	Role Transport_Role
	Name string
}

func (Transport_Identity) String() string

func Transport_IdentityOf(certificate *x509.Certificate) (Transport_Identity, error)

func Transport_LoadCertificate(cert string, key string, logger *slog.Logger) (*Transport_Certificate, error)

func Transport_LoadTLS(files Transport_Files, logger *slog.Logger) (*Transport_TLS, error)

func Transport_ParseRole(text string) (Transport_Role, error)

const Transport_ProtocolH2 = "h2"

const Transport_ProtocolHTTP1 = "http/1.1"

func Transport_Refused(err error) bool

type Transport_Role string

func (Transport_Role) Organization() string

const Transport_RoleMember Transport_Role = "member"

const Transport_RoleNode Transport_Role = "node"

const Transport_RoleOperator Transport_Role = "operator"

const Transport_RoleProxy Transport_Role = "proxy"

const Transport_RoleReader Transport_Role = "reader"

var Transport_Roles []Transport_Role

type Transport_Security struct {
	Insecure    bool
	TLS         *Transport_TLS
	Certificate *Transport_Certificate
}

func (Transport_Security) AdoptFor(socket *os.File, callers Transport_Callers, beneath ...Transport_Beneath) (net.Listener, error)
func (Transport_Security) Check(address string) error
func (Transport_Security) CheckOwn(needed Transport_Identity) error
func (Transport_Security) Dial(ctx context.Context, address string, expected Transport_Identity, protocols ...string) (net.Conn, error)
func (Transport_Security) Encrypted() bool
func (Transport_Security) Listen(address string, beneath ...Transport_Beneath) (net.Listener, error)
func (Transport_Security) ListenFor(address string, callers Transport_Callers, beneath ...Transport_Beneath) (net.Listener, error)
func (Transport_Security) ListenPacket(address string) (*net.UDPConn, error)
func (Transport_Security) Scheme() string
func (Transport_Security) Transport(expected Transport_Identity) *http.Transport
func (Transport_Security) TransportH2(expected Transport_Identity) *http.Transport

func Transport_Socket(of net.Listener) (*os.File, error)

func Transport_TCP(of net.Listener) (*net.TCPListener, bool)

type Transport_TLS struct {
	_ func()
}

func (*Transport_TLS) Expires() time.Time
func (*Transport_TLS) Identity() Transport_Identity

type access_Tokens struct {
	_ func()
}

func (*access_Tokens) Holder(shown string) (holder Transport_Identity, known bool)

type accesslog_Config struct {
	Format accesslog_Format
	File   string
	Output io.Writer
	Sample float64
	Keys   bool
}

func (accesslog_Config) Validate() error

type accesslog_Format string

type dns_Mode string

type dns_Nameserver struct{}

type dns_Settings struct {
	Listen   string
	Zone     string
	Mode     dns_Mode
	TTL      time.Duration
	Security Transport_Security
}

func (dns_Settings) Validate() error

type fsm_Command struct{}

type fsm_Origin struct{}

type fsm_Result struct{}

type fsm_State struct{}

type inbound_Conn struct{}

type liveness_Pace struct{}

type replication_Stats struct {
	Updates         uint64
	Reads           uint64
	Unknown         uint64
	EpochsRefused   uint64
	BytesOut        uint64
	BytesIn         uint64
	CopiesOut       uint64
	CopiesIn        uint64
	HandOvers       uint64
	HandOversBacked uint64
	Parked          int64
	LagRecords      uint64
	LagBytes        uint64
	Primaries       int
	Backups         int
	Joining         int
	Freezes         [11]uint64
	FreezeSum       time.Duration
	DiskFull        bool
	Proposals       uint64
	Refused         uint64
}

type tracing_Config struct {
	Collector string
	Sample    float64
}

func (tracing_Config) Validate() error
