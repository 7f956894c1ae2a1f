// Package released is the exported API as of commit 6d4476a, for TestReleasedAPI to compare with.
// Made by: make record-api COMMIT=6d4476a
//
// Nodesvc_Open is what programs call nodesvc.Open. Names that begin with a lower-case letter are those of types that
// programs meet without naming them.
//
//api:package github.com/stead-io/stead/api
//api:package github.com/stead-io/stead/api/client
//api:package github.com/stead-io/stead/api/ownership
//api:package github.com/stead-io/stead/api/resolver Connect Resolver
//api:package github.com/stead-io/stead/api/ring
//api:package github.com/stead-io/stead/api/slotfeed
//api:package github.com/stead-io/stead/api/socket BufferPool Pipe RoundTripResult Socket
//api:package github.com/stead-io/stead/api/transport
//api:package github.com/stead-io/stead/api/wire Field FieldKind Head Request
//api:package github.com/stead-io/stead/controlplane
//api:package github.com/stead-io/stead/controlplane/access Tokens
//api:package github.com/stead-io/stead/controlplane/dns Mode Nameserver Settings
//api:package github.com/stead-io/stead/controlplane/fsm Archive Change Command Delivery Edits EndedLife GenerationStart Job LogReport Member Node Origin Patch Pin Refusal Replica Report RequestedMember Result RingAt Size Slot SlotKind State
//api:package github.com/stead-io/stead/controlplane/httpapi MemberStats
//api:package github.com/stead-io/stead/controlplane/liveness Pace
//api:package github.com/stead-io/stead/dataplane
//api:package github.com/stead-io/stead/dataplane/accesslog Config Format
//api:package github.com/stead-io/stead/dataplane/forwarded Networks
//api:package github.com/stead-io/stead/dataplane/inbound Conn
//api:package github.com/stead-io/stead/dataplane/tracing Config
//api:package github.com/stead-io/stead/nodesvc
//api:package github.com/stead-io/stead/nodesvc/alarms Stats
//api:package github.com/stead-io/stead/nodesvc/archiving Rollbacks Upgrade
//api:package github.com/stead-io/stead/nodesvc/collector
//api:package github.com/stead-io/stead/nodesvc/kv
//api:package github.com/stead-io/stead/nodesvc/replication Checker DryRunner Durable Preparer Service Sizer Stats Verifier View Viewer
//api:package github.com/stead-io/stead/nodesvc/slotstore
//api:package github.com/stead-io/stead/nodesvc/sticky Error
//api:package github.com/stead-io/stead/tests/solo
package released

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"time"
)

type Access_Tokens struct {
	_ func()
}

func (*Access_Tokens) Holder(text string) (holder Transport_Identity, known bool)
func (*Access_Tokens) Lookup(text string) (holder Transport_Identity, known bool)

type Accesslog_Config struct {
	Format Accesslog_Format
	File   string
	Output io.Writer
	Sample float64
	Keys   bool
}

func (Accesslog_Config) Validate() error

type Accesslog_Format string

type AlarmCounts = Api_AlarmCounts

type Alarms_Stats struct {
	AlarmCounts
	Sent        uint64
	Failed      uint64
	Lateness    [11]uint64
	LatenessSum time.Duration
}

const Api_ActivateRelease Api_ReleaseAction = "activate"

type Api_AddressCandidate struct {
	ID    Api_ProxyID
	Admin string
}

type Api_AddressClaim struct {
	Address string
	State   Api_AddressState
	Next    Api_ProxyID
}

type Api_AddressClaims struct {
	Process string
	Number  uint64
	Admin   string
	Voters  string
	Claims  []Api_AddressClaim
	Wait    Api_Duration
	Known   []Api_AddressPromise
}

const Api_AddressHeld Api_AddressState = "held"

const Api_AddressLease time.Duration = 1400000000

const Api_AddressMax = 255

type Api_AddressPromise struct {
	Address  string
	Promised bool
	Holder   Api_ProxyID
	Next     Api_ProxyID
	Others   []Api_AddressCandidate
}

type Api_AddressPromises struct {
	Member    Api_MemberID
	Voters    []Api_AddressVoter
	Addresses []Api_AddressPromise
}

const Api_AddressReleased Api_AddressState = "released"

type Api_AddressState string

type Api_AddressVoter struct {
	ID  Api_MemberID
	API string
}

const Api_AddressWanted Api_AddressState = "wanted"

type Api_Alarm struct {
	Name     string
	At       time.Time
	In       float64
	Every    float64
	Cron     string
	TimeZone string
	Method   string
	Path     string
	Headers  map[string]string
	Body     string
	Data     []byte
	Attempts int
	Status   Api_AlarmStatus
	Failures int
	Error    string
	Key      string
	Node     Api_NodeID
}

func (*Api_Alarm) Content() []byte
func (Api_Alarm) Example() Api_Alarm
func (*Api_Alarm) Normalize(now time.Time) *Api_Problem
func (*Api_Alarm) Repeats() bool
func (*Api_Alarm) SetHeader(name string, value string)

const Api_AlarmAttempts = 20

const Api_AlarmAttemptsMax = 1000

const Api_AlarmBodyMax = 65536

type Api_AlarmCounts struct {
	Waiting int64
	Late    int64
	Failing int64
	Dead    int64
	Paused  int64
}

func (*Api_AlarmCounts) Add(other Api_AlarmCounts)
func (Api_AlarmCounts) Of(status Api_AlarmStatus) int64

const Api_AlarmCronMax = 256

const Api_AlarmDead Api_AlarmStatus = "dead"

const Api_AlarmDelayMax time.Duration = 315360000000000000

const Api_AlarmExamplesMax = 5

const Api_AlarmFailing Api_AlarmStatus = "failing"

const Api_AlarmHeadMax = 16384

const Api_AlarmLate Api_AlarmStatus = "late"

const Api_AlarmLateAfter time.Duration = 10000000000

const Api_AlarmNameMax = 200

const Api_AlarmPaused Api_AlarmStatus = "paused"

type Api_AlarmReport struct {
	AlarmCounts
	Examples []Api_Alarm
}

type Api_AlarmStatus string

type Api_AlarmSummary struct {
	AlarmCounts
	Nodes    []Api_NodeAlarms
	Examples []Api_Alarm
}

func (Api_AlarmSummary) WithoutDetails() Api_AlarmSummary

const Api_AlarmSummaryMax = 20

const Api_AlarmWaiting Api_AlarmStatus = "waiting"

type Api_Alarms struct {
	Alarms []Api_Alarm
	Next   string
	Counts *Api_AlarmCounts
}

var Api_AlarmsAttention []Api_AlarmStatus

const Api_AlarmsLevel = 9

const Api_AlarmsPath = "/.stead/alarms"

const Api_AlarmsPerKeyMax = 10000

const Api_AnnexLevel = 13

func Api_AppendDecodedKey(dst []byte, text string) ([]byte, error)

func Api_AppendKey(dst []byte, key []byte) []byte

type Api_ArchiveCatalog struct {
	Number uint64
	Name   string
}

type Api_ArchiveCheck struct {
	Findings []Api_Finding
}

type Api_ArchiveCommit struct {
	Archive string
	Term    uint64
	Catalog Api_ArchiveCatalog
	Summary Api_ArchiveSummary
	Erased  []Api_ArchiveErased
}

const Api_ArchiveDegraded Api_ArchiveState = "degraded"

type Api_ArchiveDrill struct {
	Time      time.Time
	Keys      int
	Different int
	Problem   string
}

type Api_ArchiveDrop struct {
	ID     string
	Forget bool
}

type Api_ArchiveDropped struct {
	ID      string
	Change  Api_ChangeID
	Objects int
	Bytes   int64
	Foreign int
	Remains string
}

type Api_ArchiveEnable struct {
	ArchiveLocation
	Keep    Api_Duration
	Every   Api_Duration
	Parent  string
	Shorten bool
	KeyID   string
}

type Api_ArchiveEnabled struct {
	ArchiveSettings
	Change  Api_ChangeID
	New     bool
	Notes   []string
	Remains string
}

type Api_ArchiveErased struct {
	ID       Api_ChangeID
	Position Api_LogPosition
	Remains  string
	Found    bool
}

type Api_ArchiveErasure struct {
	ID       Api_ChangeID
	Key      string
	Slot     Api_Slot
	Position Api_LogPosition
}

const Api_ArchiveEveryDefault time.Duration = 1000000000

const Api_ArchiveEveryMax time.Duration = 60000000000

const Api_ArchiveEveryMin time.Duration = 10000000

type Api_ArchiveGap struct {
	Slot   Api_Slot
	From   time.Time
	To     time.Time
	Reason string
}

type Api_ArchiveHistory struct {
	Key      string
	Changes  []Api_ArchivedChange
	Next     string
	Earliest time.Time
	Gaps     []Api_ArchiveGap
	Behind   string
	Notes    []string
}

const Api_ArchiveHistoryDefault = 50

const Api_ArchiveHistoryMax = 1000

type Api_ArchiveHistoryQuery struct {
	Since time.Time
	Until time.Time
	After string
	Limit int
}

func (Api_ArchiveHistoryQuery) Values() url.Values

const Api_ArchiveKeepDefault time.Duration = 2592000000000000

const Api_ArchiveKeepMax time.Duration = 315619200000000000

const Api_ArchiveKeepMin time.Duration = 60000000000

const Api_ArchiveKeepRounds = 10

const Api_ArchiveKeepsVersions = "the bucket keeps versions of deleted objects, which may have the key until you remove them"

const Api_ArchiveLevel = 11

const Api_ArchiveListMax = 16

type Api_ArchiveLocation struct {
	URL      string
	Endpoint string
	Region   string
}

type Api_ArchiveMonth struct {
	Measured     Api_Duration
	Writes       uint64
	Reads        uint64
	Deletes      uint64
	BytesWritten uint64
	BytesRead    uint64
}

type Api_ArchiveNode struct {
	Node      Api_NodeID
	State     Api_ArchiveNodeState
	KeyID     string
	Lag       *Api_Duration
	HeldBytes int64
	HoldMax   int64
	Problem   string
	Drill     *Api_ArchiveDrill
}

const Api_ArchiveNodeFailing Api_ArchiveNodeState = "failing"

const Api_ArchiveNodeNoKey Api_ArchiveNodeState = "no_key"

const Api_ArchiveNodeOK Api_ArchiveNodeState = "ok"

type Api_ArchiveNodeState string

const Api_ArchiveNodeUnknown Api_ArchiveNodeState = "unknown"

const Api_ArchiveNodeWrongKey Api_ArchiveNodeState = "wrong_key"

const Api_ArchiveOff Api_ArchiveState = "off"

const Api_ArchiveOn Api_ArchiveState = "on"

type Api_ArchiveOrder struct {
	ArchiveSettings
	Catalog  Api_ArchiveCatalog
	Archiver *Api_ArchiverOrder
	Uploaded Api_ArchiveUploaded
}

type Api_ArchiveRebuild struct {
	Archive string
	At      time.Time
	AtText  string
}

func (Api_ArchiveRebuild) Validate() *Api_Problem

type Api_ArchiveReport struct {
	KeyID           string
	Archive         string
	Uploads         uint64
	Lag             Api_Duration
	CaughtUp        *Api_Duration
	NewestKeyID     string
	Lifecycle       string
	HeldBytes       int64
	HoldMax         int64
	Problem         string
	ArchiverProblem string
	Requests        Api_ArchiveRequests
	Drill           *Api_ArchiveDrill
}

type Api_ArchiveRequests struct {
	Since        time.Time
	Writes       uint64
	Reads        uint64
	Deletes      uint64
	Failed       uint64
	BytesWritten uint64
	BytesRead    uint64
}

type Api_ArchiveSettings struct {
	ArchiveLocation
	ID       string
	Parent   string
	KeyID    string
	Keep     Api_Duration
	Every    Api_Duration
	OldKeyID string
}

func (Api_ArchiveSettings) Round() time.Duration
func (Api_ArchiveSettings) Validate() *Api_Problem

const Api_ArchiveStarting Api_ArchiveState = "starting"

type Api_ArchiveState string

type Api_ArchiveStatus struct {
	State     Api_ArchiveState
	Settings  *Api_ArchiveSettings
	Enabled   time.Time
	Versioned bool
	Catalog   Api_ArchiveCatalog
	Summary   *Api_ArchiveSummary
	Lag       *Api_Duration
	HeldBytes int64
	Archiver  Api_NodeID
	Drill     *Api_ArchiveDrill
	Monthly   *Api_ArchiveMonth
	Nodes     []Api_ArchiveNode
	Former    []Api_FormerArchive
	Backup    time.Time
	Findings  []Api_Finding
}

func (Api_ArchiveStatus) IsComplete() bool

type Api_ArchiveSummary struct {
	Time       time.Time
	Since      time.Time
	Bytes      int64
	Objects    int
	Whole      bool
	Incomplete int
	Stalled    int
	GapCount   int
	Gaps       []Api_ArchiveGap
	Faults     []string
	Rotated    string
}

type Api_ArchiveTerm struct {
	Term    uint64
	Catalog Api_ArchiveCatalog
}

type Api_ArchiveTermRequest struct {
	Archive string
}

type Api_ArchiveUploaded struct {
	Time    time.Time
	Until   time.Time
	Lagging string
}

const Api_ArchivedAlarms = "alarms"

type Api_ArchivedChange struct {
	ID       string
	Time     time.Time
	Kind     string
	Requests []string
	Bytes    int64
}

const Api_ArchivedDeletion = "deletion"

const Api_ArchivedRestore = "restore"

const Api_ArchivedWrite = "write"

type Api_ArchiverOrder struct {
	Uploads  uint64
	Revision uint64
	Erasures []Api_ArchiveErasure
	Rotates  bool
}

func Api_AskedKey(query url.Values) ([]byte, *Api_Problem)

type Api_AuditReport struct {
	Differences   uint64
	Waiting       int
	OldestSeconds int64
}

type Api_Balance string

const Api_BalanceCount Api_Balance = "count"

const Api_BalanceLevel = 11

const Api_BalanceLoad Api_Balance = "load"

type Api_Beat struct {
	Session      Api_SessionID
	Load         *Api_Load
	Mark         uint64
	Leaving      bool
	Stopping     bool
	Unhealthy    string
	Moves        *Api_Moves
	Restrictions *uint64
	Hosts        *Api_Version
	Enforces     Api_Enforcement
	Links        *Api_Links
	Alarms       *Api_AlarmReport
	Files        *Api_FileReport
	Store        *Api_StoreReport
	Archive      *Api_ArchiveReport
	Slots        *Api_LoadReport
	Time         time.Time
}

type Api_BeatResponse struct {
	Version      Api_Version
	Status       Api_NodeStatus
	Level        int
	KeyRecords   bool
	Domains      bool
	Erasures     bool
	Restrictions *Api_Restrictions
	Archive      *Api_ArchiveOrder
	Scheme       string
	Hosts        *Api_KeyHosts
}

type Api_Beaten = Api_BeatResponse

const Api_BlobsLevel = 13

func Api_CanBeVolume(dir string) bool

const Api_CertificateBytesMax = 16384

type Api_CertificateValidity struct {
	Begins  time.Time
	Ends    time.Time
	Overdue time.Time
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

type Api_ChangeCount struct {
	Changes  int
	Requests []string
	More     bool
}

const Api_ChangeDone Api_ChangeStatus = "done"

const Api_ChangeHeld Api_ChangeStatus = "held"

type Api_ChangeID uint64

const Api_ChangeKindData = "data"

const Api_ChangeKindDomain = "domain"

const Api_ChangeKindToken = "token"

type Api_ChangeList struct {
	Changes []Api_Change
	Oldest  Api_ChangeID
	Next    Api_ChangeID
}

const Api_ChangeOlderDisk = "older"

const Api_ChangePending Api_ChangeStatus = "pending"

type Api_ChangeResponse struct {
	Change      Api_ChangeID
	Version     Api_Version
	LeavesState int
	Note        string
	Replayed    bool
}

const Api_ChangeRunning Api_ChangeStatus = "running"

type Api_ChangeStatus string

const Api_ChangeSuperseded Api_ChangeStatus = "superseded"

type Api_Changed = Api_ChangeResponse

type Api_Check struct {
	HTTP     string
	Interval Api_Duration
	Failures int
}

const Api_CheckDiffers Api_CheckOutcome = "differs"

const Api_CheckFailuresDefault = 3

const Api_CheckFailuresMax = 100

const Api_CheckIncomplete Api_CheckOutcome = "incomplete"

const Api_CheckIntervalDefault time.Duration = 1000000000

const Api_CheckIntervalMin time.Duration = 100000000

type Api_CheckOutcome string

var Api_CheckOutcomes [4]Api_CheckOutcome

const Api_CheckRepairing Api_CheckOutcome = "repairing"

const Api_CheckSame Api_CheckOutcome = "same"

func Api_ClearLimits(key []byte) Api_LimitChange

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
	Kinds      []Api_Kind
	Slots      map[Api_SlotHealth]int
	Copies     int
	Degraded   *Api_Degraded
	Alarms     []string
	Time       time.Time
	APIHosts   []string
}

type Api_ClusterID string

func (Api_ClusterID) Validate() error

type Api_ClusterLoad struct {
	Balance  Api_Balance
	Measured Api_Duration
	Rate     float64
	Resting  string
	Nodes    []Api_NodeLoad
	Slots    []Api_SlotLoad
}

type Api_Code string

const Api_CodeAddressInUse Api_Code = "address_in_use"

const Api_CodeAddressRefused Api_Code = "address_refused"

const Api_CodeAmbiguous Api_Code = "ambiguous"

const Api_CodeBadKey Api_Code = "bad_key"

const Api_CodeBadRequest Api_Code = "bad_request"

const Api_CodeChangeGone Api_Code = "change_gone"

const Api_CodeChangeUnknown Api_Code = "change_unknown"

const Api_CodeClientGone Api_Code = "client_gone"

const Api_CodeConcurrencyLimited Api_Code = "concurrency_limited"

const Api_CodeConflict Api_Code = "conflict"

const Api_CodeConnect Api_Code = "connect_unsupported"

const Api_CodeDraining Api_Code = "draining"

const Api_CodeExpired Api_Code = "expired"

type Api_CodeFacts = Api_CodeInfo

const Api_CodeForbidden Api_Code = "forbidden"

const Api_CodeHeaderTooLarge Api_Code = "header_too_large"

const Api_CodeHostTaken Api_Code = "host_taken"

type Api_CodeInfo struct {
	Status  int
	Retry   bool
	Meaning string
}

const Api_CodeInternal Api_Code = "internal"

const Api_CodeInvalid Api_Code = "invalid"

const Api_CodeJobStatus Api_Code = "job_status"

const Api_CodeJobUnknown Api_Code = "job_unknown"

const Api_CodeKeyBusy Api_Code = "key_busy"

const Api_CodeKeyExists Api_Code = "key_exists"

const Api_CodeKeyFull Api_Code = "key_full"

const Api_CodeKeyReused Api_Code = "idempotency_key_reused"

const Api_CodeKeySuspended Api_Code = "key_suspended"

const Api_CodeKeyUnknown Api_Code = "key_unknown"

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

const Api_CodeNotRestorable Api_Code = "not_restorable"

func Api_CodeOf(err error) Api_Code

const Api_CodeOutcomeUnknown Api_Code = "outcome_unknown"

const Api_CodeOverloaded Api_Code = "overloaded"

const Api_CodeOwnerDown Api_Code = "owner_down"

const Api_CodeOwnerFailed Api_Code = "owner_failed"

const Api_CodeOwnerTimeout Api_Code = "owner_timeout"

const Api_CodePlanStale Api_Code = "plan_stale"

const Api_CodePrecondition Api_Code = "precondition_failed"

const Api_CodeProxiesBehind Api_Code = "proxies_behind"

const Api_CodeProxyIDInUse Api_Code = "proxy_id_in_use"

const Api_CodeQueryFailed Api_Code = "query_failed"

const Api_CodeQueryTimeout Api_Code = "query_timeout"

const Api_CodeQueryTooLarge Api_Code = "query_too_large"

const Api_CodeQuorumAtRisk Api_Code = "quorum_at_risk"

const Api_CodeRateLimited Api_Code = "rate_limited"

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

const Api_CodeStateUnusable Api_Code = "state_unusable"

const Api_CodeStorageFailed Api_Code = "storage_failed"

const Api_CodeStorageFull Api_Code = "storage_full"

const Api_CodeTooFewInSync Api_Code = "too_few_in_sync"

const Api_CodeTooLarge Api_Code = "too_large"

const Api_CodeTooManyAlarms Api_Code = "too_many_alarms"

const Api_CodeTooManyConnections Api_Code = "too_many_connections"

const Api_CodeTooManyHosts Api_Code = "too_many_hosts"

const Api_CodeTooManyJobs Api_Code = "too_many_jobs"

const Api_CodeTooManyLimits Api_Code = "too_many_limits"

const Api_CodeTooSlow Api_Code = "too_slow"

const Api_CodeUnauthenticated Api_Code = "unauthenticated"

const Api_CodeUnknownSession Api_Code = "unknown_session"

const Api_CodeUnsupported Api_Code = "unsupported"

const Api_CodeUpgrade Api_Code = "upgrade_unsupported"

const Api_CodeValueTooLarge Api_Code = "value_too_large"

const Api_CodeVersionGone Api_Code = "version_gone"

const Api_CodeVersionUnknown Api_Code = "version_unknown"

const Api_CodeWriteUndone Api_Code = "write_undone"

const Api_CodeWrongCluster Api_Code = "wrong_cluster"

const Api_CodeWrongHost Api_Code = "wrong_host"

const Api_CodeWrongNode Api_Code = "wrong_node"

var Api_Codes map[Api_Code]Api_CodeInfo

type Api_CopiesLeft struct {
	Copies int
	Slots  int
}

func Api_CutH2C(address string) (hostPort string, h2c bool)

type Api_DataChange struct {
	Cause  string
	Change Api_ChangeID
	Result string
}

func (Api_DataChange) Validate() *Api_Problem

const Api_DataChangeTextMax = 512

func Api_DecodeKey(text string) ([]byte, error)

func Api_DecodeLenient(body []byte, target any) *Api_Problem

func Api_DecodeStrict(body []byte, target any) *Api_Problem

type Api_Degraded struct {
	Slots    int
	Left     []Api_CopiesLeft
	Replaced *time.Time
	Blocked  string
	Summary  string
}

const Api_DifferingMax = 16

const Api_DirectMax = 1099511627776

const Api_DirectMin = 65536

const Api_DirectNo = "no"

const Api_DirectYes = "yes"

const Api_DiskFaultsLevel = 13

type Api_Domain struct {
	Host     string
	Key      string
	State    Api_DomainState
	Source   string
	Expires  time.Time
	Problem  string
	Retry    time.Time
	Added    time.Time
	Redirect string
	API      bool
}

type Api_DomainAdd struct {
	Host         string
	Key          string
	Certificate  string
	PrivateKey   string
	Force        bool
	SkipDNSCheck bool
	Renew        bool
	Redirect     string
	API          bool
}

type Api_DomainChanged struct {
	Domain
	Change Api_ChangeID
	Note   string
}

const Api_DomainExpired Api_DomainState = "expired"

const Api_DomainExpiring Api_DomainState = "expiring"

const Api_DomainFailed Api_DomainState = "failed"

type Api_DomainList struct {
	Domains []Api_Domain
	Account string
}

const Api_DomainNone Api_DomainState = "none"

const Api_DomainPending Api_DomainState = "pending"

type Api_DomainRecord struct {
	Host        string
	Key         string
	Certificate *Api_SealedCertificate
	IsOrdered   bool
	Redirect    string
	API         bool
}

type Api_DomainRemove struct {
	Host string
}

type Api_DomainState string

type Api_DomainStatus struct {
	States   map[Api_DomainState]int
	Findings []Api_Finding
}

type Api_DomainUpdate struct {
	Cluster   Api_ClusterID
	Revision  Api_Version
	Changed   []*Api_DomainRecord
	Chains    map[string][][]byte
	IsWhole   bool
	Unchanged []string
	Account   int
}

const Api_DomainValid Api_DomainState = "valid"

const Api_DomainWaiting Api_DomainState = "waiting"

const Api_DomainsLevel = 12

const Api_DomainsMax = 10000

type Api_DrillDifference struct {
	Slot   Api_Slot
	Key    string
	Reason string
}

const Api_DrillIDMax = 64

type Api_DrillProgress struct {
	Done  bool
	Slots int
	Nodes []Api_NodeDrill
}

type Api_DrillRequest struct {
	ID  string
	All bool
}

func (Api_DrillRequest) Validate() *Api_Problem

type Api_Duration int64

func (Api_Duration) MarshalJSON() ([]byte, error)
func (Api_Duration) String() string
func (*Api_Duration) UnmarshalJSON(raw []byte) error

func Api_EncodeKey(key []byte) string

type Api_Enforcement string

const Api_EnforcesAll Api_Enforcement = "all"

const Api_EnforcesPrograms Api_Enforcement = "programs"

const Api_EnforcesRequests Api_Enforcement = "requests"

type Api_Epoch uint64

func (Api_Epoch) Generation() uint64

func Api_EpochFloor(generation uint64) Api_Epoch

type Api_ErasedKey struct {
	Hash     string
	Key      string
	Slot     Api_Slot
	Position Api_LogPosition
	Time     time.Time
}

type Api_ErasedKeys struct {
	Keys []Api_ErasedKey
}

type Api_Erasure struct {
	ID             Api_ChangeID
	Key            string
	Slot           Api_Slot
	Status         Api_ErasureStatus
	Since          time.Time
	Found          bool
	Unknown        bool
	Pending        []Api_ErasureNode
	Removed        []Api_NodeID
	AwaitsArchive  bool
	ArchiveProblem string
	Remains        []string
}

func (Api_Erasure) WithoutKey() Api_Erasure

const Api_ErasureDeleting Api_ErasureStatus = "deleting"

const Api_ErasureDone Api_ErasureStatus = "done"

const Api_ErasureIncomplete Api_ErasureStatus = "incomplete"

type Api_ErasureList struct {
	Erasures []Api_Erasure
}

func (Api_ErasureList) WithoutKeys() Api_ErasureList

type Api_ErasureNode struct {
	Node    Api_NodeID
	Down    bool
	Problem string
}

const Api_ErasureOutOfReach = "Earlier backups and exports keep the data, and so do the disks of nodes that were removed or got a new directory. The key's name stays in the history and in logs, and the file system may keep bytes in its free blocks."

const Api_ErasureRecordsMax = 100000

type Api_ErasureReport struct {
	Store   Api_StoreID
	Results []Api_ErasureResult
}

type Api_ErasureResponse struct {
	Erasure
	Note string
}

type Api_ErasureResult struct {
	ErasureRound
	Problem string
}

type Api_ErasureRound struct {
	ID    Api_ChangeID
	Round uint64
}

const Api_ErasureRunning Api_ErasureStatus = "running"

type Api_ErasureStatus string

type Api_ErasureTask struct {
	ErasureRound
	Key      string
	Slot     Api_Slot
	Position Api_LogPosition
}

type Api_ErasureTasks struct {
	Tasks []Api_ErasureTask
}

const Api_ErasureWaiting Api_ErasureStatus = "waiting"

const Api_ErasuresMax = 1000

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

const Api_EveryLifeLevel = 15

type Api_EvictResponse struct {
	Changed
	Kept []Api_SlotsKept
}

type Api_Evicted = Api_EvictResponse

type Api_Exec struct {
	Command []string
	Stdin   []byte
	Live    bool
}

const Api_ExecCommandMax = 131072

type Api_ExecEvent struct {
	Stdout  []byte
	Stderr  []byte
	Release int
	Started bool
	Status  *int
	Problem *Api_Problem
}

func (Api_ExecEvent) IsElsewhere() bool

const Api_ExecStdinMax = 16777216

type Api_ExplainRequest struct {
	Method       string
	Target       string
	Headers      []string
	Body         string
	StickyCookie string
}

type Api_Explanation struct {
	Rule string
	Location
	Why string
}

type Api_FailedKey struct {
	Key    string
	Reason string
}

type Api_FailedKeys struct {
	Count    int
	Examples []Api_FailedKey
}

func (*Api_FailedKeys) Limit()

const Api_FailedKeysNamed = 5

type Api_FailedStart struct {
	Release int
	Attempt int
	Time    time.Time
	Reason  string
	Output  string
}

type Api_FileCount struct {
	Kind  Api_FileWarningKind
	Count int
	More  bool
}

func (Api_FileCount) String() string

const Api_FileDamaged Api_FileWarningKind = "damaged"

const Api_FileExamplesMax = 5

const Api_FileHealed Api_FileWarningKind = "healed"

const Api_FileOutsideVolumes Api_FileWarningKind = "outside_volumes"

type Api_FileReport struct {
	Kinds    []Api_FileCount
	Examples []Api_FileWarning
	Audit    Api_AuditReport
}

func (Api_FileReport) CountOf(kind Api_FileWarningKind) Api_FileCount
func (Api_FileReport) ExamplesOf(kind Api_FileWarningKind) []Api_FileWarning
func (Api_FileReport) Limited() Api_FileReport

const Api_FileSavedLate Api_FileWarningKind = "saved_late"

const Api_FileSetAside Api_FileWarningKind = "set_aside"

const Api_FileTextMax = 512

const Api_FileUnmatched Api_FileWarningKind = "unmatched"

const Api_FileUnwatched Api_FileWarningKind = "unwatched"

type Api_FileWarning struct {
	Kind   Api_FileWarningKind
	Path   string
	KeptAt string
	Reason string
	Remedy string
	Time   time.Time
}

type Api_FileWarningKind string

var Api_FileWarningKinds []Api_FileWarningKind

type Api_FilesCheck struct {
	Damaged string
}

type Api_Finding struct {
	Level string
	Check string
	What  string
	Do    string
}

func Api_FingerprintOf(voters []Api_AddressVoter) string

const Api_FloatingAddressesMax = 64

type Api_FormerArchive struct {
	ArchiveSettings
	Ended     time.Time
	Inherited bool
}

const Api_GenerationMax = 2097152

func Api_HashErased(settings Api_Settings, key []byte) string

const Api_HashSipHash24 = "siphash-2-4"

const Api_HeaderActor = "Stead-Actor"

const Api_HeaderAlarm = "Stead-Alarm"

const Api_HeaderAlarmAttempt = "Stead-Alarm-Attempt"

const Api_HeaderCaller = "Stead-Caller"

const Api_HeaderClock = "Stead-Clock"

const Api_HeaderCluster = "Stead-Cluster"

const Api_HeaderDirect = "Stead-Direct"

const Api_HeaderEpoch = "Stead-Epoch"

const Api_HeaderExpires = "Stead-Expires"

const Api_HeaderForwarded = "Stead-Forwarded"

const Api_HeaderGeneration = "Stead-Generation"

const Api_HeaderIdempotencyKey = "Idempotency-Key"

const Api_HeaderIndex = "Stead-Index"

const Api_HeaderJob = "Stead-Job"

const Api_HeaderKey = "Stead-Key"

const Api_HeaderLeader = "Stead-Leader"

const Api_HeaderMembers = "Stead-Members"

const Api_HeaderMux = "Stead-Mux"

const Api_HeaderNode = "Stead-Node"

const Api_HeaderOwner = "Stead-Owner"

const Api_HeaderRead = "Stead-Read"

const Api_HeaderRefusal = "Stead-Refusal"

const Api_HeaderReplayed = "Idempotency-Replayed"

const Api_HeaderSeq = "Stead-Seq"

const Api_HeaderShow = "Stead-Show"

const Api_HeaderSignature = "Stead-Signature"

const Api_HeaderSlot = "Stead-Slot"

const Api_HeaderStarting = "Stead-Starting"

const Api_HeaderSuspended = "Stead-Suspended"

const Api_HeaderVersion = "Stead-Version"

func Api_HostPort(address string) string

type Api_Image struct {
	Name         string
	ID           string
	Architecture string
	Layers       []Api_Layer
	Env          []string
	Exposed      []int
	Settings     Api_ImageSettings
}

const Api_ImageEnvMax = 32768

const Api_ImageLayersMax = 127

const Api_ImageLevel = 15

type Api_ImageSettings struct {
	Entrypoint []string
	Command    []string
	WorkDir    string
	User       string
	StopSignal int
	Port       int
	Volumes    []string
}

func (Api_ImageSettings) IsZero() bool
func (Api_ImageSettings) VolumesOutside(others Api_ImageSettings) []string
func (Api_ImageSettings) With(others Api_ImageSettings) Api_ImageSettings

const Api_ImageSizeMax = 2147483648

const Api_ImageVolumesMax = 16

func Api_IsAlarmHeader(name string) bool

func Api_IsExactSlashRule(rule string) bool

func Api_IsInside(name string, dir string) bool

func Api_IsReservedPath(decoded string) bool

type Api_Job struct {
	ID       Api_JobID
	Status   Api_JobStatus
	PausedBy Api_JobPause
	Detail   string
	Active   bool
	JobCounts
	Request     *Api_JobRequest
	Restore     *Api_JobRestore
	Prefix      string
	Listed      int64
	First       int64
	Rate        float64
	MaxFailures int64
	Actor       string
	Created     time.Time
	Ended       time.Time
	Covered     time.Time
}

const Api_JobCancelled Api_JobStatus = "cancelled"

type Api_JobCounts struct {
	Succeeded int64
	Failed    int64
	Remaining int64
}

const Api_JobDone Api_JobStatus = "done"

const Api_JobFailed Api_JobStatus = "failed"

type Api_JobFailure struct {
	Key      string
	Status   int
	Response string
	Time     time.Time
}

type Api_JobFailures struct {
	Failures    []Api_JobFailure
	Next        string
	Unavailable []Api_Slot
}

type Api_JobID uint64

func (Api_JobID) RequestID() string

const Api_JobKeyPlaceholder = "{key}"

type Api_JobKeys struct {
	Keys []string
}

type Api_JobKeysAdded struct {
	WithoutState int64
}

const Api_JobKeysMax = 1000000

const Api_JobKeysPageMax = 10000

const Api_JobMaxFailures = 10

func Api_JobOfRequest(request string) (id Api_JobID, isJob bool)

type Api_JobOptions struct {
	Rate        *float64
	MaxFailures *int64
}

func (Api_JobOptions) Validate() *Api_Problem

type Api_JobPause string

const Api_JobPaused Api_JobStatus = "paused"

const Api_JobPausedByError Api_JobPause = "error"

const Api_JobPausedByFailures Api_JobPause = "failures"

const Api_JobPausedByFirst Api_JobPause = "first"

const Api_JobPausedByOperator Api_JobPause = "operator"

type Api_JobPlan struct {
	Restore Api_JobRestore
	RestoreCounts
}

const Api_JobPreparing Api_JobStatus = "preparing"

const Api_JobRateMax = 1000000

const Api_JobRateMin = 1.0 / 1000

type Api_JobRequest struct {
	Method  string
	Path    string
	Headers map[string]string
	Body    string
	Data    []byte
}

func (Api_JobRequest) For(key []byte) (Api_Alarm, *Api_Problem)

const Api_JobResponseMax = 1024

type Api_JobRestore struct {
	RestoreMoment
	Began    time.Time
	Ended    time.Time
	Rollback *Api_Rollback
	Planned  time.Time
}

const Api_JobRunning Api_JobStatus = "running"

type Api_JobStatus string

func (Api_JobStatus) HasEnded() bool

type Api_Jobs struct {
	Jobs []Api_Job
}

const Api_JobsKeptMax = 32

const Api_JobsUnfinishedMax = 8

type Api_KeptFile struct {
	Node       Api_NodeID
	Name       string
	File       string
	IsDatabase bool
	Version    Api_KeptVersion
	Time       time.Time
	Bytes      int64
	Life       Api_Life
}

const Api_KeptOfDisk Api_KeptVersion = "disk"

const Api_KeptOfReplicas Api_KeptVersion = "replicas"

const Api_KeptUnusable Api_KeptVersion = "unusable"

type Api_KeptVersion string

const Api_KeyAlarmsMax = 100

type Api_KeyChange struct {
	Key     string
	Result  string
	Warning string
}

type Api_KeyCondition struct {
	Key         string
	Restriction *Api_Restriction
	State       Api_ProgramState
	Reason      string
	Program     string
	Release     int
	Next        int
	Pinned      int
	Site        string
	Hosts       int
}

type Api_KeyConditionQuery struct {
	Keys []string
}

func (Api_KeyConditionQuery) Decode() ([][]byte, *Api_Problem)

type Api_KeyConditions struct {
	Keys []Api_KeyCondition
}

const Api_KeyConditionsMax = 100

const Api_KeyCookie = "stead-key"

type Api_KeyCopied struct {
	From   string
	To     string
	Bytes  int64
	Change Api_ChangeID
}

type Api_KeyCopy struct {
	From    string
	To      string
	Replace bool
	Force   bool
}

func (Api_KeyCopy) Keys() (from []byte, to []byte, problem *Api_Problem)

type Api_KeyCreated struct {
	Key    string
	Life   Api_Life
	Hosts  []string
	Change Api_ChangeID
	Note   string
}

type Api_KeyCreation struct {
	Key     string
	Program string
	Env     []string
	Limits  Api_Limits
	Hosts   []string
}

func (Api_KeyCreation) Decode() ([]byte, *Api_Problem)
func (Api_KeyCreation) Settings() Api_KeySettingsChange

const Api_KeyCreationHostsMax = 16

const Api_KeyCreationLevel = 15

type Api_KeyDecision struct {
	Key    string
	Life   Api_Life
	From   int
	To     int
	Else   int
	Moment time.Time
	Writes int
	Stays  Api_StayReason
}

type Api_KeyDelete struct {
	Key string
}

func (Api_KeyDelete) Decode() ([]byte, *Api_Problem)

type Api_KeyDeleted struct {
	Key    string
	Result string
	Alarms int
	Change Api_ChangeID
}

type Api_KeyDetail struct {
	KeySummary
	HasState    bool
	Files       []Api_KeyFile
	MoreFiles   int
	Replicas    []Api_KeyReplica
	Alarms      []Api_Alarm
	MoreAlarms  bool
	Limits      Api_Limits
	Domains     []Api_Domain
	Restriction *Api_Restriction
	Process     *Api_KeyProcess
	Minutes     []Api_KeyMinute
}

const Api_KeyEventProblem = "problem"

const Api_KeyEventProgress = "progress"

const Api_KeyEventResult = "result"

type Api_KeyFile struct {
	Name  string
	Kind  string
	Bytes int64
}

const Api_KeyFilesMax = 1000

const Api_KeyFromCookie Api_KeySource = "cookie"

const Api_KeyFromHeader Api_KeySource = "header"

const Api_KeyFromHost Api_KeySource = "host"

const Api_KeyFromJSON Api_KeySource = "json"

const Api_KeyFromPath Api_KeySource = "path"

const Api_KeyFromQuery Api_KeySource = "query"

type Api_KeyHosts struct {
	Revision Api_Version
	ByKey    map[string]string
}

const Api_KeyLengthMax = 1024

type Api_KeyLimits struct {
	Key       string
	Own       Api_Limits
	Effective Api_Limits
}

type Api_KeyList struct {
	Keys []string
}

type Api_KeyLog struct {
	Lines   []Api_KeyLogLine
	Node    Api_NodeID
	Next    string
	Dropped int64
}

const Api_KeyLogCrashed Api_KeyLogEvent = "crashed"

const Api_KeyLogDropped Api_KeyLogEvent = "dropped"

type Api_KeyLogEvent string

const Api_KeyLogFailed Api_KeyLogEvent = "failed"

const Api_KeyLogLengthMax = 4096

type Api_KeyLogLine struct {
	Time    time.Time
	Text    string
	Release int
	Event   Api_KeyLogEvent
}

const Api_KeyLogLinesMax = 1000

const Api_KeyLogNetwork Api_KeyLogEvent = "network"

const Api_KeyLogStarted Api_KeyLogEvent = "started"

const Api_KeyLogStopped Api_KeyLogEvent = "stopped"

const Api_KeyLogUpgraded Api_KeyLogEvent = "upgraded"

const Api_KeyLogWarning Api_KeyLogEvent = "warning"

type Api_KeyMinute struct {
	Start    time.Time
	Requests int64
	Refused  int64
}

const Api_KeyOperationsLevel = 11

type Api_KeyOrder string

var Api_KeyOrders []Api_KeyOrder

type Api_KeyPage struct {
	Keys    []Api_KeySummary
	Next    string
	Total   *Api_KeyTotal
	Missing []Api_MissingSlots
}

const Api_KeyPageDefault = 100

const Api_KeyPageMax = 10000

type Api_KeyProcess struct {
	Awake       bool
	PID         int
	Started     time.Time
	MemoryBytes uint64
	Processes   int
	Crashes     int
	Settings    *Api_KeySettings
}

type Api_KeyProgress struct {
	Step  string
	Bytes int64
	Total int64
}

type Api_KeyQuery struct {
	SQL      string
	Key      string
	All      bool
	Prefix   string
	Database string
	Timeout  Api_Duration
}

func (Api_KeyQuery) TimeLimit() time.Duration
func (Api_KeyQuery) Validate() *Api_Problem

type Api_KeyReplica struct {
	Node    Api_NodeID
	Status  string
	Primary bool
	InSync  bool
}

type Api_KeyRequests struct {
	Key      string
	Slot     Api_Slot
	Requests uint64
}

type Api_KeyRestart struct {
	Key string
}

func (Api_KeyRestart) Decode() ([]byte, *Api_Problem)

type Api_KeyResume struct {
	Key string
	All bool
}

func (Api_KeyResume) Validate() *Api_Problem

type Api_KeyRollback struct {
	Release int
	Undo    bool
}

type Api_KeyRule struct {
	Source  Api_KeySource
	Name    string
	Prefix  string
	Suffix  string
	Rest    bool
	Subtree bool
}

func (Api_KeyRule) Place() string

const Api_KeyRuleLengthMax = 256

const Api_KeyRulesMax = 8

type Api_KeySettings struct {
	Program      string
	Release      int
	Next         int
	Pinned       int
	Env          []string
	AlwaysAwake  bool
	Failed       []Api_FailedStart
	Life         Api_Life
	Left         int
	LeftWithData bool
}

type Api_KeySettingsChange struct {
	VariableChange
	Program     *string
	Release     *int
	AlwaysAwake *bool
	Secret      string
	Rollback    *Api_KeyRollback
	Force       bool
}

func (Api_KeySettingsChange) Validate() *Api_Problem

type Api_KeySource string

type Api_KeyStartError struct {
	Key string
	FailedStart
}

type Api_KeyStatus string

type Api_KeySummary struct {
	Key      string
	Bytes    int64
	Written  time.Time
	Requests int64
	Slot     Api_Slot
	Node     Api_NodeID
}

const Api_KeySuspect Api_KeyStatus = "suspect"

const Api_KeySuspended Api_KeyStatus = "suspended"

type Api_KeySuspension struct {
	Key     string
	Reason  string
	Message *string
}

func (Api_KeySuspension) Validate() *Api_Problem

type Api_KeyTotal struct {
	Keys  int64
	Bytes int64
}

type Api_KeyTraffic struct {
	Key  string
	Slot Api_Slot
	Node Api_NodeID
	Rate float64
}

const Api_KeyTrafficMinutes = 10

type Api_KeyUsage struct {
	Key          string
	Requests     []int64
	BytesIn      []int64
	BytesOut     []int64
	AwakeSeconds []float64
	CPUSeconds   []float64
	StoredBytes  []int64
	Life         Api_Life
}

type Api_KeyVariables struct {
	Key string
	VariableChange
}

func (Api_KeyVariables) Decode() ([]byte, *Api_Problem)

const Api_KeysByBytes Api_KeyOrder = "bytes"

const Api_KeysByKey Api_KeyOrder = "key"

const Api_KeysByRequests Api_KeyOrder = "requests"

const Api_KeysBySlot Api_KeyOrder = "slot"

const Api_KeysByWritten Api_KeyOrder = "written"

func Api_KeysLevel(rules []string, noKey Api_NoKey) (level int, setting string)

type Api_Kind string

func (Api_Kind) Describe() string
func (Api_Kind) MixesWith(other Api_Kind) bool
func (Api_Kind) Reads(other Api_Kind) bool
func (Api_Kind) RunsPrograms() bool
func (Api_Kind) RunsWith(state Api_State) bool
func (Api_Kind) Serves(other Api_Kind) bool
func (Api_Kind) Validate() *Api_Problem

const Api_KindGo Api_Kind = "go"

const Api_KindHooks Api_Kind = "hooks"

const Api_KindKV Api_Kind = "kv"

const Api_KindMemory Api_Kind = "memory"

const Api_KindPerKey Api_Kind = "per-key"

const Api_KindPerKeySandbox Api_Kind = "per-key+sandbox"

const Api_KindPlain Api_Kind = "plain"

const Api_KindSQLite Api_Kind = "sqlite"

const Api_KindSQLiteFiles Api_Kind = "sqlite+files"

const Api_KindSQLiteFilesMemory Api_Kind = "sqlite+files+memory"

const Api_KindSQLiteMemory Api_Kind = "sqlite+memory"

type Api_Latencies []Api_LatencyCount

func (*Api_Latencies) Add(bucket uint8, count uint32)
func (Api_Latencies) MarshalText() ([]byte, error)
func (Api_Latencies) Mean() time.Duration
func (Api_Latencies) Quantile(share float64) time.Duration
func (Api_Latencies) Total() (total uint64)
func (*Api_Latencies) UnmarshalText(text []byte) error

func Api_LatencyBucket(latency time.Duration) uint8

const Api_LatencyBuckets = 200

type Api_LatencyCount struct {
	Bucket uint8
	Count  uint32
}

type Api_Layer struct {
	Digest string
	Size   int64
	Room   int64
}

func (Api_Layer) PieceCount() int

const Api_LayerFilesMax = 500000

const Api_LayerSizeMax = 8589934592

type Api_LeaderTransfer struct {
	To string
}

type Api_Lease string

const Api_LeaseBeat Api_Lease = "beat"

const Api_LeaseNone Api_Lease = "none"

type Api_Life string

func (Api_Life) Began() time.Time

type Api_LifeChange struct {
	Key   string
	Ended Api_Life
	Begun Api_Life
}

type Api_LifeChanges struct {
	LifeChange
	More []Api_LifeChange
}

const Api_LifeChangesMax = 100

const Api_LifeCreated Api_Life = "+"

const Api_LifeUnknown Api_Life = "-"

const Api_LifeUnnamed Api_Life = "0"

const Api_LimitBytesMax = 1125899906842624

type Api_LimitChange struct {
	Key         string
	Default     bool
	Rate        *Api_Rate
	Concurrency *int64
	Bytes       *int64
	Memory      *int64
	Processes   *int64
}

func (Api_LimitChange) Apply(l Api_Limits) Api_Limits
func (Api_LimitChange) Validate() *Api_Problem

const Api_LimitCountMax = 1000000000

type Api_LimitList struct {
	Default Api_Limits
	Keys    []Api_KeyLimits
}

func Api_LimitNodeErrors(sent []Api_NodeErrors) []Api_NodeErrors

const Api_LimitProcessesMax = 4096

const Api_LimitedKeyBytesMax = 2097152

const Api_LimitedKeysMax = 10000

type Api_Limits struct {
	Rate        Api_Rate
	Concurrency int64
	Bytes       int64
	Memory      int64
	Processes   int64
}

func (Api_Limits) Clear(key []byte) Api_LimitChange
func (Api_Limits) Or(defaults Api_Limits) Api_Limits
func (Api_Limits) Set(key string) Api_LimitChange
func (Api_Limits) String() string

type Api_Links struct {
	Lost []Api_NodeID
}

const Api_LinksLostMax = 16

type Api_ListedToken struct {
	Token
	Created   time.Time
	CreatedBy string
	IsExpired bool
}

const Api_LivesLevel = 13

type Api_Load struct {
	Requests uint64
	Keys     uint64
	Bytes    uint64
	Programs *Api_ProgramReport
}

const Api_LoadBusiestMax = 10

const Api_LoadInterval time.Duration = 5000000000

type Api_LoadReport struct {
	Period     Api_Duration
	Slots      []byte
	Memory     uint64
	FreeMemory uint64
}

func (Api_LoadReport) Uses(slots int) (uses []Api_SlotUse, err error)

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

type Api_LogEnd struct {
	Seq      uint64
	Epoch    Api_Epoch
	Followed Api_Epoch
	Damaged  bool
}

type Api_LogPosition struct {
	Epoch Api_Epoch
	Seq   uint64
}

func (Api_LogPosition) Before(other Api_LogPosition) bool

func Api_LookupKey(query url.Values) ([]byte, *Api_Problem)

const Api_LostSlotsAdvice = "to continue with what nodes have that were in sync earlier, stop the replaced node and run `stead nodes remove ID --force`; if there are none, restore a backup with `stead restore DIRECTORY --over`, or let a slot begin empty with `stead slots force`"

type Api_MaintenanceAsk = Api_MaintenanceRequest

const Api_MaintenanceMax time.Duration = 86400000000000

type Api_MaintenanceRequest struct {
	For *Api_Duration
}

const Api_MarkMax = 9007199254740991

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

type Api_MemberDisk string

const Api_MemberDiskFast Api_MemberDisk = "fast"

const Api_MemberDiskStalled Api_MemberDisk = "stalled"

type Api_MemberID string

type Api_MemberList struct {
	Members      []Api_Member
	Leader       Api_MemberID
	Term         uint64
	Applied      uint64
	NotFollowing []string
}

type Api_MemberStage string

const Api_MetaDeploy = "stead.deploy"

const Api_MetaEntriesMax = 32

const Api_MetaImages = "stead.images"

const Api_MetaKind = "stead.kind"

const Api_MetaTextMax = 256

type Api_MissingSlots struct {
	Slots  []Api_Slot
	Node   Api_NodeID
	Reason string
}

type Api_MoveBlocked struct {
	Slot   Api_Slot
	To     Api_NodeID
	Reason string
}

type Api_MoveWait struct {
	Node  Api_NodeID
	Since time.Time
	Slots int
	Until *time.Time
	Next  string
}

type Api_Moves struct {
	Running   int
	Waiting   int
	BytesDone uint64
	BytesLeft uint64
	Blocked   []Api_MoveBlocked
}

const Api_MovesBlockedMax = 16

type Api_NewJob struct {
	Request Api_JobRequest
	Restore *Api_JobRestore
	Prefix  string
	Listed  int64
	First   int64
	JobOptions
}

func (Api_NewJob) Validate() *Api_Problem

func Api_NewLife(begins time.Time) Api_Life

func Api_NewProblem(code Api_Code, format string, args ...any) *Api_Problem

type Api_NewRelease struct {
	Program   string
	Share     int
	Command   []string
	Health    *string
	Pieces    []string
	Message   string
	Own       *[]string
	Image     *Api_Image
	Overrides Api_ImageSettings
	Reset     bool
	Force     bool
	VariableChange
}

func (Api_NewRelease) ImageAfter(base Api_Release) (image *Api_Image, overrides Api_ImageSettings, problem *Api_Problem)
func (Api_NewRelease) UsesImages() bool
func (Api_NewRelease) Validate() *Api_Problem

type Api_NoKey string

func (Api_NoKey) Validate() *Api_Problem

const Api_NoKeyAny Api_NoKey = "any"

const Api_NoKeyReject Api_NoKey = "reject"

const Api_NoKeySticky Api_NoKey = "sticky"

type Api_Node struct {
	Registration
	Status      Api_NodeStatus
	Draining    bool
	Stopping    bool
	Slots       int
	Registered  time.Time
	Since       time.Time
	Maintenance *time.Time
	LastBeat    *Api_Duration
	Load        *Api_Load
	Moves       *Api_Moves
	Unhealthy   string
	Unreached   string
	Files       *Api_FileReport
	Store       *Api_StoreReport
	DiskFull    bool
	Unsteady    bool
	ClockAhead  *Api_Duration
}

type Api_NodeAlarms struct {
	ID Api_NodeID
	AlarmCounts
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

type Api_NodeDrill struct {
	Node        Api_NodeID
	Done        bool
	Slots       int
	SlotsDone   int
	Keys        int
	Different   int
	Skipped     int
	Problem     string
	Differences []Api_DrillDifference
}

type Api_NodeErrors struct {
	Node     Api_NodeID
	Connects uint64
	Timeouts uint64
	Breaks   uint64
	GivenUp  bool
}

func (Api_NodeErrors) Total() uint64

const Api_NodeErrorsMax = 16

type Api_NodeID string

func (Api_NodeID) Validate() error

const Api_NodeKeysPath = "/.stead/keys/"

type Api_NodeList struct {
	Nodes   []Api_Node
	Version Api_Version
	Total   int
}

type Api_NodeLoad struct {
	ID         Api_NodeID
	Rate       float64
	Busy       float64
	Load       float64
	Share      float64
	Bytes      uint64
	FreeDisk   *uint64
	FreeMemory *uint64
	Placed     int
	Alone      bool
}

type Api_NodePatch struct {
	Weight *int
	Zone   *string
}

type Api_NodeRequests struct {
	Node Api_NodeID
	RequestCounts
	Latencies Api_Latencies
}

type Api_NodeShare struct {
	Address string
	Status  string
	Slots   int
}

type Api_NodeStatus string

const Api_NodeSuspect Api_NodeStatus = "suspect"

type Api_NodeTraffic struct {
	ID Api_NodeID
	TrafficRates
	Slow    string
	Failing string
}

type Api_NodeTrouble = Api_NodeErrors

const Api_NodeUp Api_NodeStatus = "up"

const Api_OlderDisksLevel = 10

type Api_OnDown string

const Api_OnDownReset Api_OnDown = "reset"

const Api_OnDownWait Api_OnDown = "wait"

type Api_OnLastCopy string

const Api_OnLastCopyRecreate Api_OnLastCopy = "recreate"

const Api_OnLastCopyWait Api_OnLastCopy = "wait"

const Api_OrdersLevel = 13

type Api_Overview struct {
	Time     time.Time
	Cluster  Api_Cluster
	Findings []Api_Finding
	Examined *time.Time
	Moves    *Api_OverviewMoves
	Nodes    Api_OverviewNodes
	Proxies  Api_OverviewProxies
	Traffic  *Api_Traffic
}

type Api_OverviewMoves struct {
	Running   int
	Done      int
	Total     int
	Rate      uint64
	BytesLeft uint64
	Left      *int
	Waits     int
}

const Api_OverviewNamesMax = 50

type Api_OverviewNodes struct {
	Total int
	NodeCount
	Names struct {
		Suspect  []Api_NodeID "json:\"suspect\""
		Down     []Api_NodeID "json:\"down\""
		Draining []Api_NodeID "json:\"draining\""
	}
}

type Api_OverviewProxies struct {
	Total int
	Up    int
	Down  int
	Names struct {
		Down []Api_ProxyID "json:\"down\""
	}
}

const Api_OverviewTrafficMax = 50

const Api_OwnCertificatesBytesMax = 25165824

func Api_PackSlotUses(uses []Api_SlotUse) (packed []byte)

func Api_ParseEventID(text string) (id Api_EventID, err error)

func Api_ParseKeyRule(text string) (Api_KeyRule, error)

func Api_ParseKeyRules(texts []string) ([]Api_KeyRule, *Api_Problem)

func Api_ParseRefusal(text string, retryAfter string) Api_Refusal

func Api_ParseRosterMark(text string) (Api_RosterVersion, error)

func Api_ParseRosterVersion(text string) (version Api_RosterVersion, err error)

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
	Unreached  []Api_MemberID
	Disk       Api_MemberDisk
	Generation uint64
	Bootstrap  string
}

type Api_Peers struct {
	Self  Api_PeerInfo
	Known []Api_PeerInfo
}

type Api_Pin struct {
	Key   string
	Node  Api_NodeID
	Alone bool
}

type Api_PinList struct {
	Pins []Api_PinStatus
}

type Api_PinStatus struct {
	Pin
	Slot    Api_Slot
	Primary Api_NodeID
}

const Api_PinsMax = 1000

const Api_PipelineLevel = 13

type Api_PlanAdd struct {
	ID      Api_NodeID
	Address string
	Weight  int
	Zone    string
	OnDown  Api_OnDown
}

type Api_PlanAsk = Api_PlanRequest

type Api_PlanBlock = Api_PlanProblem

type Api_PlanEstimate struct {
	Takes  Api_Duration
	Change Api_ChangeID
}

type Api_PlanLoad struct {
	Before      float64
	After       float64
	BytesBefore uint64
	BytesAfter  uint64
}

const Api_PlanMovesMax = 4096

type Api_PlanNode struct {
	ID     Api_NodeID
	Weight int
	Zone   string
	Before int
	After  int
	Leaves int
	Fate   string
	Bytes  uint64
	Load   *Api_PlanLoad
}

const Api_PlanNodesMax = 1000

type Api_PlanProblem struct {
	Field  string
	Node   Api_NodeID
	Code   Api_Code
	Detail string
	Next   string
}

type Api_PlanRequest struct {
	Add       []Api_PlanAdd
	Remove    []Api_NodeID
	Drain     []Api_NodeID
	Undrain   []Api_NodeID
	Weights   Api_PlanWeight
	Rebalance bool
	Replicas  int
	Balance   bool
	Move      []Api_SlotMove
	Pin       []Api_Pin
	Unpin     []string
	Force     bool
	Apply     bool
	Expect    string
}

func (Api_PlanRequest) Validate() *Api_Problem

type Api_PlanWeight map[Api_NodeID]int

type Api_Problem struct {
	Type       string
	Title      string
	Status     int
	Code       Api_Code
	Detail     string
	Field      string
	Oldest     string
	Boot       uint64
	Next       string
	RetryAfter time.Duration
	Message    string
	IsLasting  bool
}

func (*Api_Problem) Error() string
func (*Api_Problem) InField(name string) *Api_Problem
func (*Api_Problem) Refusal() Api_Refusal
func (*Api_Problem) Retryable() bool
func (*Api_Problem) WithNext(format string, args ...any) *Api_Problem
func (*Api_Problem) WriteTo(w http.ResponseWriter)

const Api_ProblemType = "application/problem+json"

type Api_Program struct {
	Name      string
	Newest    int
	Releases  []Api_Release
	IsDefault bool
}

func (Api_Program) Base() Api_Release
func (Api_Program) Before(number int) Api_Release
func (Api_Program) Fallback(number int) Api_Release
func (Api_Program) HasStopped() bool
func (Api_Program) Last(matches func(Api_Release) bool) (_ Api_Release)
func (Api_Program) Release(number int) Api_Release

const Api_ProgramAbsent Api_ProgramState = "absent"

const Api_ProgramAsleep Api_ProgramState = "asleep"

const Api_ProgramAwake Api_ProgramState = "awake"

type Api_ProgramChanged struct {
	Key      string
	Change   Api_ChangeID
	Warnings []string
}

const Api_ProgramFailing Api_ProgramState = "failing"

type Api_ProgramList struct {
	Revision uint64
	Programs []Api_Program
}

func (Api_ProgramList) Default() string
func (Api_ProgramList) Program(name string) (Api_Program, *Api_Problem)

const Api_ProgramListMax = 1048576

type Api_ProgramReport struct {
	Awake        int
	Starts       uint64
	Crashes      uint64
	MemoryBytes  uint64
	Failed       *Api_FailedKeys
	Unresponsive *Api_FailedKeys
}

type Api_ProgramState string

const Api_ProgramUnknown Api_ProgramState = "unknown"

const Api_ProgramUnresponsive Api_ProgramState = "unresponsive"

const Api_ProgramsLevel = 12

type Api_Progress struct {
	Done      int
	Total     int
	Bytes     uint64
	BytesLeft uint64
	Rate      uint64
	End       *time.Time
	Blocked   []Api_MoveBlocked
	Waits     []Api_MoveWait
}

const Api_PromoteRelease Api_ReleaseAction = "promote"

type Api_ProposalResult struct {
	Config  Api_SlotConfig
	Refusal string
}

type Api_ProposalResults struct {
	Version  Api_Version
	Cursor   Api_SlotCursor
	Verdicts []Api_ProposalResult
}

type Api_Proxy struct {
	ID                Api_ProxyID
	Address           string
	Admin             string
	Version           Api_Version
	Nack              string
	Status            string
	LastBeat          Api_Duration
	Lag               uint64
	FloatingAddresses []string
	FloatingStandby   []Api_StandbyAddress
	Domains           *Api_ProxyDomains
	Scheme            string
	Entrance          string
	Certificate       Api_CertificateValidity
	Troubles          []Api_NodeErrors
}

type Api_ProxyBeat struct {
	Address           string
	Admin             string
	Version           Api_Version
	Nack              string
	Leaving           bool
	FloatingAddresses []string
	FloatingStandby   []Api_StandbyAddress
	Troubles          []Api_NodeErrors
	Traffic           *Api_TrafficReport
	Domains           *Api_ProxyDomains
	Scheme            string
	Entrance          string
	Certificate       Api_CertificateValidity
}

const Api_ProxyBeatInterval time.Duration = 250000000

type Api_ProxyBeatResponse struct {
	Version Api_Version
	Domains Api_Version
}

type Api_ProxyBeaten = Api_ProxyBeatResponse

type Api_ProxyDomains struct {
	Revision  Api_Version
	Seal      string
	HTTPS     bool
	Redirects bool
	API       bool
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

type Api_ProxyTraffic struct {
	ID Api_ProxyID
	TrafficRates
	Slow string
}

const Api_ProxyUp = "up"

type Api_QueryEvent struct {
	Columns  []string
	Key      string
	Rows     Api_QueryRows
	Slots    []Api_Slot
	Error    *Api_Problem
	Progress *Api_QueryProgress
}

const Api_QueryMemoryMax = 268435456

const Api_QueryNameMax = 2048

type Api_QueryProgress struct {
	Keys            int
	FailedKeys      int
	WithoutDatabase int
	SlotsDone       int
	Slots           int
	Done            bool
}

const Api_QueryResultMax = 67108864

type Api_QueryRows []byte

func (Api_QueryRows) MarshalJSON() ([]byte, error)
func (*Api_QueryRows) UnmarshalJSON(raw []byte) error

const Api_QueryRowsMax = 1000000

const Api_QuerySQLMax = 102400

const Api_QueryTimeoutDefault time.Duration = 10000000000

const Api_QueryTimeoutMax time.Duration = 300000000000

const Api_QueryValueMax = 16777216

type Api_Rate string

func (Api_Rate) Parse() (count int64, per time.Duration)

const Api_RateUnlimited = "none"

const Api_ReadLocal = "local"

type Api_Rebalance struct {
}

const Api_RecoveryLevel = 12

type Api_Refusal struct {
	Code       Api_Code
	Message    string
	IsLasting  bool
	RetryAfter time.Duration
}

func (Api_Refusal) Encode() string

type Api_RegisterResponse struct {
	Node         Api_Node
	Session      Api_SessionID
	BeatEvery    Api_Duration
	Change       Api_ChangeID
	Version      Api_Version
	Note         string
	Report       bool
	Cursor       Api_SlotCursor
	Level        int
	Mark         uint64
	Restrictions *Api_Restrictions
	Archive      *Api_ArchiveOrder
}

type Api_Registered = Api_RegisterResponse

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
	Mark          uint64
	Nonce         string
	Cluster       Api_ClusterID
	Service       string
	State         Api_State
	SlotBits      int
	Replace       bool
	Reports       bool
	Meta          map[string]string
}

func (Api_Registration) Kind() Api_Kind
func (Api_Registration) Validate() *Api_Problem
func (Api_Registration) WithDefaults() Api_Registration
func (Api_Registration) WithKind(kind Api_Kind) Api_Registration

const Api_ReinstateRelease Api_ReleaseAction = "reinstate"

type Api_Release struct {
	Number    int
	Status    Api_ReleaseStatus
	Share     int
	Command   []string
	Env       []string
	Health    string
	Pieces    []string
	Own       []string
	Change    Api_ChangeID
	Created   time.Time
	Message   string
	Image     *Api_Image
	Overrides Api_ImageSettings
	Attempt   int
	Failures  []int
	Was       Api_ReleaseStatus
	Jobs      []Api_JobID
	Former    int
	Began     time.Time
	Ended     time.Time
}

func (Api_Release) CanRun() bool
func (Api_Release) HasItsLayers() bool
func (Api_Release) ImageSettings() Api_ImageSettings
func (Api_Release) IsForAll() bool
func (Api_Release) LayerPieces(index int) []string

type Api_ReleaseAction string

const Api_ReleaseActive Api_ReleaseStatus = "active"

type Api_ReleaseChange struct {
	Program string
	Release int
	Change  Api_ChangeID
	Do      Api_ReleaseAction
	Share   int
}

func (Api_ReleaseChange) Validate() *Api_Problem

const Api_ReleaseCommandMax = 16384

type Api_ReleaseCount struct {
	Program  string
	Release  int
	Keys     int
	Pinned   int
	Due      int
	Failed   int
	Failures []Api_KeyStartError
	Requests int64
	Errors   int64
}

type Api_ReleaseCounts struct {
	Releases []Api_ReleaseCount
	Missing  []Api_MissingSlots
}

type Api_ReleaseFailure struct {
	Program string
	Release int
	Attempt int
	Tag     int
}

const Api_ReleaseFailuresMax = 3

const Api_ReleaseMessageMax = 200

const Api_ReleaseOwnMax = 16

const Api_ReleasePieceSize = 8388608

type Api_ReleaseReport struct {
	Failure *Api_ReleaseFailure
}

const Api_ReleaseReverted Api_ReleaseStatus = "reverted"

const Api_ReleaseSizeMax = 536870912

const Api_ReleaseStaged Api_ReleaseStatus = "staged"

type Api_ReleaseStatus string

func (Api_ReleaseStatus) IsRolledBack() bool

const Api_ReleaseStopped Api_ReleaseStatus = "stopped"

const Api_ReleaseWithdrawn Api_ReleaseStatus = "withdrawn"

const Api_RemoveRelease Api_ReleaseAction = "remove"

type Api_Repair struct {
	Time   time.Time
	Damage string
}

type Api_Replica struct {
	Node  Api_NodeID
	Store Api_StoreID
}

type Api_ReplicaDigest struct {
	Node     Api_NodeID
	Digest   string
	Replaced bool
}

const Api_ReplicasMax = 3

type Api_RequestCounts struct {
	Requests   uint64
	Errors     uint64
	NodeErrors uint64
	Rejected   uint64
}

const Api_ReservedPrefix = "/.stead/"

type Api_Restore struct {
	ID      string
	Key     string
	As      string
	Replace bool
	Point   string
	Deletes bool
	Head    string
	Digest  string
	Life    Api_Life
}

func (Api_Restore) Keys() (source []byte, target []byte, problem *Api_Problem)

type Api_RestoreCounts struct {
	Changed   int64
	Deleted   int64
	Removed   int64
	Unchanged int64
	Later     int64
	Erased    int64
	Refused   int64
	Refusal   string
	Pinned    int64
	Undone    int64
	Reused    int64
	Details   *Api_RollbackDetails
}

func (*Api_RestoreCounts) Add(other Api_RestoreCounts)

const Api_RestoreKeyBytesMax = 32768

const Api_RestoreKeysMax = 250

type Api_RestoreMoment struct {
	At     time.Time
	Before string
	Change string
	Undo   bool
}

type Api_RestorePlan struct {
	Key          string
	Problem      *Api_Problem
	Restore      *Api_Restore
	Last         *Api_ArchivedChange
	Undone       Api_ChangeCount
	Bytes        int64
	Alarms       int
	Replaces     bool
	OtherLife    bool
	Irreversible string
	Notes        []string
}

type Api_RestorePlans struct {
	Plans []Api_RestorePlan
}

type Api_RestoreRequest struct {
	RestoreMoment
	Keys    []string
	As      string
	Replace bool
	Force   bool
}

func (Api_RestoreRequest) Validate() *Api_Problem

const Api_RestoreRequestsMax = 10

const Api_RestoreTextMax = 256

type Api_Restored struct {
	Key     string
	As      string
	ID      string
	Deleted bool
	Bytes   int64
	Alarms  int
	Late    *Api_ChangeCount
	Change  Api_ChangeID
}

type Api_Restriction struct {
	Key        string
	Status     Api_KeyStatus
	Since      time.Time
	Until      time.Time
	Offences   int
	Node       Api_NodeID
	Reason     string
	ByOperator bool
	Message    string
}

type Api_Restrictions struct {
	Keys     []Api_Restriction
	Revision uint64
	Time     time.Time
	Limits   *Api_LimitList
	Rebuild  *Api_ArchiveRebuild
	Programs *Api_ProgramList
}

func (Api_Restrictions) AfterFailures() Api_Restrictions
func (Api_Restrictions) Of(status Api_KeyStatus) []Api_Restriction
func (Api_Restrictions) WithoutKeys() Api_Restrictions

const Api_RestrictionsMax = 1024

func Api_RetryAfterSeconds(after time.Duration) string

const Api_RevertRelease Api_ReleaseAction = "revert"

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
	Copied      int
	Deleted     int
	CopiedBytes uint64
	Estimate    *Api_PlanEstimate
	LeavesState int
	Lossy       int
	Nodes       []Api_PlanNode
	Settles     []Api_ChangeID
	Blocked     []Api_PlanProblem
	Diff        Api_RingDiff
	Changes     bool
	Applied     *Api_ChangeResponse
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

type Api_Rollback struct {
	Program  string
	Release  int
	Key      string
	Revision uint64
}

type Api_RollbackAsk = Api_RollbackRequest

type Api_RollbackDetails struct {
	Keys      []Api_KeyDecision
	More      int
	Variables []string
	Read      time.Time
}

func (*Api_RollbackDetails) Add(other Api_RollbackDetails)

const Api_RollbackKeysMax = 1000

type Api_RollbackRequest struct {
	Change Api_ChangeID
	DryRun bool
	Expect string
}

type Api_Roster struct {
	Mark    Api_RosterVersion
	Proxies []Api_RosterEntry
}

type Api_RosterEntry struct {
	ID      Api_ProxyID
	Address string
	Status  string
}

type Api_RosterItem = Api_RosterEntry

type Api_RosterMark = Api_RosterVersion

const Api_RosterMax = 8388608

type Api_RosterVersion struct {
	Term   uint64
	Number uint64
}

func (Api_RosterVersion) Before(other Api_RosterVersion) bool
func (Api_RosterVersion) String() string

func Api_RoundAlarmTime(at time.Time) time.Time

const Api_SchemeH2C = "h2c://"

type Api_SealedCertificate struct {
	Leaf      []byte
	Chain     string
	SealedKey []byte
	Seal      string
	CA        string
	NotBefore time.Time
	NotAfter  time.Time
}

const Api_ServiceCrashed Api_ServiceFailure = "crashed"

type Api_ServiceFailure string

var Api_ServiceFailures []Api_ServiceFailure

const Api_ServiceFroze Api_ServiceFailure = "froze"

const Api_ServiceKilled Api_ServiceFailure = "killed"

const Api_ServiceUnclear Api_ServiceFailure = "unclear"

type Api_SessionID string

const Api_SetDefault Api_ReleaseAction = "set-default"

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
	Direct     int64
	Balance    Api_Balance
}

func (Api_Settings) Equal(other Api_Settings) bool
func (Api_Settings) KeyRules() ([]Api_KeyRule, *Api_Problem)
func (Api_Settings) MovesKeys(next Api_Settings) string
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
	Balance    *Api_Balance
	Direct     *int64
	Kind       *Api_Kind
	Level      *int
	Force      bool
}

type Api_Shell struct {
	Command []string
	Size    *Api_WindowSize
	Term    string
	Live    bool
}

const Api_ShellBeat time.Duration = 5000000000

const Api_ShellIdleMax time.Duration = 900000000000

type Api_ShellInput struct {
	Stdin []byte
	EOF   bool
	Size  *Api_WindowSize
}

type Api_Slot uint16

const Api_SlotBitsDefault = 12

const Api_SlotBitsMax = 16

const Api_SlotBitsMin = 8

type Api_SlotCheck struct {
	Slot     Api_Slot
	Outcome  Api_CheckOutcome
	Detail   string
	Seq      uint64
	Replicas []Api_ReplicaDigest
	Audited  bool
	Differed []string
}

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

func (Api_SlotConfig) Health(up func(Api_Replica) bool) Api_SlotHealth
func (Api_SlotConfig) HealthOf(replicas int, up func(Api_Replica) bool) Api_SlotHealth
func (Api_SlotConfig) Holds(node Api_NodeID) bool
func (Api_SlotConfig) IsUndecided() bool
func (Api_SlotConfig) PrimaryReplica() Api_Replica
func (Api_SlotConfig) Standing(up func(Api_Replica) bool) Api_SlotHealth
func (Api_SlotConfig) WithoutReplaced(storeOf func(Api_NodeID) Api_StoreID) Api_SlotConfig

type Api_SlotCursor struct {
	Generation uint64
	Index      uint64
}

func (Api_SlotCursor) Compare(other Api_SlotCursor) int
func (Api_SlotCursor) String() string

const Api_SlotDegraded Api_SlotHealth = "degraded"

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
	Copies   int
	Nodes    []Api_SlotNode
	Slots    []Api_SlotConfig
}

type Api_SlotForce struct {
	Node Api_NodeID
}

type Api_SlotHealth string

var Api_SlotHealths []Api_SlotHealth

const Api_SlotISRMax = 32

type Api_SlotLoad struct {
	Slot  Api_Slot
	Node  Api_NodeID
	Rate  float64
	Busy  float64
	Load  float64
	Bytes uint64
}

type Api_SlotMove struct {
	Slot Api_Slot
	Node Api_NodeID
}

const Api_SlotMoving Api_SlotHealth = "moving"

type Api_SlotNode struct {
	ID       Api_NodeID
	Address  string
	Store    Api_StoreID
	Status   Api_NodeStatus
	Left     bool
	Unsteady bool
}

func (Api_SlotNode) IsUp(r Api_Replica) bool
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
	Log     *Api_LogEnd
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

const Api_SlotRecovering Api_SlotHealth = "recovering"

type Api_SlotReport struct {
	Session Api_SessionID
	Slots   []Api_SlotConfig
}

type Api_SlotRequests struct {
	Slot     Api_Slot
	Requests uint64
}

const Api_SlotSettled Api_SlotHealth = "settled"

type Api_SlotStanding = Api_SlotHealth

var Api_SlotStandings []Api_SlotHealth

const Api_SlotStranded Api_SlotHealth = "stranded"

type Api_SlotTraffic struct {
	Slot Api_Slot
	Node Api_NodeID
	Rate float64
}

const Api_SlotUnassigned Api_SlotHealth = "unassigned"

type Api_SlotUse struct {
	Slot     Api_Slot
	Requests uint64
	Busy     time.Duration
	Bytes    uint64
}

type Api_SlotVerdict = Api_ProposalResult

type Api_SlotVerdicts = Api_ProposalResults

type Api_SlotsKept struct {
	Reason string
	Slots  []Api_Slot
}

type Api_SnapshotFacts = Api_SnapshotInfo

type Api_SnapshotInfo struct {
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

func Api_SplitH2C(address string) (hostPort string, h2c bool)

const Api_StageAwaited Api_MemberStage = "awaited"

const Api_StageCatchingUp Api_MemberStage = "catching_up"

const Api_StageLeaving Api_MemberStage = "leaving"

const Api_StageUnlisted Api_MemberStage = "unlisted"

const Api_StageVoter Api_MemberStage = "voter"

type Api_StandbyAddress struct {
	Address string
	Fault   string
}

type Api_State string

const Api_StateHooks Api_State = "hooks"

const Api_StateManaged Api_State = "managed"

const Api_StateNone Api_State = "none"

type Api_StayReason string

func (Api_StayReason) Text() string

const Api_StaysChanged Api_StayReason = "changed"

const Api_StaysNew Api_StayReason = "no-earlier-data"

const Api_StaysOtherLife Api_StayReason = "other-life"

const Api_StaysPinned Api_StayReason = "pinned"

const Api_StaysPruned Api_StayReason = "no-release"

const Api_StaysUnarchived Api_StayReason = "not-in-archive"

const Api_StoreCompared = "compared"

const Api_StoreDiverged = "diverged"

type Api_StoreID string

func (Api_StoreID) Validate() error

type Api_StoreReport struct {
	Full           string
	Room           uint64
	Used           uint64
	Damaged        string
	Differing      []Api_Slot
	DifferingCount int
	LostRing       *Api_Version
	CheckEvery     Api_Duration
	CheckBehind    Api_Duration
	Repairs        []Api_Repair
	DamagedSlots   []Api_Slot
	DamagedCount   int
}

func (Api_StoreReport) HasDisk() bool
func (Api_StoreReport) Limited() Api_StoreReport

func Api_StoredKeyRules(rules []string, current []string) []string

type Api_StrandedSlots map[string]int

func (Api_StrandedSlots) Add(slot Api_SlotConfig)
func (Api_StrandedSlots) String() string

type Api_SuspectReport struct {
	Failure Api_ServiceFailure
	Detail  string
	Keys    []string
}

func (Api_SuspectReport) Validate() *Api_Problem

const Api_SuspectsLevel = 10

const Api_SuspectsMax = 256

const Api_SuspensionMessageMax = 256

const Api_SuspensionReasonMax = 256

const Api_TTLDefault time.Duration = 2000000000

const Api_TTLMax time.Duration = 600000000000

const Api_TTLMin time.Duration = 500000000

type Api_Token struct {
	Name      string
	Role      string
	Prefix    string
	Variables []string
	Programs  []string
	Expires   time.Time
}

type Api_TokenCreation struct {
	Token
	Digest string
}

type Api_TokenList struct {
	Tokens []Api_ListedToken
}

type Api_TokenRevocation struct {
	Name string
}

const Api_TokensLevel = 15

type Api_Traffic struct {
	Window   Api_Duration
	Measured Api_Duration
	TrafficRates
	Nodes   []Api_NodeTraffic
	Proxies []Api_ProxyTraffic
	Slots   []Api_SlotTraffic
	Keys    []Api_KeyTraffic
}

const Api_TrafficBusiestMax = 50

const Api_TrafficInterval time.Duration = 2000000000

const Api_TrafficNodesMax = 500

type Api_TrafficRates struct {
	Rate       float64
	Errors     float64
	NodeErrors float64
	P50        float64
	P99        float64
}

type Api_TrafficReport struct {
	Period    Api_Duration
	Age       Api_Duration
	Nodes     []Api_NodeRequests
	Elsewhere Api_RequestCounts
	Slots     []Api_SlotRequests
	Keys      []Api_KeyRequests
}

var Api_TrafficWindows []time.Duration

func Api_TrimTroubles(sent []Api_NodeErrors) []Api_NodeErrors

const Api_TroublesMax = 16

func Api_Truncate(text string) string

const Api_TypeEvents = "text/event-stream"

const Api_TypeJSON = "application/json"

const Api_TypeLines = "application/x-ndjson"

const Api_TypeRing = "application/vnd.stead.ring"

const Api_TypeRingDelta = "application/vnd.stead.ring-delta+json"

const Api_TypeSlots = "application/vnd.stead.slots"

const Api_TypeSnapshot = "application/vnd.stead.snapshot"

const Api_TypeVersion = "; v=1"

const Api_Unlimited = -1

const Api_UnsetDefault Api_ReleaseAction = "unset-default"

func Api_UsageDays(query url.Values, now time.Time) (from time.Time, to time.Time, problem *Api_Problem)

const Api_UsageDaysMax = 434

const Api_UsageMonths = 13

type Api_UsagePage struct {
	From string
	To   string
	Keys []Api_KeyUsage
	Next string
}

func Api_ValidateAddress(address string) error

func Api_ValidateAlarmName(name string) *Api_Problem

func Api_ValidateKeyRules(rules []string) *Api_Problem

func Api_ValidateMaintenance(lasts Api_Duration) *Api_Problem

func Api_ValidateMemberName(name string) error

func Api_ValidateNodeAddress(address string) error

func Api_ValidateWeight(weight int) *Api_Problem

type Api_VariableChange struct {
	Env   []string
	Unset []string
}

func (Api_VariableChange) Apply(variables []string) ([]string, *Api_Problem)
func (Api_VariableChange) Validate() *Api_Problem

func Api_VariableNames(variables []string) (names []string)

const Api_VariablesSizeMax = 32768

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

const Api_VisitorsLevel = 13

const Api_WeightDefault = 1

const Api_WeightMax = 1000

const Api_WeightMin = 1

type Api_Whoami struct {
	Role          string
	Name          string
	Authenticated bool
	MayChange     bool
}

type Api_WindowSize struct {
	Rows    uint16
	Columns uint16
}

const Api_Withheld = "only operators see the details"

type ArchiveLocation = Api_ArchiveLocation

type ArchiveSettings = Api_ArchiveSettings

type Archiving_Rollbacks interface {
	Await(context.Context, Api_Rollback) error
	Install(slot Api_Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error]
	Request(slot Api_Slot, key []byte, rollback Api_Rollback) (string, error)
	Upgrades(Api_Slot, Api_Rollback) ([]Archiving_Upgrade, Api_RestoreCounts, error)
}

type Archiving_Upgrade struct {
	Key     []byte
	Request string
	Time    time.Time
}

type Changed = Api_ChangeResponse

func Client_BaseURL(member string, scheme string) (string, error)

type Client_Client struct {
	_ func()
}

func (*Client_Client) AddDomain(ctx context.Context, add Api_DomainAdd) (Api_DomainChanged, error)
func (*Client_Client) AddJobKeys(ctx context.Context, id Api_JobID, keys Api_JobKeys) (Api_JobKeysAdded, error)
func (*Client_Client) AddMember(ctx context.Context, name string, replaces string) (Api_Member, error)
func (*Client_Client) Addresses() []string
func (*Client_Client) Alarms(ctx context.Context) (Api_AlarmSummary, error)
func (*Client_Client) AllowKeyRecords(ctx context.Context, id Api_NodeID) error
func (*Client_Client) ArchiveHistory(ctx context.Context, key []byte, query Api_ArchiveHistoryQuery) (Api_ArchiveHistory, error)
func (*Client_Client) ArchiveSnapshot(ctx context.Context, id Api_NodeID) ([]byte, error)
func (*Client_Client) ArchiveStatus(ctx context.Context) (Api_ArchiveStatus, error)
func (*Client_Client) Beat(ctx context.Context, id Api_NodeID, beat Api_Beat) (Api_BeatResponse, error)
func (*Client_Client) BeginArchiveTerm(ctx context.Context, id Api_NodeID, archive string) (Api_ArchiveTerm, error)
func (*Client_Client) BeginRebuild(ctx context.Context, rebuild Api_ArchiveRebuild) (Api_ChangeResponse, error)
func (*Client_Client) CancelChange(ctx context.Context, id Api_ChangeID) (Api_ChangeResponse, error)
func (*Client_Client) CancelJob(ctx context.Context, id Api_JobID) (Api_Job, error)
func (*Client_Client) Change(ctx context.Context, id Api_ChangeID) (Api_Change, error)
func (*Client_Client) ChangeLife(ctx context.Context, id Api_NodeID, change Api_LifeChange) error
func (*Client_Client) ChangeLimits(ctx context.Context, change Api_LimitChange) (Api_ChangeResponse, error)
func (*Client_Client) ChangeLives(ctx context.Context, id Api_NodeID, changes Api_LifeChanges) error
func (*Client_Client) ChangeRelease(ctx context.Context, change Api_ReleaseChange) (Api_ChangeResponse, error)
func (*Client_Client) Changes(ctx context.Context, before Api_ChangeID, limit int) (Api_ChangeList, error)
func (*Client_Client) CheckArchive(ctx context.Context) (Api_ArchiveCheck, error)
func (*Client_Client) CheckCommit(ctx context.Context) error
func (*Client_Client) ClaimAddresses(ctx context.Context, id Api_ProxyID, claims Api_AddressClaims) (Api_AddressPromises, error)
func (*Client_Client) Close()
func (*Client_Client) Cluster(ctx context.Context) (Api_Cluster, error)
func (*Client_Client) CommitArchive(ctx context.Context, id Api_NodeID, commit Api_ArchiveCommit) error
func (*Client_Client) CopyKey(ctx context.Context, asked Api_KeyCopy, progress func(Api_KeyProgress)) (Api_KeyCopied, error)
func (*Client_Client) CreateJob(ctx context.Context, job Api_NewJob) (Api_Job, error)
func (*Client_Client) CreateKey(ctx context.Context, asked Api_KeyCreation) (Api_KeyCreated, error)
func (*Client_Client) CreateToken(ctx context.Context, creation Api_TokenCreation) (Api_ChangeResponse, error)
func (*Client_Client) DeleteKey(ctx context.Context, asked Api_KeyDelete, progress func(Api_KeyProgress)) (Api_KeyDeleted, error)
func (*Client_Client) Diff(ctx context.Context, from string, to string) (Api_RingDiff, error)
func (*Client_Client) DiffChange(ctx context.Context, id Api_ChangeID) (Api_RingDiff, error)
func (*Client_Client) DisableArchive(ctx context.Context) (Api_ChangeResponse, error)
func (*Client_Client) DomainStatus(ctx context.Context) (Api_DomainStatus, error)
func (*Client_Client) DomainUpdate(ctx context.Context, id Api_ProxyID, has Api_Version) (Api_DomainUpdate, error)
func (*Client_Client) Domains(ctx context.Context, host string) (Api_DomainList, error)
func (*Client_Client) Drain(ctx context.Context, id Api_NodeID) (Api_ChangeResponse, error)
func (*Client_Client) DrillArchive(ctx context.Context, drill Api_DrillRequest) (Api_DrillProgress, error)
func (*Client_Client) DropArchive(ctx context.Context, asked Api_ArchiveDrop) (Api_ArchiveDropped, error)
func (*Client_Client) EnableArchive(ctx context.Context, asked Api_ArchiveEnable) (Api_ArchiveEnabled, error)
func (*Client_Client) EndRebuild(ctx context.Context) (Api_ChangeResponse, error)
func (*Client_Client) EraseKey(ctx context.Context, asked Api_KeyDelete, progress func(Api_KeyProgress)) (Api_ErasureResponse, error)
func (*Client_Client) ErasedKeys(ctx context.Context, slot *Api_Slot) (Api_ErasedKeys, error)
func (*Client_Client) Erasure(ctx context.Context, id Api_ChangeID) (Api_Erasure, error)
func (*Client_Client) Erasures(ctx context.Context) (Api_ErasureList, error)
func (*Client_Client) Events(ctx context.Context, after Api_EventID, onEvent func(Api_Event)) error
func (*Client_Client) EvictNode(ctx context.Context, id Api_NodeID) (Api_EvictResponse, error)
func (*Client_Client) FollowMembers(dir string)
func (*Client_Client) ForceSlot(ctx context.Context, slot Api_Slot, node Api_NodeID) (Api_ChangeResponse, error)
func (*Client_Client) Job(ctx context.Context, id Api_JobID) (Api_Job, error)
func (*Client_Client) JobFailures(ctx context.Context, id Api_JobID, after string) (Api_JobFailures, error)
func (*Client_Client) Jobs(ctx context.Context) (Api_Jobs, error)
func (*Client_Client) Key(ctx context.Context, key []byte) (Api_KeyDetail, error)
func (*Client_Client) KeyLog(ctx context.Context, key []byte, after string, limit int) (Api_KeyLog, error)
func (*Client_Client) KeyLogSince(ctx context.Context, key []byte, since time.Time, after string, limit int) (Api_KeyLog, error)
func (*Client_Client) Keys(ctx context.Context, query Client_KeyQuery) (Api_KeyPage, error)
func (*Client_Client) Limits(ctx context.Context, key []byte) (Api_LimitList, error)
func (*Client_Client) Load(ctx context.Context) (Api_ClusterLoad, error)
func (*Client_Client) Locate(ctx context.Context, key []byte) (Api_Location, error)
func (*Client_Client) Maintain(ctx context.Context, id Api_NodeID, lasts Api_Duration) (Api_ChangeResponse, error)
func (*Client_Client) Members(ctx context.Context) (Api_MemberList, error)
func (*Client_Client) Metrics(ctx context.Context) (text []byte, err error)
func (*Client_Client) Node(ctx context.Context, id Api_NodeID) (Api_Node, error)
func (*Client_Client) NodeRestrictions(ctx context.Context, id Api_NodeID) (Api_Restrictions, error)
func (*Client_Client) Nodes(ctx context.Context) (Api_NodeList, error)
func (*Client_Client) Overview(ctx context.Context) (Api_Overview, error)
func (*Client_Client) PatchNode(ctx context.Context, id Api_NodeID, patch Api_NodePatch) (Api_ChangeResponse, error)
func (*Client_Client) PauseJob(ctx context.Context, id Api_JobID) (Api_Job, error)
func (*Client_Client) Pins(ctx context.Context) (Api_PinList, error)
func (*Client_Client) Plan(ctx context.Context, req Api_PlanRequest) (Api_RingPlan, error)
func (*Client_Client) PlanRestore(ctx context.Context, asked Api_RestoreRequest, progress func(Api_KeyProgress)) ([]Api_RestorePlan, error)
func (*Client_Client) PlanRestoreJob(ctx context.Context, job Api_NewJob, progress func(Api_KeyProgress)) (Api_JobPlan, error)
func (*Client_Client) Programs(ctx context.Context) (Api_ProgramList, error)
func (*Client_Client) ProposeSlots(ctx context.Context, proposals Api_SlotProposals) (Api_ProposalResults, error)
func (*Client_Client) Proxies(ctx context.Context) (Api_ProxyList, error)
func (*Client_Client) ProxyBeat(ctx context.Context, id Api_ProxyID, beat Api_ProxyBeat) (Api_ProxyBeatResponse, error)
func (*Client_Client) QueryKeys(ctx context.Context, query Api_KeyQuery, each func(Api_QueryEvent) error) error
func (*Client_Client) Rebalance(ctx context.Context) (Api_ChangeResponse, error)
func (*Client_Client) Rebuild(ctx context.Context, snapshot io.ReadSeeker, size int64) (Api_ChangeResponse, error)
func (*Client_Client) RecordBackup(ctx context.Context) error
func (*Client_Client) RecordDataChange(ctx context.Context, change Api_DataChange) (Api_ChangeResponse, error)
func (*Client_Client) RecreateSlots(ctx context.Context) (Api_ChangeResponse, error)
func (*Client_Client) Register(ctx context.Context, registration Api_Registration) (Api_RegisterResponse, error)
func (*Client_Client) Relay(ctx context.Context, relayed Client_RelayedRequest) (response Client_RelayedResponse, err error)
func (*Client_Client) Remove(ctx context.Context, id Api_NodeID, force bool) (Api_ChangeResponse, error)
func (*Client_Client) RemoveDomain(ctx context.Context, host string) (Api_DomainChanged, error)
func (*Client_Client) RemoveDomainsOf(ctx context.Context, id Api_NodeID, key []byte) error
func (*Client_Client) RemoveMember(ctx context.Context, member string) error
func (*Client_Client) Report(ctx context.Context, id Api_NodeID, session Api_SessionID, view *Ring_View) error
func (*Client_Client) ReportErasures(ctx context.Context, id Api_NodeID, report Api_ErasureReport) (Api_ErasureTasks, error)
func (*Client_Client) ReportRelease(ctx context.Context, id Api_NodeID, report Api_ReleaseReport) error
func (*Client_Client) ReportSlots(ctx context.Context, id Api_NodeID, report Api_SlotReport) error
func (*Client_Client) ReportSuspects(ctx context.Context, id Api_NodeID, report Api_SuspectReport) (Api_ChangeResponse, error)
func (*Client_Client) Restore(ctx context.Context, snapshot io.ReadSeeker, size int64, force bool) (Api_ChangeResponse, error)
func (*Client_Client) RestoreKey(ctx context.Context, planned Api_Restore, progress func(Api_KeyProgress)) (Api_Restored, error)
func (*Client_Client) Restrictions(ctx context.Context) (Api_Restrictions, error)
func (*Client_Client) ResumeJob(ctx context.Context, id Api_JobID, options Api_JobOptions) (Api_Job, error)
func (*Client_Client) ResumeKeys(ctx context.Context, resume Api_KeyResume) (Api_ChangeResponse, error)
func (*Client_Client) RetryJob(ctx context.Context, id Api_JobID, options Api_JobOptions) (Api_Job, error)
func (*Client_Client) RevokeToken(ctx context.Context, name string) (Api_ChangeResponse, error)
func (*Client_Client) Ring(ctx context.Context) (*Ring_View, error)
func (*Client_Client) Rollback(ctx context.Context, req Api_RollbackRequest) (Api_RingPlan, error)
func (*Client_Client) SetCluster(ctx context.Context, patch Api_SettingsPatch) (Api_ChangeResponse, error)
func (*Client_Client) SetMaintenance(ctx context.Context, id Api_NodeID, duration Api_Duration) (Api_ChangeResponse, error)
func (*Client_Client) Slot(ctx context.Context, slot Api_Slot) (Api_SlotConfig, error)
func (*Client_Client) Slots(ctx context.Context) (Api_SlotFeed, error)
func (*Client_Client) Snapshot(ctx context.Context) (io.ReadCloser, error)
func (*Client_Client) StageRelease(ctx context.Context, release Api_NewRelease) (Api_ChangeResponse, error)
func (*Client_Client) SuspendKey(ctx context.Context, suspension Api_KeySuspension) (Api_ChangeResponse, error)
func (*Client_Client) Tokens(ctx context.Context) (Api_TokenList, error)
func (*Client_Client) Traffic(ctx context.Context, window time.Duration) (Api_Traffic, error)
func (*Client_Client) TransferLeader(ctx context.Context, to string) error
func (*Client_Client) Undrain(ctx context.Context, id Api_NodeID) (Api_ChangeResponse, error)
func (*Client_Client) Usage(ctx context.Context, query Client_UsageQuery) (Api_UsagePage, error)
func (*Client_Client) VersionAt(ctx context.Context, number uint64) (Api_RingVersion, error)
func (*Client_Client) Versions(ctx context.Context, before uint64, limit int) (Api_VersionList, error)
func (*Client_Client) Watch(ctx context.Context, have *Ring_View, onView func(*Ring_View)) error
func (*Client_Client) WatchSlots(ctx context.Context, onFeed func(Api_SlotFeed)) error
func (*Client_Client) Whoami(ctx context.Context) (Api_Whoami, error)

type Client_Config struct {
	Members  []string
	Security Transport_Security
	Token    func() string
	Actor    string
	FailFast bool
	Logger   *slog.Logger
	Send     func(via http.RoundTripper, request *http.Request) (*http.Response, error)
}

var Client_ErrUnreachable error

var Client_ErrUntrusted error

type Client_KeyQuery struct {
	Prefix []byte
	Order  Api_KeyOrder
	Limit  int
	After  string
}

func Client_New(config Client_Config) (*Client_Client, error)

func Client_NewTransport(config Client_TransportConfig) (*Client_Transport, error)

type Client_RelayedRequest struct {
	Method string
	Path   string
	Query  url.Values
	Token  string
	Body   []byte
}

type Client_RelayedResponse struct {
	Status   int
	Body     []byte
	Replayed bool
}

func Client_SavedMembers(dir string, given []string) []string

type Client_Transport struct {
	_ func()
}

func (*Client_Transport) Close()
func (*Client_Transport) CloseIdleConnections()
func (*Client_Transport) RoundTrip(r *http.Request) (*http.Response, error)

type Client_TransportConfig struct {
	Config
	DataDir   string
	Proxies   []string
	FirstWait time.Duration
}

type Client_UsageQuery struct {
	Key   []byte
	From  time.Time
	To    time.Time
	After string
}

func Client_WithCluster(ctx context.Context, cluster Api_ClusterID) context.Context

func Client_WithConsistency(ctx context.Context, level string) context.Context

func Client_WithIdempotencyKey(ctx context.Context, key string) context.Context

func Client_WithIfMatch(ctx context.Context, newest Api_ChangeID) context.Context

func Collector_New(node *Nodesvc_Node) prometheus.Collector

func Collector_Registry(node *Nodesvc_Node) *prometheus.Registry

type Config = Client_Config

type Controlplane_ACME struct {
	Email string
	URL   string
	Roots *x509.CertPool
	DNS   bool
}

const Controlplane_ACMEURLDefault = "https://acme-v02.api.letsencrypt.org/directory"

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
	Tokens            *Access_Tokens
	NodeCIDRs         []netip.Prefix
	PlanDelay         time.Duration
	EvictShare        float64
	EvictWindow       time.Duration
	ReplaceAfter      time.Duration
	ReplaceLastAfter  time.Duration
	DNS               Dns_Settings
	SealKey           []byte
	ACME              Controlplane_ACME
	SnapshotDir       string
	SnapshotEvery     time.Duration
	SnapshotKeep      int
	Webhooks          []string
	WebhookKey        []byte
	MemberRoundTrip   time.Duration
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
func (*Controlplane_Member) AddMember(ctx context.Context, origin Fsm_Origin, request Api_MemberAdd) (Api_Member, error)
func (*Controlplane_Member) AdoptRoster(roster Api_Roster)
func (*Controlplane_Member) Alarms(now time.Time) []string
func (*Controlplane_Member) Beat(id Api_NodeID, beat Api_Beat, now time.Time) *Api_Problem
func (*Controlplane_Member) CaughtUp() bool
func (*Controlplane_Member) Changed() <-chan struct{}
func (*Controlplane_Member) CheckNode(registration Api_Registration) *Api_Problem
func (*Controlplane_Member) ClaimAddresses(ctx context.Context, id Api_ProxyID, claims Api_AddressClaims) (Api_AddressPromises, *Api_Problem)
func (*Controlplane_Member) Close(ctx context.Context) error
func (*Controlplane_Member) DNSAddr() string
func (*Controlplane_Member) Done() <-chan struct{}
func (*Controlplane_Member) Err() error
func (*Controlplane_Member) ExchangePeers(message Api_Peers, now time.Time) (Api_Peers, error)
func (*Controlplane_Member) HasLeaderContact() bool
func (*Controlplane_Member) ID() Api_MemberID
func (*Controlplane_Member) InTouch() bool
func (*Controlplane_Member) IsLeader() bool
func (*Controlplane_Member) KeyAlarms(now time.Time) (Api_AlarmSummary, *Api_Problem)
func (*Controlplane_Member) KnowsCluster() bool
func (*Controlplane_Member) LastHeard(id Api_NodeID, now time.Time) (ago time.Duration, load *Api_Load, known bool)
func (*Controlplane_Member) Leader() Api_MemberID
func (*Controlplane_Member) LeaderURL() (string, bool)
func (*Controlplane_Member) Linearize(ctx context.Context) error
func (*Controlplane_Member) MemberList() Api_MemberList
func (*Controlplane_Member) Members() []Api_Member
func (*Controlplane_Member) MergePeers(message Api_Peers, now time.Time) (Api_Peers, error)
func (*Controlplane_Member) MoveRate(since time.Time, now time.Time) Liveness_Pace
func (*Controlplane_Member) MovesOf(id Api_NodeID, now time.Time) *Api_Moves
func (*Controlplane_Member) Nameservers() []Dns_Nameserver
func (*Controlplane_Member) Pace(since time.Time, now time.Time) Liveness_Pace
func (*Controlplane_Member) PlannableChanges(state *Fsm_State, now time.Time) []Api_ChangeID
func (*Controlplane_Member) Propose(ctx context.Context, origin Fsm_Origin, command Fsm_Command) (Fsm_Result, error)
func (*Controlplane_Member) ProposeAlone(ctx context.Context, origin Fsm_Origin, plan func(*Fsm_State) (Fsm_Command, error)) (Fsm_Result, error)
func (*Controlplane_Member) ProposeExclusive(ctx context.Context, origin Fsm_Origin, plan func(*Fsm_State) (Fsm_Command, error)) (Fsm_Result, error)
func (*Controlplane_Member) Proxies(now time.Time) []Api_Proxy
func (*Controlplane_Member) ProxyBeat(id Api_ProxyID, beat Api_ProxyBeat, now time.Time) *Api_Problem
func (*Controlplane_Member) RaftAddr() string
func (*Controlplane_Member) Ready() *Api_Problem
func (*Controlplane_Member) RemoveMember(ctx context.Context, origin Fsm_Origin, nameOrID string) error
func (*Controlplane_Member) Restore(ctx context.Context, actor string, from *Fsm_State, force bool) (Api_ChangeResponse, error)
func (*Controlplane_Member) Roster() *Api_Roster
func (*Controlplane_Member) RosterChanged() <-chan struct{}
func (*Controlplane_Member) SetLeaderCluster(cluster Api_ClusterID)
func (*Controlplane_Member) Settleable(state *Fsm_State, now time.Time) []Api_ChangeID
func (*Controlplane_Member) Snapshots() Api_SnapshotSchedule
func (*Controlplane_Member) State() *Fsm_State
func (*Controlplane_Member) Stats(now time.Time) Httpapi_MemberStats
func (*Controlplane_Member) Stopping(id Api_NodeID) bool
func (*Controlplane_Member) Term() uint64
func (*Controlplane_Member) TimeLeft(id Api_ChangeID, slots int, now time.Time) (estimate time.Duration, known bool)
func (*Controlplane_Member) Traffic(window time.Duration, now time.Time) (*Api_Traffic, *Api_Problem)
func (*Controlplane_Member) Transfer(to string) error
func (*Controlplane_Member) Unhealthy(node *Fsm_Node, now time.Time) string
func (*Controlplane_Member) UpdateRoster(roster Api_Roster)
func (*Controlplane_Member) Vitals(now time.Time) Httpapi_MemberStats

const Controlplane_MemberRoundTripDefault time.Duration = 30000000

func Controlplane_NewConfig() Controlplane_Config

func Controlplane_Open(config Controlplane_Config) (*Controlplane_Member, error)

const Controlplane_PlanDelayDefault time.Duration = 3000000000

const Controlplane_RaftListenDefault = "127.0.0.1:7401"

func Controlplane_ReadSnapshot(source io.Reader) (Api_SnapshotInfo, error)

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

type Data = keysettings_Data

const Dataplane_AdminListenDefault = "127.0.0.1:8081"

const Dataplane_BodiesHeldDefault = 268435456

const Dataplane_BodyMaxDefault = 1073741824

type Dataplane_Config struct {
	ID                    Api_ProxyID
	Listen                string
	HTTPSListen           string
	SealKey               []byte
	Advertise             string
	IsBehindBalancer      bool
	AdminListen           string
	DataDir               string
	Control               []string
	KeyRules              []string
	FloatingAddresses     []netip.Prefix
	FloatingInterface     string
	FloatingCommand       string
	Security              Transport_Security
	Token                 func() string
	SecurityClients       Transport_Security
	Deadline              time.Duration
	LongRunningTimeout    time.Duration
	LongRunningPaths      []string
	HealthPath            string
	RefuseAlarms          bool
	ErrorPages            string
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
	OnMove                Dataplane_TunnelMovePolicy
	TunnelIdle            time.Duration
	Mux                   string
	MuxConnections        int
	FirstWait             time.Duration
	DrainDelay            time.Duration
	Trail                 Dataplane_ForwardingConfig
	StickyCookie          Dataplane_StickyCookie
	AccessLog             Accesslog_Config
	Tracing               Tracing_Config
	Predecessor           *Dataplane_Predecessor
	Origin                Dataplane_Origin
	Logger                *slog.Logger
	_                     func()
}

func (Dataplane_Config) Validate() error

type Dataplane_ConfigStatus struct {
	Origin
	PID     int
	Loaded  time.Time
	Refused string
}

type Dataplane_Configuration = Dataplane_ConfigStatus

const Dataplane_ConnectionsDefault = 65536

const Dataplane_ControlDefault = "127.0.0.1:7400"

const Dataplane_DeadlineDefault time.Duration = 10000000000

const Dataplane_ErrorPagesBuiltin = "builtin"

const Dataplane_FirstWaitDefault time.Duration = 2000000000

type Dataplane_ForwardingConfig struct {
	TrustedProxies Forwarded_Networks
	XForwarded     bool
	Forwarded      bool
	RequestID      bool
	Via            string
	ProxyProtocol  bool
}

const Dataplane_HeadMaxDefault = 16384

const Dataplane_HeadTimeoutDefault time.Duration = 10000000000

const Dataplane_IdleTimeoutDefault time.Duration = 75000000000

const Dataplane_ListenDefault = "127.0.0.1:8080"

const Dataplane_LongRunningTimeoutDefault time.Duration = 3600000000000

const Dataplane_MuxAuto = "auto"

const Dataplane_MuxDefault = "auto"

const Dataplane_MuxOff = "off"

func Dataplane_NewConfig() Dataplane_Config

type Dataplane_OnMove = Dataplane_TunnelMovePolicy

const Dataplane_OnMoveClose Dataplane_TunnelMovePolicy = "close"

const Dataplane_OnMoveHold Dataplane_TunnelMovePolicy = "hold"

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
	HTTPS   *os.File
}

type Dataplane_Proxy struct {
	_ func()
}

func (*Dataplane_Proxy) AbortRestart()
func (*Dataplane_Proxy) Addr() string
func (*Dataplane_Proxy) AdminAddr() string
func (*Dataplane_Proxy) Admit(conn *Inbound_Conn) bool
func (*Dataplane_Proxy) Close(ctx context.Context) error
func (*Dataplane_Proxy) Done() <-chan struct{}
func (*Dataplane_Proxy) Err() error
func (*Dataplane_Proxy) FinishRestart()
func (*Dataplane_Proxy) HTTPSAddr() string
func (*Dataplane_Proxy) HTTPSListenerFile() (*os.File, error)
func (*Dataplane_Proxy) ID() Api_ProxyID
func (*Dataplane_Proxy) Keep()
func (*Dataplane_Proxy) ListenerFiles() (clients *os.File, admin *os.File, err error)
func (*Dataplane_Proxy) Ready() *Api_Problem
func (*Dataplane_Proxy) RecordReloadError(why error)
func (*Dataplane_Proxy) Refuse(conn *Inbound_Conn)
func (*Dataplane_Proxy) Reload(config Dataplane_Config) error
func (*Dataplane_Proxy) ReloadRefused(why error)
func (*Dataplane_Proxy) ReopenLogs() error
func (*Dataplane_Proxy) Serve(conn *Inbound_Conn)
func (*Dataplane_Proxy) Sockets() (clients *os.File, admin *os.File, err error)
func (*Dataplane_Proxy) Yield()

const Dataplane_RateMinDefault = 240

const Dataplane_SameSiteLax = "lax"

const Dataplane_SameSiteNone = "none"

const Dataplane_SameSiteStrict = "strict"

const Dataplane_SecureAlways = "always"

const Dataplane_SecureAuto = "auto"

const Dataplane_SecureNever = "never"

type Dataplane_Setting struct {
	Name   string
	Value  string
	Source string
}

type Dataplane_StickyCookie struct {
	Name     string
	SameSite string
	Secure   string
	Domain   string
	MaxAge   time.Duration
}

const Dataplane_StreamTimeoutDefault time.Duration = 60000000000

type Dataplane_TrailConfig = Dataplane_ForwardingConfig

const Dataplane_TunnelIdleDefault time.Duration = 600000000000

type Dataplane_TunnelMovePolicy string

const Dataplane_UpstreamIdleDefault time.Duration = 4000000000

const Dataplane_UpstreamIdleMaxDefault = 1024

const Dataplane_ViaDefault = "stead"

type Dns_Mode string

type Dns_Nameserver struct {
	Name string
	Host string
}

type Dns_Settings struct {
	Listen    string
	Advertise string
	Zone      string
	Mode      Dns_Mode
	TTL       time.Duration
	Security  Transport_Security
}

func (Dns_Settings) Validate() error

type Domain = Api_Domain

type Erasure = Api_Erasure

type ErasureRound = Api_ErasureRound

type Error = Sticky_Error

type FailedStart = Api_FailedStart

type Forwarded_Networks []netip.Prefix

func (Forwarded_Networks) Contain(addr netip.Addr) bool

type Fsm_Archive struct {
	ArchiveSettings
	Enabled   int64
	Versioned bool
	Revision  uint64
	Term      uint64
	Archiver  Api_NodeID
	Catalog   Api_ArchiveCatalog
	Summary   *Api_ArchiveSummary
	Drills    map[Api_NodeID]Api_ArchiveDrill
}

type Fsm_Change struct {
	ID             Api_ChangeID
	Kind           string
	Node           Api_NodeID
	Actor          string
	Time           int64
	Finished       int64
	First          Api_Version
	Last           Api_Version
	Status         Api_ChangeStatus
	Progress       Api_Progress
	Lossy          bool
	LeavesState    int
	Detail         string
	Words          string
	Updated        uint64
	With           Api_ChangeID
	ReplicasBefore int
	Overtaken      int
	Key            string
	_              func()
}

func (*Fsm_Change) API() Api_Change
func (*Fsm_Change) ForOperators() Api_Change
func (*Fsm_Change) IsExpiry() bool
func (*Fsm_Change) Planned() bool
func (*Fsm_Change) Want() [][]Api_NodeID

type Fsm_Command interface {
	unexported()
}

type Fsm_Delivery struct {
	Webhook string
	Index   uint64
}

type Fsm_Edits struct {
	Replicas int
	Add      []Api_Registration
	Undrain  []Api_NodeID
	Patch    []Fsm_Patch
	Remove   []Api_NodeID
	Drain    []Api_NodeID
	Unpin    []string
	Pin      []Api_Pin
	Force    bool
}

func (Fsm_Edits) Empty() bool

type Fsm_EndedLife struct {
	limitedKey
	Life      Api_Life
	Hosts     []string
	Pin       Api_Pin
	Redirects map[string]string
}

type Fsm_GenerationStart struct {
	Kind    string
	Actor   string
	Time    time.Time
	Detail  string
	Level   int
	Members []Fsm_Member
}

type Fsm_Job struct {
	Job
	Token           uint64
	Change          Api_ChangeID
	Run             uint64
	Pass            uint32
	Since           uint32
	SucceededBefore int64
	Expected        int64
	FailedBefore    int64
	IsSelected      bool
}

type Fsm_LogReport struct {
	Node Api_NodeID
	Log  Api_LogEnd
}

type Fsm_Member struct {
	ID   Api_MemberID
	Name string
}

type Fsm_Node struct {
	Index        Ring_NodeIndex
	Registration Api_Registration
	Session      Api_SessionID
	Status       Api_NodeStatus
	Since        int64
	Registered   int64
	Draining     bool
	Held         bool
	Left         bool
	Out          bool
	Damaged      string
	DiskFull     bool
	Unsteady     bool
	MissedPlan   bool
	Awaited      bool
	Maintenance  int64
	Mark         uint64
}

func (*Fsm_Node) Maintained(now time.Time) bool
func (*Fsm_Node) ResetsOnDown() bool
func (*Fsm_Node) Schedulable() bool
func (*Fsm_Node) Static() bool

type Fsm_Origin struct {
	Actor      string
	Key        string
	Request    string
	BaseChange Api_ChangeID
}

type Fsm_Patch struct {
	Node  Api_NodeID
	Patch Api_NodePatch
}

type Fsm_Pin struct {
	Pin
	Slot   Api_Slot
	Change Api_ChangeID
}

type Fsm_Refusal struct {
	Field   string
	Node    Api_NodeID
	Problem *Api_Problem
}

type Fsm_Replica struct {
	Node  Ring_NodeIndex
	Store Api_StoreID
}

type Fsm_Report struct {
	Node    Api_NodeID
	Session Api_SessionID
	Version Api_Version
	Owners  []Api_NodeID
	Rows    []byte
	Configs []Api_SlotConfig
}

type Fsm_RequestedMember struct {
	Name     string
	Replaces Api_MemberID
}

type Fsm_Result struct {
	Problem  *Api_Problem
	Change   Api_ChangeID
	Version  Api_Version
	Index    uint64
	Node     *Fsm_Node
	Created  bool
	Note     string
	Term     Api_ArchiveTerm
	Verdicts []Api_ProposalResult
	Replayed bool
}

type Fsm_RingAt struct {
	Table    *Ring_Table
	Settings Api_Settings
}

type Fsm_Size struct {
	Changes      int
	Versions     int
	HistoryBytes int
	Results      int
}

type Fsm_Slot struct {
	Epoch    Api_Epoch
	Primary  Ring_NodeIndex
	ISR      []Fsm_Replica
	Kind     Fsm_SlotKind
	Proposer Api_NodeID
	Proposal uint64
	Awaits   Api_NodeID
	Known    Api_Epoch
	Updated  uint64
	WantedBy Api_ChangeID
	Claim    []Api_Replica
	Former   []Api_NodeID
	GivenUp  Api_Epoch
	Reports  []Fsm_LogReport
}

func (Fsm_Slot) Recovering() bool
func (Fsm_Slot) Undecided() Api_StoreID

type Fsm_SlotKind uint8

func (Fsm_SlotKind) String() string

type Fsm_State struct {
	Cluster          Api_ClusterID
	Generation       uint64
	Number           uint64
	Index            uint64
	Level            int
	Clock            int64
	Settings         Api_Settings
	Members          []Fsm_Member
	RequestedMembers []Fsm_RequestedMember
	_                func()
}

func (*Fsm_State) Archive() *Fsm_Archive
func (*Fsm_State) ArchiveErasures() (list []Api_ArchiveErasure)
func (*Fsm_State) At(number uint64) (Fsm_RingAt, *Api_Problem)
func (*Fsm_State) AtFrom(present *Ring_Table, number uint64) (Fsm_RingAt, *Api_Problem)
func (*Fsm_State) Awaiting() []Api_NodeID
func (*Fsm_State) Change(id Api_ChangeID) (*Fsm_Change, *Api_Problem)
func (*Fsm_State) Changes(before Api_ChangeID, limit int) (list []*Fsm_Change, more bool)
func (*Fsm_State) Check() (_ error)
func (*Fsm_State) CheckArchivable() *Api_Problem
func (*Fsm_State) CheckBase(base Api_ChangeID) *Api_Problem
func (*Fsm_State) CheckErasing(id Api_NodeID, store Api_StoreID) *Api_Problem
func (*Fsm_State) CheckKind(r Api_Registration) *Api_Problem
func (*Fsm_State) CheckRestore(from *Fsm_State, force bool) *Api_Problem
func (*Fsm_State) CheckTarget(id Api_NodeID) *Api_Problem
func (*Fsm_State) ChecksDisks() bool
func (*Fsm_State) CopiesNeeded() int
func (*Fsm_State) CopiesUp(number Api_Slot) (count int)
func (*Fsm_State) DefaultLimits() Api_Limits
func (*Fsm_State) Deliveries() []Fsm_Delivery
func (*Fsm_State) Delivery(webhook string) (uint64, bool)
func (*Fsm_State) Encode(w io.Writer) error
func (*Fsm_State) EndOfEvents() Api_EventID
func (*Fsm_State) EndedLife(key string, life Api_Life) Fsm_EndedLife
func (*Fsm_State) ErasedKeys(slot *Api_Slot) []Api_ErasedKey
func (*Fsm_State) Erasure(id Api_ChangeID) (_ Api_Erasure, isKnown bool)
func (*Fsm_State) ErasureTasks(node Api_NodeID) []Api_ErasureTask
func (*Fsm_State) Erasures() Api_ErasureList
func (*Fsm_State) EventID(change *Fsm_Change) Api_EventID
func (*Fsm_State) Events(after Api_EventID) []*Fsm_Change
func (*Fsm_State) EventsGone(after Api_EventID) bool
func (*Fsm_State) FailsOver(node *Fsm_Node, lost func(Api_NodeID) bool) (_ bool)
func (*Fsm_State) ForArchive() *Fsm_State
func (*Fsm_State) FormerArchive(id string) (Api_FormerArchive, *Api_Problem)
func (*Fsm_State) FormerArchives() []Api_FormerArchive
func (*Fsm_State) Fresh() bool
func (*Fsm_State) HandsOver() bool
func (*Fsm_State) HasHomes() bool
func (*Fsm_State) HasKeyRecords() bool
func (*Fsm_State) HeldChanges() []*Fsm_Change
func (*Fsm_State) History(before Api_ChangeID, limit int) (list []*Fsm_Change, more bool)
func (*Fsm_State) Homes() iter.Seq2[Api_Slot, []Ring_NodeIndex]
func (*Fsm_State) InRecovery() bool
func (*Fsm_State) IsLost(number Api_Slot) bool
func (*Fsm_State) IsPinned(key []byte) bool
func (*Fsm_State) Job(id Api_JobID) (Fsm_Job, *Api_Problem)
func (*Fsm_State) Jobs() []Fsm_Job
func (*Fsm_State) KeptNodes() map[Api_NodeID]bool
func (*Fsm_State) Kinds() []Api_Kind
func (*Fsm_State) KnowsOf(key string) bool
func (*Fsm_State) LastBackup() time.Time
func (*Fsm_State) LastDroppedIndex() uint64
func (*Fsm_State) Limits() Api_LimitList
func (*Fsm_State) LimitsOf(key []byte) Api_KeyLimits
func (*Fsm_State) MayReport() bool
func (*Fsm_State) NewestChange() Api_ChangeID
func (*Fsm_State) Node(id Api_NodeID) *Fsm_Node
func (*Fsm_State) NodeAt(index Ring_NodeIndex) *Fsm_Node
func (*Fsm_State) Nodes() []*Fsm_Node
func (*Fsm_State) OldestChange() Api_ChangeID
func (*Fsm_State) OldestVersion() Api_Version
func (*Fsm_State) Pending() []*Fsm_Change
func (*Fsm_State) Pins() []Fsm_Pin
func (*Fsm_State) PlanBase() uint64
func (*Fsm_State) Preview(command Fsm_Command) (*Fsm_State, Fsm_Result)
func (*Fsm_State) Recovering() int
func (*Fsm_State) RecoveringFrom(id Api_NodeID) int
func (*Fsm_State) ReportOf(node Api_NodeID, session Api_SessionID, table *Ring_Table) Fsm_Report
func (*Fsm_State) ReportOfConfigs(node Api_NodeID, session Api_SessionID, version Api_Version, configs []Api_SlotConfig) Fsm_Report
func (*Fsm_State) RequestedMember(name string) (Fsm_RequestedMember, bool)
func (*Fsm_State) Restrictions(now time.Time) Api_Restrictions
func (*Fsm_State) RestrictionsRevision() uint64
func (*Fsm_State) RunningChanges() []*Fsm_Change
func (*Fsm_State) Size() Fsm_Size
func (*Fsm_State) Slot(slot Api_Slot) Fsm_Slot
func (*Fsm_State) SlotConfig(number Api_Slot) Api_SlotConfig
func (*Fsm_State) SlotCount() int
func (*Fsm_State) SlotHealth(number Api_Slot, replicas int) Api_SlotHealth
func (*Fsm_State) SlotNodes() []Api_SlotNode
func (*Fsm_State) SlotsClaimedByNoneOf(nodes []Api_NodeID) (slots []Api_Slot)
func (*Fsm_State) SlotsHeld() map[Ring_NodeIndex]int
func (*Fsm_State) SlotsInSync() map[Ring_NodeIndex]int
func (*Fsm_State) SlotsIndex() uint64
func (*Fsm_State) SlotsSince(after uint64, all bool) []Api_SlotConfig
func (*Fsm_State) StoredResult(origin Fsm_Origin) (*Fsm_Result, *Api_Problem)
func (*Fsm_State) StuckSlots(node *Fsm_Node) []Api_MoveBlocked
func (*Fsm_State) Table() *Ring_Table
func (*Fsm_State) Time() time.Time
func (*Fsm_State) Unreported(number Api_Slot) (nodes []Api_NodeID)
func (*Fsm_State) Version() Api_Version
func (*Fsm_State) Versions(before uint64, limit int) (list []Api_RingVersion, more bool)
func (*Fsm_State) WantTable() *Ring_Table
func (*Fsm_State) Wanted(number Api_Slot) []Ring_NodeIndex
func (*Fsm_State) WithEdits(edits Fsm_Edits) (after *Fsm_State, done Fsm_Edits, refused []Fsm_Refusal)
func (*Fsm_State) WithKnowledgeOf(later *Fsm_State) *Fsm_State
func (*Fsm_State) WithNewGeneration(from *Fsm_State, start Fsm_GenerationStart) *Fsm_State

type Head = Wire_Head

type Httpapi_MemberStats struct {
	CommitIndex  uint64
	LastIndex    uint64
	SinceContact time.Duration
	WriteWait    time.Duration
	LogBytes     int64
	DiskFree     uint64
	DiskSize     uint64
}

type Inbound_Conn struct {
	net.Conn
	_ func()
}

func (*Inbound_Conn) Abort()
func (*Inbound_Conn) AllowQuietBody(timeout time.Duration)
func (*Inbound_Conn) Body() io.Reader
func (*Inbound_Conn) CertifiedNames() []string
func (*Inbound_Conn) CloseOnDisconnect(closer io.Closer) bool
func (*Inbound_Conn) DisableKeepAlive()
func (*Inbound_Conn) Fault() error
func (*Inbound_Conn) HTTP2() bool
func (*Inbound_Conn) Head() *Wire_Request
func (*Inbound_Conn) Hijack() (socket net.Conn, early []byte)
func (*Inbound_Conn) InterruptRead()
func (*Inbound_Conn) IsPlainTCP() bool
func (*Inbound_Conn) IsTLS() bool
func (*Inbound_Conn) Received() int64
func (*Inbound_Conn) Send(p []byte) error
func (*Inbound_Conn) SendInterim(p []byte) error
func (*Inbound_Conn) SendPipe(pipe *Socket_Pipe) error
func (*Inbound_Conn) ServerName() string
func (*Inbound_Conn) ShouldKeepAlive() bool

type Job = Api_Job

type JobCounts = Api_JobCounts

type JobOptions = Api_JobOptions

type KeySummary = Api_KeySummary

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

func Kv_OpenScratch(dir string, view *Ring_View) (*Kv_Scratch, error)

type Kv_Place struct {
	Slot Api_Slot
	Hash uint64
	Key  []byte
	Name []byte
}

type Kv_Scratch struct {
	*store
}

func (*Kv_Scratch) EachEntry(slot Api_Slot, key []byte, do func(name []byte, entry Kv_Entry) error) (_ error)
func (*Kv_Scratch) Install(slot Api_Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error]

type Kv_Server struct {
	_ func()
}

func (*Kv_Server) Addr() string
func (*Kv_Server) Close(ctx context.Context) error
func (*Kv_Server) Done() <-chan struct{}
func (*Kv_Server) Err() error
func (*Kv_Server) Ready() *Api_Problem

const Kv_StoreDisk Kv_StoreKind = "disk"

type Kv_StoreKind string

const Kv_StoreMemory Kv_StoreKind = "memory"

const Kv_ValueSizeMax = 16777216

type Kv_Version struct {
	Writer uint64
	Number uint64
}

func (Kv_Version) ETag() string

type LifeChange = Api_LifeChange

type Liveness_Pace struct {
	Bytes     uint64
	BytesLeft uint64
	Rate      uint64
	Blocked   []Api_MoveBlocked
}

type Location = Api_Location

type NodeCount = Api_NodeCount

type Nodesvc_AlarmAction struct {
	Do   string
	Key  string
	Name string
}

func Nodesvc_AllowRepeat(r *http.Request)

type Nodesvc_ArchiveConfig struct {
	KeyFile         string
	CredentialsFile string
	UsesMetadata    bool
	Hold            uint64
}

const Nodesvc_ArchiveHoldDefault = 4294967296

func Nodesvc_BeginAlarm(r *http.Request) error

const Nodesvc_CheckEveryDefault time.Duration = 604800000000000

func Nodesvc_CheckListen(listen string, advertise string) error

type Nodesvc_Checker = Replication_Checker

type Nodesvc_Config struct {
	ID                Api_NodeID
	Advertise         string
	PublicAddress     string
	PublicListen      string
	PublicCertificate *Transport_Certificate
	DataDir           string
	Control           []string
	Zone              string
	Weight            int
	OnDown            Api_OnDown
	TTL               time.Duration
	ServiceName       string
	Kind              Api_Kind
	Service           Replication_Service
	State             Api_State
	Replace           bool
	Meta              map[string]string
	ParkWait          time.Duration
	ParkedMax         int
	DrainWait         time.Duration
	AckTimeout        time.Duration
	DrainTimeout      time.Duration
	CopyOut           uint64
	CopyIn            uint64
	CopySlots         int
	LogBytes          uint64
	DiskReserve       uint64
	ServiceDir        string
	CheckEvery        time.Duration
	Healthy           func(context.Context) error
	Files             func() *Api_FileReport
	AuditFiles        func(context.Context, Api_Slot) (differed []string, err error)
	Programs          func() Api_ProgramReport
	AroundKeyChange   func(ctx context.Context, key []byte, isDeletion bool, change func(held context.Context) error) error
	AroundRestore     func(ctx context.Context, slot Api_Slot, restore func() error) error
	BeforeRestore     func(ctx context.Context, slot Api_Slot, state io.Reader) error
	CheckCopy         func(image io.Reader, key []byte) error
	CreateKey         func(ctx context.Context, key []byte) error
	KeySettings       keyops_Settings
	Rollbacks         Archiving_Rollbacks
	EraseFiles        func(ctx context.Context, slot Api_Slot, key []byte) error
	PurgeFiles        func(ctx context.Context) error
	PurgeDelay        time.Duration
	LongPurgeDelay    time.Duration
	Archive           Nodesvc_ArchiveConfig
	Security          Transport_Security
	Token             func() string
	Logger            *slog.Logger
	ControlPlane      Nodesvc_ControlPlane
	_                 func()
}

func (Nodesvc_Config) Validate() error
func (Nodesvc_Config) ValidateAt(listen string) error

type Nodesvc_ControlPlane interface {
	Beat(context.Context, Api_NodeID, Api_Beat) (Api_BeatResponse, error)
	Drain(context.Context, Api_NodeID) (Api_ChangeResponse, error)
	Node(context.Context, Api_NodeID) (Api_Node, error)
	ProposeSlots(context.Context, Api_SlotProposals) (Api_ProposalResults, error)
	Register(context.Context, Api_Registration) (Api_RegisterResponse, error)
	Remove(ctx context.Context, id Api_NodeID, force bool) (Api_ChangeResponse, error)
	Report(ctx context.Context, id Api_NodeID, session Api_SessionID, view *Ring_View) error
	ReportSlots(context.Context, Api_NodeID, Api_SlotReport) error
	Watch(ctx context.Context, have *Ring_View, onView func(*Ring_View)) error
	WatchSlots(ctx context.Context, onFeed func(Api_SlotFeed)) error
}

const Nodesvc_DrainWaitDefault time.Duration = 20000000000

type Nodesvc_Durable = Replication_Durable

var Nodesvc_ErrBroken error

var Nodesvc_ErrDamaged error

var Nodesvc_ErrDirectTransfer error

var Nodesvc_ErrForeignDirectory error

var Nodesvc_ErrForeignFolder error

var Nodesvc_ErrRebuilt error

type Nodesvc_HandoverDelay struct {
	_ func()
}

func (*Nodesvc_HandoverDelay) End()
func (*Nodesvc_HandoverDelay) Extend() *Nodesvc_HandoverDelay
func (*Nodesvc_HandoverDelay) Notice() <-chan struct{}

const Nodesvc_HandoverDelayMax time.Duration = 60000000000

type Nodesvc_Hold struct {
	_ func()
}

func (*Nodesvc_Hold) BeginRead() (confirm func(context.Context) error)
func (*Nodesvc_Hold) Context() context.Context
func (*Nodesvc_Hold) LacksCopies() bool
func (*Nodesvc_Hold) Moving() <-chan struct{}
func (*Nodesvc_Hold) Release()

const Nodesvc_InternalPrefix = "/.stead/"

func Nodesvc_IsAlarmOrJob(r *http.Request) bool

func Nodesvc_IsDamaged(err error) bool

type Nodesvc_KeyFunc func(w http.ResponseWriter, r *http.Request) error

func Nodesvc_KeyOf(ctx context.Context) []byte

type Nodesvc_KeyState struct {
	Key       []byte
	Bytes     int64
	Written   time.Time
	FreeBytes int64
}

type Nodesvc_Keyed interface {
	Install(slot Api_Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error]
	Key(slot Api_Slot, key []byte) (Nodesvc_KeyState, error)
	Keys(slot Api_Slot) iter.Seq2[Nodesvc_KeyState, error]
	Purge(ctx context.Context, slot Api_Slot) error
	ViewKey(slot Api_Slot, key []byte) (Replication_View, error)
}

type Nodesvc_LimitStats struct {
	Rate        uint64
	Concurrency uint64
	Bytes       uint64
	Suspended   uint64
	Busy        uint64
	Saturated   bool
	Waiting     int
	Waited      uint64
}

func Nodesvc_MayRepair(config Nodesvc_Config, err error) bool

func Nodesvc_NewConfig() Nodesvc_Config

func Nodesvc_NewServer(handler http.Handler, logger *slog.Logger) *Nodesvc_Server

type Nodesvc_Node struct {
	_ func()
}

func (*Nodesvc_Node) AlarmsHandler() http.Handler
func (*Nodesvc_Node) AwaitRestrictions(ctx context.Context, revision uint64) error
func (*Nodesvc_Node) AwaitStoppingNodes(ctx context.Context)
func (*Nodesvc_Node) BeforeHandover(ctx context.Context, key []byte, do func(context.Context)) error
func (*Nodesvc_Node) BeginHold(ctx context.Context, key []byte) (*Nodesvc_Hold, error)
func (*Nodesvc_Node) ChangeLives(ctx context.Context, changes []Api_LifeChange) (_ error)
func (*Nodesvc_Node) CheckFull(slot Api_Slot, key []byte) *Api_Problem
func (*Nodesvc_Node) CheckSuspended(key []byte) *Api_Problem
func (*Nodesvc_Node) Close(ctx context.Context) error
func (*Nodesvc_Node) CompleteRequest(r *http.Request, key []byte)
func (*Nodesvc_Node) CopyKey(ctx context.Context, from []byte, to []byte, replace bool) error
func (*Nodesvc_Node) CreateKey(ctx context.Context, key []byte) error
func (*Nodesvc_Node) Deadline(r *http.Request) (deadline time.Time, isKnown bool)
func (*Nodesvc_Node) DelayHandover(ctx context.Context, key []byte) (*Nodesvc_HandoverDelay, error)
func (*Nodesvc_Node) DeleteKey(ctx context.Context, key []byte) error
func (*Nodesvc_Node) DeleteOwnKey(ctx context.Context, key []byte) error
func (*Nodesvc_Node) Done() <-chan struct{}
func (*Nodesvc_Node) Epoch(slot Api_Slot) (epoch Api_Epoch, serves bool)
func (*Nodesvc_Node) Err() error
func (*Nodesvc_Node) FetchPrograms(ctx context.Context) error
func (*Nodesvc_Node) Guard(next http.Handler) http.Handler
func (*Nodesvc_Node) HandleAlarms(handler http.Handler)
func (*Nodesvc_Node) HasFullDisk(slot Api_Slot) bool
func (*Nodesvc_Node) Hold(ctx context.Context, key []byte, during func(context.Context)) error
func (*Nodesvc_Node) HoldSlot(ctx context.Context, key []byte, during func(context.Context)) error
func (*Nodesvc_Node) ID() Api_NodeID
func (*Nodesvc_Node) Internal() http.Handler
func (*Nodesvc_Node) IsSuspect(key []byte) bool
func (*Nodesvc_Node) KeyCreated(ctx context.Context, key []byte)
func (*Nodesvc_Node) KeyHandler(serve Nodesvc_KeyFunc) http.Handler
func (*Nodesvc_Node) Leave(ctx context.Context) error
func (*Nodesvc_Node) Level() int
func (*Nodesvc_Node) LimitsOf(key []byte) Api_Limits
func (*Nodesvc_Node) Members() []string
func (*Nodesvc_Node) Owns(slot Api_Slot) bool
func (*Nodesvc_Node) Patience(r *http.Request) (context.Context, context.CancelFunc)
func (*Nodesvc_Node) PeerHandler(serve Nodesvc_KeyFunc) http.Handler
func (*Nodesvc_Node) Programs() Api_ProgramList
func (*Nodesvc_Node) Proxies(ctx context.Context) ([]Api_Proxy, error)
func (*Nodesvc_Node) QueueAlarms()
func (*Nodesvc_Node) Read(ctx context.Context, key []byte, read func() error) error
func (*Nodesvc_Node) ReadSlot(ctx context.Context, slot Api_Slot, read func() error) error
func (*Nodesvc_Node) Ready() *Api_Problem
func (*Nodesvc_Node) RefuseWrongNode(w http.ResponseWriter, r *http.Request) (refused bool)
func (*Nodesvc_Node) ReportRelease(ctx context.Context, report Api_ReleaseReport) error
func (*Nodesvc_Node) ReportSuspects(ctx context.Context, report Api_SuspectReport) error
func (*Nodesvc_Node) RestrictionsChanged() <-chan struct{}
func (*Nodesvc_Node) Schedule(ctx context.Context, key []byte, alarm Api_Alarm) error
func (*Nodesvc_Node) Scheduled(ctx context.Context, key []byte, name string) (alarm Api_Alarm, found bool, err error)
func (*Nodesvc_Node) ServePublic(handler http.Handler)
func (*Nodesvc_Node) ShareWrites(r *http.Request) (end func())
func (*Nodesvc_Node) Slots() []Nodesvc_SlotInfo
func (*Nodesvc_Node) Stats() Nodesvc_Stats
func (*Nodesvc_Node) Unschedule(ctx context.Context, key []byte, name string) error
func (*Nodesvc_Node) UnscheduleAll(ctx context.Context, key []byte) error
func (*Nodesvc_Node) Update(ctx context.Context, key []byte, propose func() ([]byte, error)) (any, error)
func (*Nodesvc_Node) UpdateAnnex(ctx context.Context, slot Api_Slot, annex []byte, records iter.Seq2[[]byte, error]) error
func (*Nodesvc_Node) UpdateParts(ctx context.Context, key []byte, records iter.Seq2[[]byte, error]) error
func (*Nodesvc_Node) View() *Ring_View

func Nodesvc_Open(config Nodesvc_Config) (*Nodesvc_Node, error)

func Nodesvc_OperatorHandler(next http.HandlerFunc) http.Handler

const Nodesvc_ParkWaitDefault time.Duration = 5000000000

const Nodesvc_ParkedBytesMax = 67108864

const Nodesvc_ParkedMaxDefault = 1024

type Nodesvc_PausedSlots struct {
	Slots []Api_Slot
}

type Nodesvc_Preparer = Replication_Preparer

const Nodesvc_PurgeDelayDefault time.Duration = 300000000000

type Nodesvc_Rehearser = Replication_DryRunner

type Nodesvc_Replayer interface {
	Install(slot Api_Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error]
	Key(slot Api_Slot, key []byte) (Nodesvc_KeyState, error)
	Keys(slot Api_Slot) iter.Seq2[Nodesvc_KeyState, error]
	OpenScratch(dir string) (Nodesvc_Scratch, error)
	Purge(ctx context.Context, slot Api_Slot) error
	ViewKey(slot Api_Slot, key []byte) (Replication_View, error)
}

func Nodesvc_ReportDamage(config Nodesvc_Config, err error)

type Nodesvc_Route struct {
	Key   []byte
	Hash  uint64
	Slot  Api_Slot
	Epoch Api_Epoch
}

func Nodesvc_RouteOf(ctx context.Context) (route Nodesvc_Route, ok bool)

type Nodesvc_Scratch interface {
	Apply(slot Api_Slot, record []byte) (any, error)
	Drop(slot Api_Slot) error
	Install(slot Api_Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error]
	Key(slot Api_Slot, key []byte) (Nodesvc_KeyState, error)
	Keys(slot Api_Slot) iter.Seq2[Nodesvc_KeyState, error]
	Purge(ctx context.Context, slot Api_Slot) error
	Restore(slot Api_Slot, r io.Reader) error
	Snapshot(slot Api_Slot, w io.Writer) error
	ViewKey(slot Api_Slot, key []byte) (Replication_View, error)
}

func Nodesvc_SendAgain(w http.ResponseWriter, r *http.Request, problem *Api_Problem)

type Nodesvc_Server struct {
	*http.Server
	_ func()
}

func (*Nodesvc_Server) Close() error
func (*Nodesvc_Server) Shutdown(ctx context.Context) error

type Nodesvc_Service = Replication_Service

type Nodesvc_Sizer = Replication_Sizer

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

type Nodesvc_Starting struct {
	Within time.Duration
}

func (Nodesvc_Starting) Error() string

type Nodesvc_Stats struct {
	Served        uint64
	Redirected    uint64
	Refused       uint64
	Direct        uint64
	Unparked      uint64
	Parked        int64
	ParkedBytes   int64
	Slots         int
	RingVersion   uint64
	Registrations uint64
	Beats         uint64
	BeatFailures  uint64
	Limits        Nodesvc_LimitStats
	Replication   *Replication_Stats
	Alarms        *Alarms_Stats
	PeerBytesIn   uint64
	PeerBytesOut  uint64
	Canary        time.Duration
	Comparisons   [4]uint64
	Differing     int
	CheckBehind   time.Duration
	Repairs       int
}

type Nodesvc_Verifier = Replication_Verifier

type Nodesvc_View = Replication_View

type Nodesvc_Viewer = Replication_Viewer

func Nodesvc_WriteError(w http.ResponseWriter, r *http.Request, err error)

type Origin = Dataplane_Origin

const Ownership_Abort Ownership_ProposalKind = 13

const Ownership_Accept Ownership_EpochCheck = 1

const Ownership_Accepted Ownership_Refusal = ""

type Ownership_Accepts = Ownership_EpochCheck

type Ownership_Act = Ownership_Action

type Ownership_Action uint8

const Ownership_Adopt Ownership_EpochCheck = 2

func Ownership_AppendEpoch(history []Ownership_EpochStart, last Ownership_Seq, epoch Api_Epoch) []Ownership_EpochStart

const Ownership_Backup Ownership_Role = 1

func Ownership_CheckEpoch(adopted Api_Epoch, offered Api_Epoch) Ownership_EpochCheck

type Ownership_ClusterState[M comparable] struct {
	Replicas   int
	Registered func(M) bool
	Up         func(M) bool
	Wanted     func(M) bool
	Missing    func(isr []M) int
}

func Ownership_Committed[M comparable](commit Ownership_Seq, durable Ownership_Seq, need []M, acked func(M) (Ownership_Seq, bool)) Ownership_Seq {
	panic("")
}

func Ownership_CommonPrefix(mine []Ownership_EpochStart, mineLast Ownership_Seq, theirs []Ownership_EpochStart, theirsLast Ownership_Seq) Ownership_Seq

const Ownership_Compare Ownership_ProposalKind = 19

func Ownership_CompareLogs(a Api_LogEnd, b Api_LogEnd, givenUp Api_Epoch) int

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

const Ownership_Copy Ownership_Action = 1

const Ownership_CopyTo Ownership_Action = 1

func Ownership_Decide[M comparable](now Ownership_Config[M], p Ownership_Proposal[M], facts Ownership_ClusterState[M]) (Ownership_Config[M], Ownership_Refusal) {
	panic("")
}

const Ownership_Dispute Ownership_ProposalKind = 17

const Ownership_Diverge Ownership_ProposalKind = 18

func Ownership_EndOf(history []Ownership_EpochStart, last Ownership_Seq) Api_LogEnd

type Ownership_EpochCheck uint8

type Ownership_EpochStart struct {
	Epoch Api_Epoch
	Start Ownership_Seq
}

const Ownership_Expand Ownership_ProposalKind = 10

type Ownership_Facts[M comparable] = Ownership_ClusterState[M]

func Ownership_Failover[M comparable](now Ownership_Config[M], up func(M) bool, prefer func([]M) M) (Ownership_Config[M], Ownership_Outcome) {
	panic("")
}

func Ownership_FailoverAfterStop[M comparable](now Ownership_Config[M], up func(M) bool, stopped func(M) bool, prefer func([]M) M) (Ownership_Config[M], Ownership_Outcome) {
	panic("")
}

const Ownership_Follower Ownership_Role = 1

const Ownership_Force Ownership_ProposalKind = 16

func Ownership_Former[M comparable](was []M, former []M, next []M, replicas int) []M { panic("") }

const Ownership_GivenUp Ownership_Refusal = "given_up"

const Ownership_HandOver Ownership_Action = 4

const Ownership_Handover Ownership_Action = 4

func Ownership_IsGivenUp(log Api_LogEnd, givenUp Api_Epoch) bool

const Ownership_Join Ownership_Action = 2

const Ownership_JoinIt Ownership_Action = 2

func Ownership_Judge(adopted Api_Epoch, offered Api_Epoch) Ownership_EpochCheck

const Ownership_Kept Ownership_Outcome = 0

type Ownership_Kind = Ownership_ProposalKind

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

func Ownership_MustAcknowledge[M comparable](config Ownership_Config[M], pending []M) []M { panic("") }

func Ownership_Need[M comparable](config Ownership_Config[M], pending []M) []M { panic("") }

func Ownership_Next[M comparable](v Ownership_View[M]) Ownership_Step[M] { panic("") }

const Ownership_NotDown Ownership_Refusal = "not_down"

const Ownership_NotInSync Ownership_Refusal = "not_in_sync"

const Ownership_NotPrimary Ownership_Refusal = "not_primary"

const Ownership_NotRegistered Ownership_Refusal = "not_registered"

const Ownership_NotUp Ownership_Refusal = "not_up"

const Ownership_Obey Ownership_EpochCheck = 1

func Ownership_Objection(shared Ownership_Seq, commit Ownership_Seq, primaryCommit Ownership_Seq) (kind Ownership_ProposalKind, ok bool)

type Ownership_Outcome uint8

const Ownership_Outside Ownership_Role = 0

func Ownership_ParseKind(name string) (kind Ownership_ProposalKind, ok bool)

const Ownership_Primary Ownership_Role = 2

const Ownership_Promote Ownership_ProposalKind = 14

type Ownership_Proposal[M comparable] struct {
	Kind    Ownership_ProposalKind
	By      M
	Base    Api_Epoch
	Primary M
	ISR     []M
	Silent  bool
}

type Ownership_ProposalKind uint8

func (Ownership_ProposalKind) IsAboutLog() bool
func (Ownership_ProposalKind) String() string

const Ownership_Propose Ownership_Action = 3

type Ownership_Refusal string

const Ownership_Refuse Ownership_EpochCheck = 0

const Ownership_Reopened Ownership_Outcome = 2

func Ownership_Replaces(sound Api_LogEnd, damaged Api_LogEnd, givenUp Api_Epoch) bool

type Ownership_ReplicaStatus struct {
	Up       bool
	Silent   bool
	CaughtUp bool
	Blocked  bool
	Leaving  bool
	Acked    Ownership_Seq
	Known    bool
}

func Ownership_Reregistered[M comparable](now Ownership_Config[M], was M, is M, up func(M) bool, prefer func([]M) M) (Ownership_Config[M], Ownership_Outcome) {
	panic("")
}

const Ownership_Rest Ownership_Action = 0

func Ownership_Restart[M comparable](now Ownership_Config[M], was M, is M, up func(M) bool, prefer func([]M) M) (Ownership_Config[M], Ownership_Outcome) {
	panic("")
}

type Ownership_Role uint8

func Ownership_RoleIn[M comparable](config Ownership_Config[M], self M, read uint64, since uint64) Ownership_Role {
	panic("")
}

type Ownership_Seq uint64

const Ownership_Shrink Ownership_ProposalKind = 11

const Ownership_StaleEpoch Ownership_Refusal = "stale_epoch"

type Ownership_Standing = Ownership_ReplicaStatus

func Ownership_StaysOpen[M comparable](was Ownership_Config[M], next Ownership_Config[M]) bool {
	panic("")
}

type Ownership_Step[M comparable] struct {
	Action Ownership_Action
	Member M
	Kind   Ownership_ProposalKind
	ISR    []M
	Silent bool
	Act    Ownership_Action
}

const Ownership_StillNeeded Ownership_Refusal = "still_needed"

const Ownership_Stranded Ownership_Outcome = 4

func Ownership_Succeed[M comparable](now Ownership_Config[M], up func(M) bool, prefer func([]M) M) (Ownership_Config[M], Ownership_Outcome) {
	panic("")
}

const Ownership_Transfer Ownership_ProposalKind = 12

func Ownership_Truncated(history []Ownership_EpochStart, last Ownership_Seq, epoch Api_Epoch) []Ownership_EpochStart

type Ownership_View[M comparable] struct {
	Config  Ownership_Config[M]
	Want    []M
	Missing int
	Pending []M
	Commit  Ownership_Seq
	Of      func(M) Ownership_ReplicaStatus
}

const Ownership_Wait Ownership_Action = 0

func Ownership_WithoutEnded[M comparable](now Ownership_Config[M], ended func(M) bool) (Ownership_Config[M], Ownership_Outcome) {
	panic("")
}

func Ownership_WithoutOlder[M comparable](now Ownership_Config[M], older M, up func(M) bool, prefer func([]M) M) (Ownership_Config[M], Ownership_Outcome) {
	panic("")
}

const Ownership_Yield Ownership_ProposalKind = 15

type Pin = Api_Pin

type Reader = Slotstore_Reader

type Registration = Api_Registration

type Replication_Checker interface {
	Check(slot Api_Slot, r io.Reader) error
}

type Replication_DryRunner interface {
	Rehearse(slot Api_Slot) error
}

type Replication_Durable interface {
	Applied(slot Api_Slot) (Ownership_Seq, error)
	Apply(slot Api_Slot, record []byte) (any, error)
	ApplyAt(slot Api_Slot, seq Ownership_Seq, record []byte) (any, error)
	Drop(slot Api_Slot) error
	Restore(slot Api_Slot, r io.Reader) error
	RestoreAt(slot Api_Slot, seq Ownership_Seq, r io.Reader) error
	Snapshot(slot Api_Slot, w io.Writer) error
	Sync() error
}

type Replication_Preparer interface {
	IsPrepared(slot Api_Slot) bool
}

type Replication_Service interface {
	Apply(slot Api_Slot, record []byte) (any, error)
	Drop(slot Api_Slot) error
	Restore(slot Api_Slot, r io.Reader) error
	Snapshot(slot Api_Slot, w io.Writer) error
}

type Replication_Sizer interface {
	Size(slot Api_Slot) uint64
}

type Replication_Stats struct {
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
	Followers       int
	Joining         int
	Backups         int
	Freezes         [11]uint64
	FreezeSum       time.Duration
	DiskFull        bool
	Proposals       uint64
	Refused         uint64
}

type Replication_Verifier interface {
	VerifyFiles(ctx context.Context, part int, parts int, pace func(bytes int) error) error
}

type Replication_View interface {
	Close() error
	WriteTo(w io.Writer) (n int64, err error)
}

type Replication_Viewer interface {
	View(slot Api_Slot) (Replication_View, error)
}

type RequestCounts = Api_RequestCounts

type Resolver_Connect func(ctx context.Context, address string) (net.Conn, error)

type Resolver_Resolver struct {
	_ func()
}

func (*Resolver_Resolver) Close()
func (*Resolver_Resolver) Dial(ctx context.Context, address string, connect Resolver_Connect) (net.Conn, error)
func (*Resolver_Resolver) Prepare(addresses ...string)

type RestoreCounts = Api_RestoreCounts

type RestoreMoment = Api_RestoreMoment

func Ring_Assign(current []Ring_NodeIndex, replicas int, candidates []Ring_Candidate) Ring_Assignment

type Ring_Assignment struct {
	Want    []Ring_NodeIndex
	Moved   int
	Minimum int
}

func Ring_Between(from *Ring_Table, to *Ring_Table) *Ring_Delta

type Ring_Bits uint8

func (Ring_Bits) Of(hash uint64) Api_Slot
func (Ring_Bits) SlotOf(hash uint64) Api_Slot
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
func (*Ring_Delta) Message(settings *Api_Settings) *Api_RingDelta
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

func Ring_Resize(current []Ring_NodeIndex, had int, replicas int, candidates []Ring_Candidate) Ring_Assignment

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
func (*Ring_Table) IsEmpty() bool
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

func Slotfeed_Decode(raw []byte) (feed Api_SlotFeed, err error)

func Slotfeed_Encode(feed Api_SlotFeed) ([]byte, error)

type Slotstore_Batch struct {
	Header []byte
	Local  []byte
	_      func()
}

func (*Slotstore_Batch) Ahead(fill func(*Slotstore_Batch) error) error
func (*Slotstore_Batch) AheadOf(record []byte, fill func(*Slotstore_Batch) error) error
func (*Slotstore_Batch) Append(key []byte, data []byte)
func (*Slotstore_Batch) Delete(key []byte)
func (*Slotstore_Batch) DeleteCopies(from []byte, to []byte)
func (*Slotstore_Batch) DeleteRange(from []byte, to []byte)
func (*Slotstore_Batch) PurgeLater()
func (*Slotstore_Batch) Set(key []byte, parts ...[]byte)

type Slotstore_Config struct {
	Dir          string
	Memory       bool
	FS           vfs.FS
	Logger       *slog.Logger
	Format       Slotstore_Format
	NewMender    Slotstore_NewMender
	Scratch      bool
	TableSize    int
	RestoreBatch int
}

type Slotstore_Cursor struct {
	_ func()
}

func (*Slotstore_Cursor) Close() error
func (*Slotstore_Cursor) Entry() (e Slotstore_Entry, ok bool, err error)
func (*Slotstore_Cursor) Next() error
func (*Slotstore_Cursor) Peek() (key []byte, size int, ok bool)
func (*Slotstore_Cursor) Previous() error
func (*Slotstore_Cursor) Seek(key []byte) error
func (*Slotstore_Cursor) SeekBefore(key []byte) error

type Slotstore_Deletion struct {
	Slot    Api_Slot
	Since   time.Time
	MayWait bool
	_       func()
}

type Slotstore_Entry struct {
	Key   []byte
	Value []byte
}

var Slotstore_ErrAbsent error

var Slotstore_ErrLayout error

var Slotstore_ErrSnapshot error

type Slotstore_Format struct {
	Layout      string
	Refused     map[string]error
	Snapshot    string
	HeaderSize  int
	LocalSize   int
	KeyMax      int
	ValueMax    int
	Valid       func(key []byte, value []byte) bool
	Owner       func(key []byte) []byte
	BlobSizeMin int
}

func (Slotstore_Format) Check(r io.Reader) error
func (Slotstore_Format) EmptySnapshot(header []byte) []byte
func (Slotstore_Format) ReadFront(in io.Reader) (front []byte, header []byte, err error)
func (Slotstore_Format) Scan(r io.Reader, do func(key []byte, value []byte) bool) error

type Slotstore_Header struct {
	Applied Ownership_Seq
	Local   []byte
	User    []byte
}

type Slotstore_Mender interface {
	Lose(batch *Slotstore_Batch, keys [][]byte) error
	Recall(key []byte, size int) []byte
}

type Slotstore_NewMender func(store *Slotstore_Store, slot Api_Slot, damaged [][]byte) (Slotstore_Mender, error)

func Slotstore_Open(config Slotstore_Config) (*Slotstore_Store, error)

type Slotstore_Reader struct {
	_ func()
}

func (Slotstore_Reader) Cursor(from []byte, to []byte) (_ *Slotstore_Cursor, err error)
func (Slotstore_Reader) Get(key []byte) (value []byte, err error)
func (Slotstore_Reader) Range(from []byte, to []byte) iter.Seq2[Slotstore_Entry, error]
func (Slotstore_Reader) Read(key []byte, use func(value []byte) error) (err error)

type Slotstore_Store struct {
	*Error
	_ func()
}

func (*Slotstore_Store) Applied(slot Api_Slot) (seq Ownership_Seq, err error)
func (*Slotstore_Store) Check(_ Api_Slot, r io.Reader) error
func (*Slotstore_Store) Close() error
func (*Slotstore_Store) CloseFailed() error
func (*Slotstore_Store) Damage() (kept string, cause error)
func (*Slotstore_Store) Deletions() []Slotstore_Deletion
func (*Slotstore_Store) Drop(slot Api_Slot) (err error)
func (*Slotstore_Store) Fail(doing string, err error) error
func (*Slotstore_Store) Header(slot Api_Slot) (header Slotstore_Header, found bool, err error)
func (*Slotstore_Store) Headers() (headers map[Api_Slot]Slotstore_Header, err error)
func (*Slotstore_Store) IsPartial(slot Api_Slot) (isPartial bool, err error)
func (*Slotstore_Store) MendFiles() (err error)
func (*Slotstore_Store) NoteDamage(slot Api_Slot) (err error)
func (*Slotstore_Store) OpenView(slot Api_Slot) (_ *Slotstore_View, err error)
func (*Slotstore_Store) Probe(context.Context) (err error)
func (*Slotstore_Store) ProbeSparingly(ctx context.Context) error
func (*Slotstore_Store) Purge(ctx context.Context, slot Api_Slot) (err error)
func (*Slotstore_Store) Purged(purged Slotstore_Deletion) (err error)
func (*Slotstore_Store) Reclaim()
func (*Slotstore_Store) Restore(slot Api_Slot, r io.Reader) error
func (*Slotstore_Store) RestoreAt(slot Api_Slot, seq Ownership_Seq, r io.Reader) (err error)
func (*Slotstore_Store) Size(slot Api_Slot) uint64
func (*Slotstore_Store) Slot(slot Api_Slot) Slotstore_Reader
func (*Slotstore_Store) Snapshot(slot Api_Slot, w io.Writer) error
func (*Slotstore_Store) Sync() (err error)
func (*Slotstore_Store) Update(slot Api_Slot, seq Ownership_Seq, change func(*Slotstore_Batch) error) (err error)
func (*Slotstore_Store) VerifyFiles(ctx context.Context, part int, parts int, pace func(bytes int) error) (err error)
func (*Slotstore_Store) View(slot Api_Slot) (Replication_View, error)
func (*Slotstore_Store) WriteBlobs(isAllowed func() bool, ofRecord func(Api_Slot, Ownership_Seq) (path string, size int))

type Slotstore_View struct {
	Reader
	_ func()
}

func (*Slotstore_View) Close() error
func (*Slotstore_View) WriteTo(w io.Writer) (written int64, err error)

type Socket_BufferPool struct {
	_ func()
}

func (*Socket_BufferPool) Get() *[]byte
func (*Socket_BufferPool) Grow(buffer *[]byte, size int) *[]byte
func (*Socket_BufferPool) Put(buffer *[]byte)

type Socket_Pipe struct {
	_ func()
}

func (*Socket_Pipe) Drain(to *Socket_Socket, limit int) error
func (*Socket_Pipe) Fill(from *Socket_Socket, limit int64) (int, error)
func (*Socket_Pipe) Held() int

type Socket_RoundTripResult struct {
	Stale   bool
	Written int
	Read    int
	Buffer  *[]byte
}

type Socket_Socket struct {
	_ func()
}

func (*Socket_Socket) Read(p []byte) (int, error)
func (*Socket_Socket) Receive(buffers *Socket_BufferPool) (buffer *[]byte, n int, err error)
func (*Socket_Socket) RoundTrip(request []byte, responses *Socket_BufferPool, used bool) (Socket_RoundTripResult, error)
func (*Socket_Socket) Send(p []byte) error
func (*Socket_Socket) Write(p []byte) (int, error)

type Solo_Control struct {
	_ func()
}

func (*Solo_Control) Beat(context.Context, Api_NodeID, Api_Beat) (Api_BeatResponse, error)
func (*Solo_Control) Drain(context.Context, Api_NodeID) (Api_ChangeResponse, error)
func (*Solo_Control) Node(context.Context, Api_NodeID) (Api_Node, error)
func (*Solo_Control) ProposeSlots(context.Context, Api_SlotProposals) (Api_ProposalResults, error)
func (*Solo_Control) Register(context.Context, Api_Registration) (Api_RegisterResponse, error)
func (*Solo_Control) Remove(context.Context, Api_NodeID, bool) (Api_ChangeResponse, error)
func (*Solo_Control) Report(context.Context, Api_NodeID, Api_SessionID, *Ring_View) error
func (*Solo_Control) ReportSlots(context.Context, Api_NodeID, Api_SlotReport) error
func (*Solo_Control) SetView(view *Ring_View)
func (*Solo_Control) View() *Ring_View
func (*Solo_Control) Watch(ctx context.Context, _ *Ring_View, onView func(*Ring_View)) error
func (*Solo_Control) WatchSlots(ctx context.Context, _ func(Api_SlotFeed)) error

func Solo_New(keys string) (*Solo_Control, error)

const Solo_Node Api_NodeID = "n0"

type Sticky_Error struct {
	_ func()
}

func (*Sticky_Error) Err() error
func (*Sticky_Error) Failed() <-chan struct{}
func (*Sticky_Error) OnSet(observe func(error))
func (*Sticky_Error) Set(err error) (first bool)

type Store = Slotstore_Store

type Token = Api_Token

type Tracing_Config struct {
	Collector string
	Sample    float64
}

func (Tracing_Config) Validate() error

type TrafficRates = Api_TrafficRates

type Transport_Admit func(owner Transport_Identity, expires time.Time) error

func Transport_AdvertiseAddress(listen string, advertise string) (string, error)

func Transport_Advertised(listen string, advertise string) (string, error)

const Transport_AnyName = "*"

type Transport_Beneath = Transport_ConnWrapper

func Transport_CallerOf(state *tls.ConnectionState) (caller Transport_Identity, known bool)

type Transport_Callers = Transport_ClientPolicy

type Transport_Certificate struct {
	_ func()
}

func (*Transport_Certificate) Become(other *Transport_Certificate)
func (*Transport_Certificate) Expires() time.Time
func (*Transport_Certificate) Names(asked string) []string
func (*Transport_Certificate) ReplaceWith(other *Transport_Certificate)

func Transport_CertificateIdentity(certificate *x509.Certificate) (Transport_Identity, error)

func Transport_CertificatesByName(find func(name string) (*tls.Certificate, error), fallback *Transport_Certificate) *Transport_Certificate

type Transport_ClientPolicy struct {
	Role          Transport_Role
	Internal      bool
	Optional      bool
	OptionalWhile interface{ AcceptsTokens() bool }
	Renewal       bool
}

type Transport_ConnWrapper func(net.Conn) net.Conn

const Transport_DialTimeout time.Duration = 3000000000

type Transport_Dialer interface {
	DialContext(ctx context.Context, network string, address string) (net.Conn, error)
}

var Transport_ErrDistrust error

var Transport_ErrExposed error

var Transport_ErrImpostor error

var Transport_ErrNoCertificate error

var Transport_ErrNoIdentity error

var Transport_ErrNoMachine error

var Transport_ErrNotRenewable error

const Transport_ExpiryNotice time.Duration = 2592000000000000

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

func Transport_IsCertificateRejected(err error) bool

func Transport_ListenerFile(of net.Listener) (*os.File, error)

func Transport_LoadCertificate(cert string, key string, logger *slog.Logger) (*Transport_Certificate, error)

func Transport_LoadRenewable(files Transport_Files, dataDir string, logger *slog.Logger) (*Transport_TLS, error)

func Transport_LoadTLS(files Transport_Files, logger *slog.Logger) (*Transport_TLS, error)

func Transport_NoRedirect(*http.Request, []*http.Request) error

func Transport_ParseRole(text string) (Transport_Role, error)

func Transport_PeerIdentity(state *tls.ConnectionState) (caller Transport_Identity, known bool)

const Transport_ProtocolH2 = "h2"

const Transport_ProtocolHTTP1 = "http/1.1"

const Transport_ProtocolRenewal = "stead-renewal"

func Transport_RawConn(conn net.Conn) net.Conn

func Transport_Refused(err error) bool

func Transport_RenewFiles(ctx context.Context, files Transport_Files, members []string) error

const Transport_RenewedName = "renewed.pem"

type Transport_Role string

func (Transport_Role) Organization() string

const Transport_RoleClient Transport_Role = "client"

const Transport_RoleMember Transport_Role = "member"

const Transport_RoleNode Transport_Role = "node"

const Transport_RoleOperator Transport_Role = "operator"

const Transport_RoleProxy Transport_Role = "proxy"

const Transport_RoleReader Transport_Role = "reader"

const Transport_RoleTenants Transport_Role = "tenants"

var Transport_Roles []Transport_Role

type Transport_Security struct {
	Insecure    bool
	TLS         *Transport_TLS
	Certificate *Transport_Certificate
	Resolver    *Resolver_Resolver
	Dialer      Transport_Dialer
}

func (Transport_Security) AdoptFor(socket *os.File, clients Transport_ClientPolicy, wrappers ...Transport_ConnWrapper) (net.Listener, error)
func (Transport_Security) Check(address string) error
func (Transport_Security) CheckIdentity(needed Transport_Identity) error
func (Transport_Security) CheckOwn(needed Transport_Identity) error
func (Transport_Security) Dial(ctx context.Context, address string, expected Transport_Identity, protocols ...string) (net.Conn, error)
func (Transport_Security) Encrypted() bool
func (Transport_Security) Listen(address string, wrappers ...Transport_ConnWrapper) (net.Listener, error)
func (Transport_Security) ListenFile(socket *os.File, clients Transport_ClientPolicy, wrappers ...Transport_ConnWrapper) (net.Listener, error)
func (Transport_Security) ListenFor(address string, clients Transport_ClientPolicy, wrappers ...Transport_ConnWrapper) (net.Listener, error)
func (Transport_Security) ListenPacket(address string) (*net.UDPConn, error)
func (Transport_Security) Renew(ctx context.Context, members []string) error
func (Transport_Security) Scheme() string
func (Transport_Security) Transport(expected Transport_Identity) *http.Transport
func (Transport_Security) TransportH2(expected Transport_Identity) *http.Transport
func (Transport_Security) WithResolver() (with Transport_Security, closeResolver func())

func Transport_Socket(of net.Listener) (*os.File, error)

func Transport_TCP(of net.Listener) (*net.TCPListener, bool)

func Transport_TCPListener(of net.Listener) (*net.TCPListener, bool)

type Transport_TLS struct {
	_ func()
}

func (*Transport_TLS) CanRenew() bool
func (*Transport_TLS) Expires() time.Time
func (*Transport_TLS) Identity() Transport_Identity
func (*Transport_TLS) Inspect(ctx context.Context, conn net.Conn) (v Transport_Validity, err error)
func (*Transport_TLS) KeepRenewed(ctx context.Context, renew func(context.Context) error)
func (*Transport_TLS) RenewOwn(admit Transport_Admit) error
func (*Transport_TLS) ServeRenewal(conn *tls.Conn, admit Transport_Admit)
func (*Transport_TLS) SetMembers(members []string)
func (*Transport_TLS) Validity() Transport_Validity

type Transport_Validity struct {
	Begins  time.Time
	Ends    time.Time
	Overdue time.Time
}

type VariableChange = Api_VariableChange

type Wire_Field struct {
	Kind  Wire_FieldKind
	Name  []byte
	Value []byte
	Line  []byte
}

func (*Wire_Field) AppendLine(dst []byte) []byte
func (*Wire_Field) Is(name string) bool

type Wire_FieldKind uint8

func (Wire_FieldKind) DescribesClient() bool
func (Wire_FieldKind) IsEndToEnd() bool

type Wire_Head struct {
	Minor     int
	Fields    []Wire_Field
	Length    int64
	HasLength bool
	Close     bool
	KeepAlive bool
	_         func()
}

func (*Wire_Head) At(i int) (name []byte, value []byte)
func (*Wire_Head) CheckAnnounced(allowed func(name []byte) bool) error
func (*Wire_Head) HopByHop(field *Wire_Field) bool
func (*Wire_Head) Len() int
func (*Wire_Head) Names(name []byte) bool
func (*Wire_Head) NamesFields() bool
func (*Wire_Head) ShouldKeepAlive() bool
func (*Wire_Head) Upgrades() bool

type Wire_Request struct {
	Head
	Method        []byte
	Target        []byte
	Host          []byte
	Continue      bool
	Upgrade       []byte
	TakesTrailers bool
	_             func()
}

func (*Wire_Request) IsConnect() bool
func (*Wire_Request) IsHead() bool
func (*Wire_Request) IsSafe() bool
func (*Wire_Request) Parse(head []byte) error

type fsm_limitedKey struct {
	Key       string
	Limits    Api_Limits
	Suspended int64
	Reason    string
	Message   string
}

type keyops_Settings interface {
	AwaitRollback(context.Context, Api_Rollback) error
	Each(slot Api_Slot, do func(key []byte, s keysettings_Settings)) error
	InstallEdited(slot Api_Slot, key []byte, image io.Reader, edit func(value []byte) ([]byte, error)) iter.Seq2[[]byte, error]
	NewLife() Api_Life
	Of(slot Api_Slot, key []byte) (keysettings_Settings, error)
	ValueOfImage(image io.Reader) ([]byte, error)
	ViewKeyWith(slot Api_Slot, key []byte, value []byte) (Replication_View, error)
}

type keysettings_Data struct {
	Steps     []keysettings_Step
	Failed    []Api_FailedStart
	AllFailed bool
	Alarms    map[string]*Api_Alarm
}

type keysettings_Departure struct {
	To      int
	Request string
}

type keysettings_Settings struct {
	Owner       string
	Life        Api_Life
	Secret      string
	Env         []string
	AlwaysAwake bool
	Program     string
	Pin         int
	Left        map[int]keysettings_Departure
	Data
}

func (*keysettings_Settings) AddFailure(failure Api_FailedStart, isLast bool)
func (keysettings_Settings) AffectProgram() bool
func (*keysettings_Settings) Apply(change Api_KeySettingsChange, list Api_ProgramList, hash uint64) error
func (keysettings_Settings) CanReturn(program Api_Program, release int) bool
func (keysettings_Settings) Choices(list Api_ProgramList, hash uint64) (choices []Api_Release)
func (keysettings_Settings) Encode(key []byte) []byte
func (keysettings_Settings) Exist() bool
func (keysettings_Settings) LifeID() Api_Life
func (keysettings_Settings) Needs(list Api_ProgramList) []int
func (keysettings_Settings) Next(list Api_ProgramList, hash uint64) int
func (keysettings_Settings) Release() int

type keysettings_Step struct {
	Release int
	Request string
	Time    time.Time
	Created time.Time
}

type kv_store struct {
	*Store
	_ func()
}

func (*kv_store) Apply(slot Api_Slot, raw []byte) (any, error)
func (*kv_store) ApplyAt(slot Api_Slot, seq Ownership_Seq, raw []byte) (any, error)
func (*kv_store) Get(at Kv_Place) (entry Kv_Entry, err error)
func (*kv_store) Install(slot Api_Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error]
func (*kv_store) Key(slot Api_Slot, key []byte) (_ Nodesvc_KeyState, _ error)
func (*kv_store) Keys(slot Api_Slot) iter.Seq2[Nodesvc_KeyState, error]
func (*kv_store) OpenScratch(dir string) (Nodesvc_Scratch, error)

type limitedKey = fsm_limitedKey

type store = kv_store
