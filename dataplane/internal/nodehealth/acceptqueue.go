package nodehealth

import (
	"context"
	"io"
	"net"
	"time"
)

// A server that is busy leaves connections in its accept queue. Once the queue is full, the kernel ignores new ones, just as a firewall
// would. Python's servers have room for five. So a check must not fill the queue, and must tell a full one from a network cut: the
// machine of a busy server still acknowledges the keepalive probes of the connections that are open.

// queuedMax is how long a check waits for a server to take its connection. Then the next check makes another one.
const queuedMax = time.Minute

// awaitServer tells a server that no request will come, and waits until the server closes the connection. It reports whether
// the server has.
func awaitServer(ctx context.Context, conn net.Conn) bool {
	halves, hasHalves := conn.(interface{ CloseWrite() error })
	if !hasHalves {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, queuedMax)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	err := halves.CloseWrite()
	if err == nil {
		_, err = io.Copy(io.Discard, conn) // a server of HTTP/2 sends its settings
	}
	return err == nil
}
