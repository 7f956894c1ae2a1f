package client

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
)

const (
	// probeTimeout is how long a node may take to respond to a probe.
	probeTimeout = 500 * time.Millisecond
	// probeInterval is the time between two probes of a node.
	probeInterval = 500 * time.Millisecond
	// silenceMax is how long requests wait for a node that is down and silent, if no other node has its slots: it may come back.
	silenceMax = 10 * time.Second
)

// nodeWatch probes nodes, so that requests do not wait for one that hangs, or that cannot be reached from here.
type nodeWatch struct {
	transport   *Transport
	silentSince map[string]time.Time // by address, of nodes that are down; only for run

	unreachable sync.Map      // by address; requests go to a proxy
	lost        chan struct{} // has a value if unreachable has grown
}

func newNodeWatch(t *Transport) *nodeWatch {
	return &nodeWatch{transport: t, silentSince: make(map[string]time.Time), lost: make(chan struct{}, 1)}
}

// run follows the ring until the context ends.
func (w *nodeWatch) run(ctx context.Context) {
	select {
	case <-w.transport.routes.Ready():
	case <-ctx.Done():
		return
	}
	for {
		current := w.transport.routes.Ring()
		var again <-chan time.Time
		if w.probeNodes(ctx, current.View.Table) {
			again = time.After(probeInterval)
		}
		select {
		case <-current.Superseded:
		case <-w.lost:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// probeNodes probes the nodes that are down and have connections, and those that could not be reached. It returns false if there are none.
func (w *nodeWatch) probeNodes(ctx context.Context, table *ring.Table) bool {
	serving := servingAddresses(table)
	w.transport.conns.allow(serving)
	var down []string
	for _, address := range w.transport.conns.addresses() {
		if serving[address] {
			delete(w.silentSince, address)
		} else {
			down = append(down, address)
		}
	}
	lost := w.listUnreachable(serving)
	var probes sync.WaitGroup
	results := make([]error, len(down))
	for i, address := range down {
		probes.Go(func() { results[i] = w.probe(ctx, table, address) })
	}
	for _, address := range lost {
		probes.Go(func() {
			if w.probe(ctx, table, address) == nil {
				w.unreachable.Delete(address)
			}
		})
	}
	probes.Wait()
	for i, address := range down {
		w.judge(table, address, results[i])
	}
	return len(down)+len(lost) > 0
}

// judge closes the connections to a node that is down and silent.
func (w *nodeWatch) judge(table *ring.Table, address string, result error) {
	if !isSilence(result) {
		delete(w.silentSince, address)
		return
	}
	if w.silentSince[address].IsZero() {
		w.silentSince[address] = time.Now()
	}
	if !isPrimary(table, address) || time.Since(w.silentSince[address]) > silenceMax {
		w.transport.conns.block(address)
		delete(w.silentSince, address)
	}
}

// servingAddresses returns the addresses of the nodes that are not down.
func servingAddresses(table *ring.Table) map[string]bool {
	serving := make(map[string]bool, len(table.Nodes))
	for _, node := range table.Nodes {
		if node.ID != "" && node.Status != ring.StatusDown {
			serving[api.HostPort(node.Address)] = true
		}
	}
	return serving
}

// isPrimary reports whether the node at an address is the primary of a slot.
func isPrimary(table *ring.Table, address string) bool {
	for slot := range table.Bits.Slots() {
		if node, held := table.Node(table.Primary(ring.Slot(slot))); held && api.HostPort(node.Address) == address {
			return true
		}
	}
	return false
}

// probe waits for any response to a request over a new connection.
func (w *nodeWatch) probe(ctx context.Context, table *ring.Table, address string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	security := w.transport.config.Security
	for _, node := range table.Nodes {
		if api.HostPort(node.Address) == address {
			security = security.ForNode(node.Address)
		}
	}
	conn, err := security.Dial(ctx, address, transport.Identity{Role: transport.RoleNode})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline)
	if _, err := conn.Write([]byte("OPTIONS * HTTP/1.1\r\nHost: " + address + "\r\n\r\n")); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}

// isSilence reports whether a probe failed because nothing responded. A node that refuses connections may still complete its requests.
func isSilence(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout() || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

// listUnreachable returns the nodes that could not be reached. It forgets those that are down.
func (w *nodeWatch) listUnreachable(serving map[string]bool) (list []string) {
	for key := range w.unreachable.Range {
		if address := key.(string); serving[address] {
			list = append(list, address)
		} else {
			w.unreachable.Delete(address)
		}
	}
	return list
}

// lose records that a node cannot be reached from here. Requests for it go to a proxy until a probe reaches it.
func (w *nodeWatch) lose(address string) {
	w.unreachable.Store(address, nil)
	select {
	case w.lost <- struct{}{}:
	default:
	}
}
