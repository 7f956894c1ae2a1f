package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/internal/node/controlclient"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/transfer"
)

// Defaults of limits in Config.
const (
	ParkWaitDefault  = 5 * time.Second
	ParkedMaxDefault = 1024
	DrainWaitDefault = 20 * time.Second
)

// Config configures a node.
type Config struct {
	Settings
	Hooks

	canaryWrite func() error                                       // replaces the canary write to DataDir in tests
	openEngine  func(replication.Config) (nodeslots.Engine, error) // replaces replication.Open in tests
}

// Settings is nodesvc.Config, which documents the fields. The two types convert to each other.
type Settings struct {
	ID                api.NodeID
	Advertise         string
	PublicAddress     string
	PublicListen      string
	PublicCertificate *transport.Certificate
	DataDir           string
	Control           []string
	Zone              string
	Weight            int
	OnDown            api.OnDown
	TTL               time.Duration
	ServiceName       string
	Service           Service
	State             api.State
	Replace           bool
	Meta              map[string]string

	ParkWait  time.Duration
	ParkedMax int
	DrainWait time.Duration

	AckTimeout      time.Duration
	DrainTimeout    time.Duration
	CopyOut, CopyIn uint64
	CopySlots       int
	LogBytes        uint64
	DiskReserve     uint64
	CheckEvery      time.Duration

	Healthy func(context.Context) error

	PurgeDelay time.Duration

	Archive ArchiveConfig

	Security     transport.Security
	Token        func() string
	Logger       *slog.Logger
	ControlPlane controlclient.Basic
}

// NewConfig returns a Config with all defaults.
func NewConfig() Config {
	return Config{Settings: Settings{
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
	}}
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
	if err := c.checkService(api.Settings{Service: c.ServiceName}); c.ServiceName != "" && err != nil { // only a ring says which service is the first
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

// ArchiveConfig is nodesvc.ArchiveConfig.
type ArchiveConfig = struct {
	KeyFile         string
	CredentialsFile string
	UsesMetadata    bool
	Hold            uint64
}

// Service is nodesvc.Service.
type Service = interface{ replication.Service }

// CheckListen returns an error if a node cannot listen on the address listen, which must be host:port. If advertise
// is empty, the node advertises that address, so proxies must be able to reach it.
func CheckListen(listen, advertise string) error {
	if _, _, err := net.SplitHostPort(listen); err != nil {
		return fmt.Errorf("listen address %q is not host:port", listen)
	}
	_, err := transport.AdvertiseAddress(listen, advertise)
	return err
}

// savesRings reports whether the node may start from a ring on its disk. With OnDown reset it must not: other nodes
// may have taken its slots in the meantime. A cache may, because it serves all slots anyway.
func (c Config) savesRings() bool {
	return c.DataDir != "" && c.OnDown != api.OnDownReset
}
