package peer

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/stead-io/stead/api"
)

const refusalMax = 300 // bytes of a refusal that are logged

// errRefused says that one of the nodes did not accept the other's greeting.
var errRefused = errors.New("the greeting is refused")

// greeting is the first frame that each node sends.
type greeting struct {
	Hello
	// To is the node that the dialling one wants to reach: another node may have its address by now.
	To api.NodeID `json:"to,omitempty"`
	abilities
}

// abilities say what a node understands. Nodes of 16ecb586 have all of them, and refuse a node that does not name them.
type abilities struct {
	Alarms   bool `json:"alarms,omitempty"`   // records of alarms
	Compares bool `json:"compares,omitempty"` // requests to compare replicas
	Pieces   bool `json:"pieces,omitempty"`   // frames of lanePiece
}

var allAbilities = abilities{Alarms: true, Compares: true, Pieces: true}

// handshaker exchanges greetings on new connections.
type handshaker struct {
	self        Hello
	timeout     time.Duration // for the exchange
	readTimeout time.Duration // afterwards
}

// dialled exchanges greetings with the node that this one has dialled.
func (h handshaker) dialled(conn net.Conn, node api.NodeID) (*peerConn, error) {
	in, reader, err := h.begin(conn)
	if err != nil {
		return nil, err
	}
	if err := sendGreeting(conn, greeting{Hello: h.self, To: node, abilities: allAbilities}); err != nil {
		return nil, err
	}
	reply, err := readGreeting(reader)
	if err != nil {
		return nil, err
	}
	if err := h.check(reply, node); err != nil {
		return nil, err
	}
	return newPeerConn(conn, in, reader, reply.Hello), h.end(conn)
}

// accepted exchanges greetings with a node that has dialled this one. caller is the node of its certificate, empty without
// TLS. isAllowed may refuse it.
func (h handshaker) accepted(conn net.Conn, caller api.NodeID, isAllowed func(Hello) error) (*peerConn, error) {
	in, reader, err := h.begin(conn)
	if err != nil {
		return nil, err
	}
	received, err := readGreeting(reader)
	if err != nil {
		return nil, err
	}
	err = h.checkCaller(received, caller)
	if err == nil {
		err = isAllowed(received.Hello)
	}
	if err != nil {
		return nil, errors.Join(err, send(conn, kindRefusal, []byte(err.Error())))
	}
	if err := sendGreeting(conn, greeting{Hello: h.self, abilities: allAbilities}); err != nil {
		return nil, err
	}
	return newPeerConn(conn, in, reader, received.Hello), h.end(conn)
}

// begin sets the deadline of the exchange, end removes it.
func (h handshaker) begin(conn net.Conn) (*deadlineReader, *bufio.Reader, error) {
	in := &deadlineReader{conn: conn, timeout: h.readTimeout}
	return in, bufio.NewReaderSize(in, readBuffer), conn.SetDeadline(time.Now().Add(h.timeout))
}

func (h handshaker) end(conn net.Conn) error { return conn.SetDeadline(time.Time{}) }

// checkCaller checks that the greeting matches the caller's certificate, and is meant for this node.
func (h handshaker) checkCaller(received greeting, caller api.NodeID) error {
	switch {
	case caller != "" && caller != received.Node:
		return fmt.Errorf("%w: the certificate is of node %q, the greeting of node %q", errRefused, caller, api.Truncate(string(received.Node)))
	case received.To != h.self.Node:
		return fmt.Errorf("%w: this is node %q, not %q", errRefused, h.self.Node, api.Truncate(string(received.To)))
	case received.Node > h.self.Node:
		return fmt.Errorf("%w: the node with the lower id dials", errRefused)
	}
	return h.check(received, received.Node)
}

// check checks that the other node is the expected one, of the same cluster, and not too old.
func (h handshaker) check(other greeting, expected api.NodeID) error {
	differs := func(what string, theirs, ours any) error {
		return fmt.Errorf("%w: its %s is %v, ours %v", errRefused, what, theirs, ours)
	}
	switch {
	case other.Node.Validate() != nil:
		return fmt.Errorf("%w: %w", errRefused, other.Node.Validate())
	case other.Node == h.self.Node:
		return fmt.Errorf("%w: it is this node itself", errRefused)
	case other.Node != expected:
		return fmt.Errorf("%w: it is node %q, not %q", errRefused, other.Node, expected)
	case other.Cluster != h.self.Cluster:
		return differs("cluster", api.Truncate(string(other.Cluster)), h.self.Cluster)
	case other.SlotBits != h.self.SlotBits:
		return differs("slot_bits", other.SlotBits, h.self.SlotBits)
	case other.State != h.self.State:
		return differs("state", api.Truncate(string(other.State)), h.self.State)
	case other.abilities != allAbilities:
		return fmt.Errorf("%w: node %q is older than 16ecb586, and must be upgraded", errRefused, other.Node)
	}
	return nil
}

func sendGreeting(conn net.Conn, g greeting) error {
	body, err := json.Marshal(g)
	if err != nil {
		return err
	}
	return send(conn, kindGreeting, body)
}

// send writes a frame in laneOwn, in one write.
func send(conn net.Conn, kind uint8, body []byte) error {
	f := frame{kind: kind, lane: laneOwn, body: body}
	_, err := conn.Write(append(f.appendHead(nil), body...))
	return err
}

// readGreeting reads a greeting. A refusal is returned as an error with its text.
func readGreeting(r *bufio.Reader) (greeting, error) {
	var g greeting
	f, err := readFrame(r, greetingLimit)
	switch {
	case err != nil:
		return g, err
	case f.kind == kindRefusal:
		return g, fmt.Errorf("%w by the other node: %s", errRefused, quote(f.body))
	case f.kind != kindGreeting:
		return g, fmt.Errorf("%w: kind %d instead of a greeting", errBadFrame, f.kind)
	}
	if err := json.Unmarshal(f.body, &g); err != nil {
		return g, fmt.Errorf("cannot decode the greeting: %w", err)
	}
	return g, nil
}

// quote quotes text of another node for a log, at most refusalMax bytes of it.
func quote(text []byte) string { return fmt.Sprintf("%.*q", refusalMax, text) }
