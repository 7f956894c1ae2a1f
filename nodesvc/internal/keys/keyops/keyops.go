// Package keyops lists, shows, copies, creates and deletes the keys of a node's slots. Operations.Routes has the requests, and each has a
// file. What copies and deletions share with restores from the archive is in change.go, lives.go, report.go (progress) and spool.go.
// Package purge removes the bytes of deleted keys from the disks.
//
// The invariant: a change of a key takes effect as a whole or not at all. If it may have taken effect, its error is outcome_unknown.
//
// Behind a sidecar, a change waits for the unsafe requests of its target, because the service could otherwise write after the change. After
// 8 s, the change fails. A deleted database that the service has open is emptied, because the connection would go on with a removed file.
// Keeping its tables would break services that record their migrations in one.
package keyops

import (
	"context"
	"io"
	"iter"
	"log/slog"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Node is what operations need of a node.Node.
type Node interface {
	IsRegistered() bool
	ID() api.NodeID
	View() *ring.View
	Owns(api.Slot) bool
	Read(ctx context.Context, key []byte, read func() error) error
	UpdateParts(ctx context.Context, key []byte, records iter.Seq2[[]byte, error]) error
	HoldSlot(ctx context.Context, key []byte, during func(context.Context)) error
}

// Engine is the part of a replication.Engine for work on whole slots.
type Engine interface {
	keyalarms.Engine
	Hold(ctx context.Context, slot api.Slot, during func(context.Context)) error
	Holds(ctx context.Context, slot api.Slot) bool
	Slots() []ownership.Holding
}

// Service is the part of a nodesvc.Keyed that reads and replaces the state of keys.
type Service interface {
	Keys(slot api.Slot) iter.Seq2[KeyState, error]
	Key(slot api.Slot, key []byte) (KeyState, error)
	ViewKey(slot api.Slot, key []byte) (replication.View, error)
	Install(slot api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error]
}

// KeyState is nodesvc.KeyState.
type KeyState = struct {
	Key       []byte
	Bytes     int64
	Written   time.Time
	FreeBytes int64
}

// Slots are a node's open slots.
type Slots struct {
	Engine Engine
	Alarms *keyalarms.Slots // nil: the node has none
}

// Config has what Operations need of a node.
type Config struct {
	Node Node
	// Open returns the slots and their service, or why the node cannot work on keys.
	Open func() (*Slots, Service, *api.Problem)
	// UpdateAlarms changes the alarms of a key by a record.
	UpdateAlarms func(ctx context.Context, key, record []byte) (result any, err error)
	// ChangeLife tells the control plane of a deletion, a creation or a restore. Of an operator's deletion, the leader knows already.
	ChangeLife func(ctx context.Context, key []byte, ended, begun api.Life) error
	// ChangeLives is controlclient.Cluster.ChangeLives.
	ChangeLives func(ctx context.Context, changes []api.LifeChange) error
	// Deleted is called after a deletion, so that other parts of the node forget the key.
	Deleted func(key []byte)

	// These are the fields of node.Hooks with the same names. They may be nil.
	AroundKeyChange func(ctx context.Context, key []byte, isDeletion bool, change func(held context.Context) error) error
	CheckCopy       func(image io.Reader, key []byte) error
	CreateKey       func(ctx context.Context, key []byte) error
	Settings        Settings

	Restrictions *limits.Restrictions
	Limiter      *limits.Limiter
	Security     transport.Security // of requests to other nodes
	Dir          string             // for large images; empty: they stay in memory
	Logger       *slog.Logger
}

// Operations are a node's operations on keys. Their methods are safe for concurrent use.
type Operations struct {
	Config
	client *slotclient.Client // reaches all nodes, including this one
}

// New returns Operations, which the caller closes.
func New(config Config) *Operations {
	return &Operations{Config: config, client: slotclient.New(slotclient.Config{
		Cluster: knownRing{config.Node}, Scheme: config.Security.Scheme(), Actor: "node " + string(config.Node.ID()),
		Node: func(id api.NodeID) *http.Transport {
			return config.Security.Transport(transport.Identity{Role: transport.RoleNode, Name: string(id)})
		},
	}, nil)}
}

// Routes returns the requests that the node serves.
func (o *Operations) Routes() []endpoint.KeyRoute {
	lister, images, copier := newKeyLister(o), keyImages{o}, keyCopier{o, make(chan struct{}, CopiesMax)}
	return []endpoint.KeyRoute{
		{Method: http.MethodPost, Name: keylist.ListName, Serve: lister.list},
		{Method: http.MethodGet, Name: keylist.ShowName, Serve: lister.show},
		{Method: http.MethodGet, Name: keychange.LifeName, Serve: o.serveLife},
		{Method: http.MethodGet, Name: keychange.ImageName, Serve: images.serveImage, ForNodes: true},
		{Method: http.MethodGet, Name: keychange.DigestName, Serve: images.serveDigest, ForNodes: true},
		{Method: http.MethodPost, Name: keychange.CopyName, Serve: copier.serve, ForNodes: true},
		{Method: http.MethodPost, Name: keychange.DeleteName, Serve: o.serveDelete, ForNodes: true},
		{Method: http.MethodPost, Name: createName, Serve: o.serveCreate, ForNodes: true},
	}
}

// Close closes the connections with other nodes.
func (o *Operations) Close() { o.client.Close() }

// nodes returns the client with the newest ring.
func (o *Operations) nodes() (*slotclient.Client, error) {
	view := o.Node.View()
	if view == nil {
		return nil, endpoint.NoRing()
	}
	o.client.SetView(view)
	return o.client, nil
}

// knownRing implements slotclient.Cluster without asking the control plane.
type knownRing struct{ node Node }

func (k knownRing) Ring(context.Context) (*ring.View, error) { return k.node.View(), nil }
