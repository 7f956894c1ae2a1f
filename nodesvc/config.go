package nodesvc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/internal/controlclient"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/transfer"
)

// Defaults of limits in Config.
const (
	ParkWaitDefault  = 5 * time.Second
	ParkedMaxDefault = 1024
	DrainWaitDefault = 20 * time.Second
)

// ParkedBytesMax limits the memory, in bytes, of requests that wait for a slot of a node with a Service. Each counts
// as 4 KiB plus the part of its body that may have arrived, at most 64 KiB.
const ParkedBytesMax = 64 << 20

// ControlPlane is what a test gives a node in place of the members.
type ControlPlane = controlclient.Basic

// Config configures a node. Start from NewConfig, which sets all defaults. ID, Advertise and Control are required.
type Config struct {
	// ID identifies the node in the cluster. It must stay the same when the node restarts or gets another address.
	ID api.NodeID
	// Advertise is the host:port at which proxies and other nodes reach this node.
	Advertise string
	// PublicAddress is the host:port at which clients reach the node, if it differs from Advertise.
	PublicAddress string
	// PublicListen is the host:port on which [Node.ServePublic] serves clients, for large bodies that do not go through a proxy. Empty:
	// it does nothing. Without a PublicAddress, clients must be able to reach the node there.
	PublicListen string
	// PublicCertificate is the certificate for PublicListen. Nil: without TLS.
	PublicCertificate *transport.Certificate
	// DataDir is the directory for the identity of the store and its data. Only one process can open it at a time.
	// The node counts as alive only while a small write to it succeeds within TTL. If it is empty the node keeps
	// everything in memory and is a new, empty store each time it starts.
	DataDir string
	// Control lists members of the control plane, each as base URL or host:port. One that responds is enough: the node
	// learns the others, and keeps them in DataDir.
	Control []string
	// Zone is the node's failure domain: replicas of a slot are placed in different zones if possible. It may be
	// empty.
	Zone string
	// Weight, from 1 to 1000, is the node's share of the slots in proportion to the weights of the other nodes.
	Weight int
	// OnDown says what happens to the slots when the node is down and has no replicas: they wait for it, or other
	// nodes take them over empty. By default they wait, except in a cluster of caches.
	OnDown api.OnDown
	// TTL is how long the control plane waits for a heartbeat before it marks the node as down: 500 ms to 10 min.
	TTL time.Duration
	// ServiceName is the name of the service. A cluster of another service refuses the node. Empty matches any.
	ServiceName string
	// Kind is the kind of service. A cluster whose nodes are of another kind refuses the node. Empty means api.KindGo; the packages
	// kv and sidecar set their own.
	Kind api.Kind
	// Service holds the replicated state. If it is nil, the node only routes requests, and nothing is replicated.
	// With a Service, the names store.json, ring, log, lock and canary in DataDir belong to the node.
	Service Service
	// State says what happens to the service's state when slots move: managed, hooks or none. A cluster with another
	// setting refuses the node. If it is empty, a node with a Service accepts managed and none, any other node none.
	State api.State
	// Replace lets this node take over its ID from another store that is down, for example after a disk was replaced.
	// It also brings back a node that was removed from the cluster.
	Replace bool
	// Meta is free text for operators.
	Meta map[string]string

	// ParkWait is how long a request waits while its slot is being handed over, or while the node's ring is older
	// than the one by which a proxy sent the request. A handover takes seconds if a disk or the control plane is
	// slow.
	ParkWait time.Duration
	// ParkedMax is how many requests may wait at the same time. Any further one is decided at once by the current
	// ring. With a Service their memory is limited instead: see ParkedBytesMax.
	ParkedMax int
	// DrainWait is how long Leave waits until other nodes have taken the slots. 0 means as long as its context
	// allows.
	DrainWait time.Duration

	// AckTimeout is how long updates wait for a replica that does not acknowledge them. After that the replica is
	// removed from the in-sync set. They wait up to five times as long if its node acknowledges updates of other slots.
	AckTimeout time.Duration
	// DrainTimeout is how long the handover of a slot waits for running updates, reads and calls of HoldSlot. After that
	// the slot stays where it is, and the handover is tried again later.
	DrainTimeout time.Duration
	// CopyOut and CopyIn limit the rate, in bytes per second, at which slots are copied to and from other nodes. 0
	// means unlimited.
	CopyOut, CopyIn uint64
	// CopySlots is how many slots are copied to other nodes at the same time.
	CopySlots int
	// LogBytes is about how many bytes of records the node keeps, over all slots, for replicas that were unreachable.
	// A replica that needs older records gets a copy of the whole slot. 0 means the default.
	LogBytes uint64
	// DiskReserve is how many bytes must stay free on the disk of DataDir. If there are fewer, updates fail with
	// storage_full. 0 means 1 GiB or a twentieth of the disk, whichever is larger, but at most a quarter of the disk.
	DiskReserve uint64
	// ServiceDir is the directory in which the service keeps the files of the slots that it serves, if that is not DataDir. Its disk
	// has a reserve, too. With less space, other replicas serve the slots.
	ServiceDir string
	// CheckEvery is how long a round of the background check takes, which reads all files and compares the replicas of all slots: 1 s to
	// 366 days. 0 means that there is none.
	CheckEvery time.Duration

	// Healthy checks whether the service works, including its disk. It is called every 250 ms, never concurrently.
	// The node registers after the first success. While Healthy fails or takes longer than TTL, the node does not
	// count as alive. Nil means always healthy.
	Healthy func(context.Context) error
	// Files returns which files of the service are not replicated, for `stead doctor` and the console. It is called for each heartbeat,
	// and must not wait. It returns the same pointer until the report changes. Nil: the node reports nothing about files.
	Files func() *api.FileReport
	// AuditFiles compares the service's files of a slot with its replicated state, for `stead slots check`, and returns the paths of those
	// that differed. It may be nil.
	AuditFiles func(context.Context, api.Slot) (differed []string, err error)
	// Programs returns the numbers of the programs that the node runs for keys. It is called for each heartbeat, and must not wait. It
	// may be nil.
	Programs func() api.ProgramReport

	// AroundKeyChange is for a [Keyed] service that has state of keys outside of its store, as a sidecar has in files and processes. The
	// node calls it to copy to a key, or to delete one. It must keep the key's requests out, call change once with a context that holds
	// the slot (see Node.HoldSlot), and bring the rest in line with the store. isDeletion is false for a copy. Nil: the node calls change.
	AroundKeyChange func(ctx context.Context, key []byte, isDeletion bool, change func(held context.Context) error) error

	// AroundRestore is called when an operator restores a slot from a backup, and must call restore once. It may be nil.
	AroundRestore func(ctx context.Context, slot api.Slot, restore func() error) error
	// BeforeRestore is called within that restore with the service's state in the backup, when it is checked and nothing is changed yet.
	// Its error ends the restore. It may be nil.
	BeforeRestore func(ctx context.Context, slot api.Slot, state io.Reader) error

	// CheckCopy can refuse the image of another key, see [Keyed], before a copy or a restore gives it to a key. It is not called if the
	// operator forces that, and may be nil.
	CheckCopy func(image io.Reader, key []byte) error

	// CreateKey gives a key its first state, for a service whose keys must be created: see [Node.CreateKey]. It may be nil.
	CreateKey func(ctx context.Context, key []byte) error

	// KeySettings is for a sidecar with a program for each key. Other services leave it nil.
	KeySettings keyops.Settings

	// EraseFiles is for such a service too. The node calls it for each erasure, whether or not it has the slot, when its store includes the
	// deletion. It returns nil when the files outside of the store have nothing of the key from before. May be nil.
	EraseFiles func(ctx context.Context, slot api.Slot, key []byte) error
	// PurgeFiles removes from these files what is left of state that the store no longer has. The node calls it with each purge. May be nil.
	PurgeFiles func(ctx context.Context) error
	// PurgeDelay is how soon after a deletion the node begins to remove the bytes from the files of a [Keyed] service, and from its own. It
	// waits longer if it would spend more than a twentieth of its time on that. 0: PurgeDelayDefault.
	PurgeDelay time.Duration
	// LongPurgeDelay takes the place of PurgeDelay for what the service deletes with slotstore.Batch.PurgeLater, unless the disk runs short.
	// 0: PurgeDelay applies to all deletions.
	LongPurgeDelay time.Duration

	// Archive has the key and the credentials with which a node with a Service uploads its changes.
	Archive ArchiveConfig

	// Security holds the certificates for connections from proxies, between nodes, and to the control plane.
	Security transport.Security
	// Token returns the token with which the node authenticates to the control plane. Nil means none.
	Token func() string
	// Logger receives messages about the node; those about single requests are at debug level. Nil discards them.
	Logger *slog.Logger
	// ControlPlane replaces the members in Control, for tests. Nil means to connect to those.
	ControlPlane ControlPlane

	canaryWrite func() error                             // replaces the canary write to DataDir in tests
	openEngine  func(replication.Config) (engine, error) // replaces replication.Open in tests
}

// NewConfig returns a Config with all defaults.
func NewConfig() Config {
	return Config{
		Weight:    api.WeightDefault,
		TTL:       api.TTLDefault,
		ParkWait:  ParkWaitDefault,
		ParkedMax: ParkedMaxDefault,
		DrainWait: DrainWaitDefault,

		AckTimeout:   replication.AckTimeoutDefault,
		DrainTimeout: replication.DrainTimeoutDefault,
		CopyOut:      transfer.RateOutDefault,
		CopyIn:       transfer.RateInDefault,
		CopySlots:    replication.CopySlotsDefault,
		LogBytes:     replication.LogBytesDefault,
		CheckEvery:   CheckEveryDefault,
	}
}

// Validate returns an error that describes the first invalid field.
func (c Config) Validate() error {
	registration := c.registration()
	registration.OnDown = cmp.Or(registration.OnDown, api.OnDownWait) // the cluster chooses the default
	if problem := registration.Validate(); problem != nil {
		return problem
	}
	if problem := c.kind().Validate(); problem != nil {
		return problem
	}
	if err := c.Security.CheckIdentity(transport.Identity{Role: transport.RoleNode, Name: string(c.ID)}); err != nil {
		return err
	}
	if len(c.Control) == 0 && c.ControlPlane == nil {
		return errors.New("no control-plane member is named")
	}
	for name, limit := range map[string]time.Duration{"park wait": c.ParkWait, "drain wait": c.DrainWait} {
		if limit < 0 {
			return fmt.Errorf("the %s must not be negative: %v", name, limit)
		}
	}
	if c.Service != nil && (c.AckTimeout <= 0 || c.DrainTimeout <= 0 || c.CopySlots < 1) {
		return errors.New("ack timeout, drain timeout and slots copied at once must be positive")
	}
	if c.CheckEvery != 0 && (c.CheckEvery < checkEveryMin || c.CheckEvery > checkEveryMax) {
		return fmt.Errorf("a round of the background check takes %v to %v, or 0 for none, not %v", checkEveryMin, checkEveryMax, c.CheckEvery)
	}
	if c.ParkedMax < 0 {
		return fmt.Errorf("the number of parked requests must not be negative: %d", c.ParkedMax)
	}
	if c.PublicListen != "" {
		if err := CheckListen(c.PublicListen, c.PublicAddress); err != nil {
			return fmt.Errorf("public address: %w", err)
		}
	}
	return c.validateState()
}

// placeholderAddress is valid where the address is not known yet.
const placeholderAddress = "127.0.0.1:1"

// ValidateAt is Validate for a node that does not listen yet. If Advertise is empty, proxies must be able to reach
// the address listen.
func (c Config) ValidateAt(listen string) error {
	if err := CheckListen(listen, c.Advertise); err != nil {
		return err
	}
	if c.Advertise == "" {
		c.Advertise = placeholderAddress
	}
	return c.Validate()
}

func (c Config) validateState() error {
	switch c.State {
	case "", api.StateNone:
		return nil
	case api.StateManaged, api.StateHooks:
		if c.Service == nil {
			return fmt.Errorf("state %s needs a Service", c.State)
		}
		return nil
	default:
		return fmt.Errorf("state %q is none of managed, hooks and none", api.Truncate(string(c.State)))
	}
}

// stateIn returns the node's state setting in a cluster with the given one.
func (c Config) stateIn(cluster api.State) api.State {
	switch {
	case c.State != "":
		return c.State
	case c.Service == nil || cluster == api.StateNone:
		return api.StateNone
	default:
		return api.StateManaged
	}
}

// registration returns the part of the node's registration that comes from its configuration.
func (c Config) registration() api.Registration {
	return c.withKind(api.Registration{
		ID:            c.ID,
		Address:       c.Advertise,
		PublicAddress: c.PublicAddress,
		Zone:          c.Zone,
		Weight:        c.Weight,
		OnDown:        c.OnDown,
		Lease:         api.LeaseBeat,
		TTL:           api.Duration(c.TTL),
		Service:       c.ServiceName,
		Volatile:      c.DataDir == "",
		Replace:       c.Replace,
		Meta:          c.Meta,
	})
}
