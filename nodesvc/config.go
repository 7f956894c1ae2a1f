package nodesvc

import (
	"context"
	"log/slog"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/node/controlclient"
)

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
	// ServiceName is the name of the service that the node joins. Empty means the cluster's first service.
	ServiceName string
	// Service holds the replicated state. If it is nil, the node only routes requests, and nothing is replicated.
	// With a Service, the names store.json, ring, log, lock and canary in DataDir belong to the node.
	Service Service
	// State says what happens to the service's state when slots move: managed, hooks or none. A cluster with another
	// setting refuses the node. If it is empty, a node with a Service accepts managed and none, any other node none.
	// With none, the node drops the Service's state of each slot that another node has served.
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
	// ring. With a Service their memory is limited instead, to 64 MiB. Each counts as 4 KiB plus the part of its body that may have
	// arrived, at most 64 KiB.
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
	// CheckEvery is how long a round of the background check takes, which reads all files and compares the replicas of all slots: 1 s to
	// 366 days. 0 means that there is none.
	CheckEvery time.Duration

	// Healthy checks whether the service works, including its disk. It is called every 250 ms, never concurrently.
	// The node registers after the first success. While Healthy fails or takes longer than TTL, the node does not
	// count as alive. Nil means always healthy.
	Healthy func(context.Context) error

	// PurgeDelay is how soon after a deletion the node begins to remove the bytes from the files of a [Keyed] service, and from its own. It
	// waits longer if it would spend more than a twentieth of its time on that. 0 means 5 minutes.
	PurgeDelay time.Duration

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
}

// NewConfig returns a Config with all defaults.
func NewConfig() Config { return Config(node.NewConfig().Settings) }

// Validate returns an error that describes the first invalid field.
func (c Config) Validate() error { return c.internal().Validate() }

// ValidateAt is Validate for the arguments of [Start]. Service may be missing, and so may Advertise if proxies can reach the address listen.
func (c Config) ValidateAt(listen string) error {
	c.Service = struct{ Service }{}
	return c.internal().ValidateAt(listen)
}

func (c Config) internal() node.Config { return node.Config{Settings: node.Settings(c)} }

// ArchiveHoldDefault is the default of ArchiveConfig.Hold.
const ArchiveHoldDefault = node.ArchiveHoldDefault

// ArchiveConfig lets a node take part in the archive. The cluster says where that is: see `stead archive enable`.
type ArchiveConfig = struct {
	// KeyFile has the key that encrypts the archive, from `stead archive keygen`. Without it, the node uploads nothing.
	KeyFile string
	// CredentialsFile has the credentials for the bucket. If it is empty, the usual variables of the environment do.
	CredentialsFile string
	// UsesMetadata asks the metadata service of the cloud for credentials instead.
	UsesMetadata bool
	// Hold is about how many bytes of records the node keeps while the archive lacks them. Beyond that, the archive gets a gap. 0 means
	// ArchiveHoldDefault.
	Hold uint64
}

// ControlPlane takes the place of the members in a test. Package tests/solo has one for a cluster of one node.
type ControlPlane = controlclient.Basic
