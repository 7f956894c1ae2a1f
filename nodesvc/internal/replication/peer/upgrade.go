package peer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/tunnel"
)

const (
	upgradeTimeout = 5 * time.Second // for writing the response
	responseMax    = 8 << 10         // bytes in the head of a response
)

// ErrNotUpgraded says that a request or response at Path does not switch to Protocol.
var ErrNotUpgraded = errors.New("the connection is not upgraded")

// Upgrade switches the connection of a request at Path to Protocol, for Manager.Accept. If it fails, it has responded to the
// request.
func Upgrade(w http.ResponseWriter, r *http.Request) (net.Conn, error) {
	if r.Method != http.MethodGet || !isUpgrade(r.Header) || r.ContentLength != 0 {
		api.NewProblem(api.CodeInvalid, "only GET requests with Upgrade: %s are accepted here", Protocol).WriteTo(w)
		return nil, fmt.Errorf("%w: %s without upgrade", ErrNotUpgraded, api.Truncate(r.Method))
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		api.NewProblem(api.CodeUpgrade, "this connection cannot be upgraded").WriteTo(w)
		return nil, fmt.Errorf("%w: %w", ErrNotUpgraded, err)
	}
	if err := switchProtocols(conn); err != nil {
		closeNow(conn)
		return nil, fmt.Errorf("%w: %w", ErrNotUpgraded, err)
	}
	return withBuffered(conn, buffered.Reader), nil
}

func switchProtocols(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(upgradeTimeout)); err != nil {
		return err
	}
	const response = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + Protocol + "\r\n\r\n"
	if _, err := io.WriteString(conn, response); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

// isUpgrade reports whether the headers of a request or response name Protocol, and no other, to switch to.
func isUpgrade(header http.Header) bool {
	protocols := header.Values("Upgrade")
	return len(protocols) == 1 && strings.EqualFold(protocols[0], Protocol) && tunnel.HasUpgradeOption(header.Values("Connection"))
}

// DialHTTP returns a Dial that opens a connection to an HTTP server by dial, and upgrades it to Protocol.
func DialHTTP(dial Dial) Dial {
	return func(ctx context.Context, node api.NodeID, address string) (net.Conn, error) {
		conn, err := dial(ctx, node, address)
		if err != nil {
			return nil, err
		}
		upgraded, err := requestUpgrade(ctx, conn, address)
		if err != nil {
			closeNow(conn)
			return nil, errors.Join(err, ctx.Err())
		}
		return upgraded, nil
	}
}

func requestUpgrade(ctx context.Context, conn net.Conn, address string) (net.Conn, error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) }) // ends reads and writes in progress
	defer stop()
	request := "GET " + Path + " HTTP/1.1\r\nHost: " + address + "\r\nConnection: Upgrade\r\nUpgrade: " + Protocol + "\r\n\r\n"
	if _, err := io.WriteString(conn, request); err != nil {
		return nil, fmt.Errorf("cannot request the upgrade: %w", err)
	}
	reader := bufio.NewReader(io.LimitReader(conn, responseMax))
	response, err := http.ReadResponse(reader, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot read the response to the upgrade: %w", err)
	}
	if response.StatusCode != http.StatusSwitchingProtocols || !isUpgrade(response.Header) {
		return nil, fmt.Errorf("%w: the response is %s", ErrNotUpgraded, quote([]byte(response.Status)))
	}
	if !stop() {
		return nil, ctx.Err() // the connection cannot be used: its deadline has passed
	}
	return withBuffered(conn, reader), nil
}

// upgraded is a connection of which some bytes were read together with the head.
type upgraded struct {
	net.Conn
	reader io.Reader // those bytes, then the connection
}

// withBuffered returns a connection that first reads what is buffered in reader, then conn.
func withBuffered(conn net.Conn, reader *bufio.Reader) net.Conn {
	if reader.Buffered() == 0 {
		return conn
	}
	data, _ := reader.Peek(reader.Buffered()) // cannot fail: they are buffered
	return &upgraded{Conn: conn, reader: io.MultiReader(strings.NewReader(string(data)), conn)}
}

func (u *upgraded) Read(p []byte) (int, error) { return u.reader.Read(p) }

// NetConn returns the connection that u wraps, as that of tls.Conn does.
func (u *upgraded) NetConn() net.Conn { return u.Conn }
