package portcheck

import (
	"net"
	"testing"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/wait"
)

// The server's first connection is that of a client who has come after the check. A pause can let a check through, so the test tries again.
func TestServerGetsNoConnection(t *testing.T) {
	named, closeResolver := transport.Security{}.WithResolver()
	defer closeResolver()
	for host, security := range map[string]transport.Security{"127.0.0.1": {}, "localhost": named} {
		wait.For(t, "a check of "+host+" that the server does not see", func() bool {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer listener.Close()
			_, port, _ := net.SplitHostPort(listener.Addr().String())
			if err := Run(t.Context(), security, net.JoinHostPort(host, port)); err != nil {
				t.Fatal(err)
			}
			client, err := net.Dial("tcp", listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			first, err := listener.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer first.Close()
			return first.RemoteAddr().String() == client.LocalAddr().String()
		})
	}
}
