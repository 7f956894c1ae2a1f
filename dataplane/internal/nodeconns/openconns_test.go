package nodeconns

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stead-io/stead/internal/http/upstream"
)

func TestClosedConnectionsAreForgotten(t *testing.T) {
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	var known nodeConns
	for range 3 * sweepMin {
		conn, err := net.Dial("tcp", node.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		known.add(upstream.Target{Node: "n1"}, conn)
		_ = conn.Close()
	}
	if kept := len(known.conns[upstream.Target{Node: "n1"}]); kept > sweepMin {
		t.Errorf("%d connections are kept", kept)
	}
}
