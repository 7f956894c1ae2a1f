package peer

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// Defaults of a Config.
const (
	DialTimeoutDefault  = 2 * time.Second
	HeartbeatDefault    = 250 * time.Millisecond
	SilenceMaxDefault   = 1500 * time.Millisecond
	WriteTimeoutDefault = 3 * time.Second
	QueueMaxDefault     = 64 << 20 // bytes
)

const (
	greetingsMax = 64   // accepted connections on which greetings are being exchanged
	nodesMax     = 4096 // other nodes
)

// Config configures a Manager.
type Config struct {
	Self    Hello
	Handler Handler
	Dial    Dial
	Logger  *slog.Logger // nil: nothing is logged

	DialTimeout  time.Duration // for connecting, and again for the exchange of greetings
	Heartbeat    time.Duration // a heartbeat is sent after at most this time without another frame
	SilenceMax   time.Duration // a connection ends if nothing is received for this time
	WriteTimeout time.Duration // a connection ends if a write makes no progress for this time
	QueueMax     int           // bytes of urgent frames that may be queued for a node. With more, its connection ends
}

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	for _, setting := range []struct {
		value        *time.Duration
		defaultValue time.Duration
	}{
		{&c.DialTimeout, DialTimeoutDefault}, {&c.Heartbeat, HeartbeatDefault},
		{&c.SilenceMax, SilenceMaxDefault}, {&c.WriteTimeout, WriteTimeoutDefault},
	} {
		if *setting.value == 0 {
			*setting.value = setting.defaultValue
		}
	}
	if c.QueueMax == 0 {
		c.QueueMax = QueueMaxDefault
	}
	return c
}

// Manager manages a node's connections with the others. It implements Network. Of each pair of nodes the one with the lower id
// dials.
type Manager struct {
	config  Config
	ctx     context.Context
	cancel  context.CancelCauseFunc
	running sync.WaitGroup

	mu        sync.RWMutex
	nodes     map[api.NodeID]*remoteNode
	following bool          // Follow was called: nodes that are not listed are refused
	followed  chan struct{} // closed by the next call of Follow
	closed    bool
	greetings int // accepted connections on which greetings are being exchanged
	// Why a connection was last refused, and when that was logged as a warning.
	refusal       string
	refusalLogged time.Time
	// Bytes received from and sent to nodes that are no longer in nodes.
	formerIn, formerOut uint64
}

// remoteNode is another node. Manager.mu guards listed, dialer and newest.
type remoteNode struct {
	listed   bool
	dialer   *dialer   // nil: the other node dials, or is not listed
	newest   *peerConn // the last one after its greetings, until it has ended
	current  atomic.Pointer[peerConn]
	failed   atomic.Bool // a connection has ended or failed, so the next one is worth a log line
	counters counters
}

// Open returns a Manager without connections. Follow and Accept add them.
func Open(config Config) *Manager {
	ctx, cancel := context.WithCancelCause(context.Background())
	return &Manager{config: config.withDefaults(), ctx: ctx, cancel: cancel, nodes: map[api.NodeID]*remoteNode{}, followed: make(chan struct{})}
}

// Follow implements Network. It dials the nodes that are up and have a higher id. Before the first call the manager accepts
// connections of any node of the cluster.
func (m *Manager) Follow(nodes []api.SlotNode) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return
	}
	m.following = true
	listed := make(map[api.NodeID]bool, len(nodes))
	for _, node := range nodes {
		if node.ID != m.config.Self.Node {
			listed[node.ID] = true
			m.follow(node)
		}
	}
	for id, node := range m.nodes {
		if !listed[id] {
			m.unfollow(id, node)
		}
	}
	close(m.followed)
	m.followed = make(chan struct{})
}

func (m *Manager) follow(listed api.SlotNode) {
	node := m.node(listed.ID)
	node.listed = true
	if listed.ID < m.config.Self.Node {
		return
	}
	if node.dialer == nil {
		node.dialer = newDialer(m, listed.ID, &node.failed)
		m.running.Go(node.dialer.run)
	}
	node.dialer.setTarget(listed.Address, listed.Status != api.NodeDown && !listed.Left)
}

func (m *Manager) unfollow(id api.NodeID, node *remoteNode) {
	node.listed = false
	if node.dialer != nil {
		node.dialer.stop(errUnlisted)
		node.dialer = nil
	}
	if node.newest != nil {
		node.newest.closeWith(errUnlisted)
	}
	m.removeIfUnused(id, node)
}

// node returns a node, which it adds if need be.
func (m *Manager) node(id api.NodeID) *remoteNode {
	node := m.nodes[id]
	if node == nil {
		node = &remoteNode{}
		m.nodes[id] = node
	}
	return node
}

// removeIfUnused removes a node that is neither listed nor connected.
func (m *Manager) removeIfUnused(id api.NodeID, node *remoteNode) {
	if !node.listed && node.newest == nil {
		m.formerIn += node.counters.bytesIn.Load()
		m.formerOut += node.counters.bytesOut.Load()
		delete(m.nodes, id)
	}
}

// Send implements Network.
func (m *Manager) Send(to api.NodeID, kind uint8, body []byte) error {
	if len(body) > FrameMax {
		return fmt.Errorf("cannot send %d bytes in one frame: at most %d", len(body), FrameMax)
	}
	conn := m.currentConn(to)
	if conn == nil {
		return ErrNotConnected
	}
	full, err := conn.queue.push(frame{kind: kind, lane: laneUrgent, body: body}, m.config.QueueMax)
	if full {
		conn.closeWith(errQueueFull)
	}
	return err
}

// SendBulk implements Network.
func (m *Manager) SendBulk(ctx context.Context, to api.NodeID, kind uint8, body []byte) error {
	if len(body) > FrameMax {
		return fmt.Errorf("cannot send %d bytes in one bulk frame: at most %d", len(body), FrameMax)
	}
	conn := m.currentConn(to)
	if conn == nil {
		return ErrNotConnected
	}
	bulk := newBulkFrame(kind, body)
	if err := conn.queue.pushBulk(bulk); err != nil {
		return err
	}
	select {
	case err := <-bulk.done:
		return err
	case <-ctx.Done():
		if conn.queue.removeBulk(bulk) {
			return ctx.Err()
		}
		return <-bulk.done // body is being written, so the caller must not change it yet
	}
}

// Peer implements Network.
func (m *Manager) Peer(node api.NodeID) (hello Hello, connected bool) {
	conn := m.currentConn(node)
	if conn == nil {
		return Hello{}, false
	}
	return conn.peer, true
}

// Unreached returns the nodes that this one dials, and that have not accepted its last connection so far, ordered by id. A node that is
// only slow to respond is not among them.
func (m *Manager) Unreached() (ids []api.NodeID) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for id, node := range m.nodes {
		if node.dialer != nil && node.dialer.unreached.Load() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// HeardLately returns the number of nodes whose heartbeats arrive.
func (m *Manager) HeardLately(now time.Time) (count int) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, node := range m.nodes {
		if now.Sub(node.counters.lastReceivedAt()) <= heardWithin*m.config.Heartbeat {
			count++
		}
	}
	return count
}

// heardWithin is the number of heartbeats of which one must have arrived. They take less time than a follower has to acknowledge a record.
const heardWithin = 3

// LastReceived implements Network.
func (m *Manager) LastReceived(id api.NodeID) time.Time {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if node := m.nodes[id]; node != nil {
		return node.counters.lastReceivedAt()
	}
	return time.Time{}
}

func (m *Manager) currentConn(id api.NodeID) *peerConn {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if node := m.nodes[id]; node != nil {
		return node.current.Load()
	}
	return nil
}

// Close ends all connections, and returns after the handler's last call. The handler must not call it.
func (m *Manager) Close() error {
	m.mu.Lock()
	m.closed = true
	m.cancel(errClosed)
	for _, node := range m.nodes {
		if node.newest != nil {
			node.newest.closeWith(errClosed)
		}
	}
	m.mu.Unlock()
	m.running.Wait()
	return nil
}

// Accept serves a connection that another node has opened and upgraded to Protocol. caller is the node that its certificate
// names, empty without TLS. Accept does not block.
func (m *Manager) Accept(conn net.Conn, caller api.NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed || m.greetings == greetingsMax {
		closeNow(conn)
		return
	}
	m.greetings++
	m.running.Go(func() { m.serveAccepted(conn, caller) })
}
