package controlplane

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/internal/consensus"
	"github.com/stead-io/stead/controlplane/internal/dns"
	"github.com/stead-io/stead/controlplane/internal/membership"
	"github.com/stead-io/stead/controlplane/internal/webhooks"
	"github.com/stead-io/stead/internal/access"
	"github.com/stead-io/stead/internal/control/planner"
)

// Defaults of a member.
const (
	ListenDefault      = "127.0.0.1:7400"
	RaftListenDefault  = "127.0.0.1:7401"
	ServiceDefault     = "default"
	PlanDelayDefault   = 3 * time.Second
	EvictShareDefault  = 0.25
	EvictWindowDefault = time.Minute
	// ReplaceAfterDefault leaves time to restart a machine, or repair it by hand, before its state is copied.
	ReplaceAfterDefault = 10 * time.Minute
	// MemberRoundTripDefault suits members in one region.
	MemberRoundTripDefault = 30 * time.Millisecond

	SnapshotEveryDefault     = time.Hour
	SnapshotKeepDefault      = 24
	SnapshotIntervalDefault  = 2 * time.Minute
	SnapshotThresholdDefault = 8192
	TrailingLogsDefault      = 10240
)

// Bounds.
const (
	// memberRoundTripMax makes an election, of up to three timeouts, end within the 10 s for which package client repeats requests.
	memberRoundTripMax  = 300 * time.Millisecond
	memberDeadAfterMin  = 5 * time.Second
	snapshotIntervalMin = 100 * time.Millisecond
	snapshotEveryMin    = time.Second
)

// Config configures a member. Founding members must agree on Expect and Settings.
type Config struct {
	// Name of the member, unique and stable: it is part of its identity in Raft.
	Name string
	// Listen and RaftListen are the host:port for the API and for the Raft connections of other members; port 0 picks a
	// free one.
	Listen, RaftListen string
	// Advertise and RaftAdvertise are the addresses that others dial; by default those listened on.
	Advertise, RaftAdvertise string
	// DataDir holds identity, log and Raft's snapshots. A member that has lost it must be replaced, not restarted.
	DataDir string
	// Join lists API addresses of members to look for. It may include this member's own.
	Join []string
	// Expect is how many members found the cluster together; by default the number in Join plus this one.
	Expect int
	// Settings that the cluster is founded with. The first leader generates the hash key.
	Settings api.Settings
	// Security says which addresses may be listened on, and how connections are protected.
	Security transport.Security
	// Tokens authorize clients that present one, in addition to certificates. If nil, there are none; without TLS every
	// client may then do everything.
	Tokens *access.Tokens
	// NodeCIDRs are the networks that nodes may register addresses in; empty allows any.
	NodeCIDRs []netip.Prefix
	// PlanDelay is how long the planner waits after the last join. Longer: fewer moves when many nodes start. Shorter: a new
	// node gets its slots sooner. A node that was silent gets its slots back when it has been up for ten times as long.
	PlanDelay time.Duration
	// EvictShare is the share of the nodes, at least one node, that may lose their slots for being down within EvictWindow.
	EvictShare  float64
	EvictWindow time.Duration
	// ReplaceAfter is how long a node must be down before others take over its part of the ring, in clusters whose nodes hand
	// slots over. Shorter: full replication is restored sooner. Longer: a node that was away for a while has less to copy.
	ReplaceAfter time.Duration
	// ReplaceLastAfter is the same for a node that misses slots of which only one copy is left; 0: ReplaceAfter. Longer than a
	// restart, so that restarts copy nothing.
	ReplaceLastAfter time.Duration
	// DNS says whether and how this member answers DNS queries for the proxies.
	DNS dns.Settings
	// SealKey encrypts the private keys of listed hosts: 32 random bytes, the same on all members and proxies. Nil: hosts have no certificates.
	SealKey []byte
	// ACME says how the leader gets those certificates.
	ACME ACME
	// SnapshotDir is a directory, used by this member alone, for snapshots of the control plane; empty: none are saved.
	SnapshotDir string
	// SnapshotEvery is how often a snapshot is saved if anything changed. SnapshotKeep is how many files stay, the newest.
	SnapshotEvery time.Duration
	SnapshotKeep  int
	// Webhooks are the URLs that changes are posted to, the same on every member. WebhookKey signs the requests.
	Webhooks   []string
	WebhookKey []byte
	// MemberRoundTrip is the longest round trip between two members. Raft's timeouts are ten times as long, and at least 300 ms.
	// Too short: needless elections, during which writes wait. Longer: a lost leader is replaced later.
	MemberRoundTrip time.Duration
	// MemberDeadAfter is how long another member must be silent before the leader removes it automatically, if enough
	// others remain; 0: never. A removed member does not come back automatically.
	MemberDeadAfter time.Duration
	// LevelDelay is how long all processes must have run a build with a higher level before the leader raises the cluster to it. Until
	// then, an operator can go back to the earlier release.
	LevelDelay time.Duration
	// SnapshotInterval, SnapshotThreshold (entries) and TrailingLogs (entries) say how often the Raft log is truncated.
	// Smaller: less disk space and faster starts, but a member that was away gets the whole state sooner.
	SnapshotInterval  time.Duration
	SnapshotThreshold uint64
	TrailingLogs      uint64
	Logger            *slog.Logger

	// levelsBelow lets tests run a cluster below api.LevelOldest, so that it has a level to wait for.
	levelsBelow int
}

// levelOldest is the level to which a leader raises the cluster at once.
func (c Config) levelOldest() int { return api.LevelOldest - c.levelsBelow }

// NewConfig returns a Config with every default. DataDir is still to be set.
func NewConfig() Config {
	return Config{
		LevelDelay: 24 * time.Hour,
		Name:       "c1",
		Listen:     ListenDefault, RaftListen: RaftListenDefault,
		Settings: api.Settings{
			Service: ServiceDefault, State: api.StateNone, Keys: api.KeysDefault, NoKey: api.NoKeyReject,
			SlotBits: api.SlotBitsDefault, Replicas: 1, Hash: api.HashSipHash24,
		},
		PlanDelay:  PlanDelayDefault,
		EvictShare: EvictShareDefault, EvictWindow: EvictWindowDefault, ReplaceAfter: ReplaceAfterDefault,
		SnapshotEvery: SnapshotEveryDefault, SnapshotKeep: SnapshotKeepDefault,
		DNS:              dns.NewSettings(),
		ACME:             ACME{URL: ACMEURLDefault},
		MemberRoundTrip:  MemberRoundTripDefault,
		SnapshotInterval: SnapshotIntervalDefault, SnapshotThreshold: SnapshotThresholdDefault,
		TrailingLogs: TrailingLogsDefault,
		Logger:       slog.Default(),
	}
}

// Validate returns the first error in the configuration.
func (c Config) Validate() error {
	for _, check := range []func() error{
		c.validateIdentity, c.validateMembers, c.validatePlanning, c.validateSnapshots, c.validateWebhooks,
		c.DNS.Validate, c.validateACME, c.validateFounding,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (c Config) validateIdentity() error {
	if err := api.ValidateMemberName(c.Name); err != nil {
		return err
	}
	if err := c.Security.CheckIdentity(transport.Identity{Role: transport.RoleMember, Name: c.Name}); err != nil {
		return err
	}
	if c.DataDir == "" {
		return errors.New("a data directory is required: --data-dir")
	}
	if _, err := transport.AdvertiseAddress(c.Listen, c.Advertise); err != nil {
		return err
	}
	_, err := transport.AdvertiseAddress(c.RaftListen, c.RaftAdvertise)
	return err
}

// validateMembers checks what is said about the other members.
func (c Config) validateMembers() error {
	for _, address := range c.Join {
		if err := api.ValidateAddress(address); err != nil {
			return fmt.Errorf("cannot join: %w", err)
		}
	}
	if c.Expect < 0 || c.Expect > membership.MembersMax {
		return fmt.Errorf("cannot expect %d members: 1, 3 or 5 are usual", c.Expect)
	}
	if joined := len(slices.Compact(slices.Sorted(slices.Values(c.Join)))); c.Expect != 0 && c.Expect < joined {
		return fmt.Errorf("cannot expect %d members and join %d: --join lists members only", c.Expect, joined)
	}
	if c.MemberDeadAfter < 0 || c.MemberDeadAfter > 0 && c.MemberDeadAfter < memberDeadAfterMin {
		return fmt.Errorf("a member can be removed after %v of silence at the earliest, or never (0)", memberDeadAfterMin)
	}
	if c.MemberRoundTrip < 0 || c.MemberRoundTrip > memberRoundTripMax {
		return fmt.Errorf("the round trip between members must be from 0 to %v, not %v", memberRoundTripMax, c.MemberRoundTrip)
	}
	return nil
}

func (c Config) validatePlanning() error {
	if !(c.EvictShare >= 0 && c.EvictShare <= 1) || c.EvictWindow <= 0 || c.PlanDelay < 0 {
		return errors.New("the evict share must be between 0 and 1, its window positive, and the plan delay not negative")
	}
	if c.ReplaceAfter < api.TTLDefault {
		return fmt.Errorf("a node can be replaced after %v at the earliest", api.TTLDefault)
	}
	if c.ReplaceLastAfter != 0 && (c.ReplaceLastAfter < api.TTLDefault || c.ReplaceLastAfter > c.ReplaceAfter) {
		return fmt.Errorf("the time for slots with one copy must be between %v and the time for others, %v, not %v", api.TTLDefault, c.ReplaceAfter, c.ReplaceLastAfter)
	}
	return nil
}

func (c Config) validateSnapshots() error {
	if c.SnapshotDir != "" && (c.SnapshotEvery < snapshotEveryMin || c.SnapshotKeep < 1) {
		return fmt.Errorf("the interval for saving snapshots must be at least %v, and at least one must be kept", snapshotEveryMin)
	}
	if c.SnapshotInterval < snapshotIntervalMin || c.SnapshotThreshold == 0 || c.TrailingLogs == 0 {
		return fmt.Errorf("the Raft snapshot interval must be at least %v, its threshold and the number of trailing logs at least 1", snapshotIntervalMin)
	}
	return nil
}

func (c Config) validateWebhooks() error {
	if err := webhooks.ValidateURLs(c.Webhooks); err != nil {
		return err
	}
	if len(c.Webhooks) > 0 && len(c.WebhookKey) == 0 {
		return errors.New("webhook requests are signed: a key is required, --webhook-key-file")
	}
	return nil
}

// validateFounding checks the settings that a new cluster would get.
func (c Config) validateFounding() error {
	founding := c.Settings
	founding.HashKey = "00000000000000000000000000000000"
	if problem := founding.Validate(); problem != nil {
		return problem
	}
	if _, problem := api.ParseKeyRules(api.StoredKeyRules(c.Settings.Keys, nil)); problem != nil {
		return problem
	}
	return nil
}

// advertised is the API address that others dial, given the one listened on.
func (c Config) advertised(bound string) string { return firstNonEmpty(c.Advertise, bound) }

// electionMax is how long it may take after the loss of a leader until all members and nodes have contact with the next one. It
// returns least if that is longer.
func (c Config) electionMax(least time.Duration) time.Duration {
	const timeouts = 4 // three until a leader is elected, and one for new connections to it
	return max(least, timeouts*consensus.Timeout(c.MemberRoundTrip))
}

func (c Config) replaceTimes() planner.ReplaceTimes {
	return planner.ReplaceTimes{Any: c.ReplaceAfter, LastCopy: c.ReplaceLastAfter, Moving: min(c.ReplaceAfter, unblockAfter)}
}

func (c Config) planPolicy() planner.Policy {
	return planner.Policy{Delay: c.PlanDelay, EvictShare: c.EvictShare, EvictWindow: c.EvictWindow}
}
