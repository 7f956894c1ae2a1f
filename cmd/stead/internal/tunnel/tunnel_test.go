package tunnel

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// start returns a client, and the pipes of the other end.
func start(t *testing.T) (*Client, net.Conn) {
	here, there := net.Pipe()
	client, err := NewClient(here)
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = Serve(there) })
	t.Cleanup(func() { client.Close(); serving.Wait() })
	return client, there
}

func TestConnectionsAreIndependent(t *testing.T) {
	content := make([]byte, 20<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) }))
	t.Cleanup(server.Close)
	client, _ := start(t)
	request := func() net.Conn {
		conn, err := client.Dial(t.Context(), server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
		return conn
	}
	unread := request()
	for _, conn := range []net.Conn{request(), unread} {
		if got, err := io.ReadAll(conn); err != nil || !bytes.HasSuffix(got, content) {
			t.Errorf("got %d bytes, %v", len(got), err)
		}
	}
}

func TestFailuresAreThoseOfADialer(t *testing.T) {
	client, there := start(t)
	f := func(address string, want error) {
		t.Helper()
		_, err := client.Dial(t.Context(), address)
		if failed, ok := errors.AsType[*net.OpError](err); !ok || failed.Op != "dial" || want != nil && !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", address, err, want)
		}
	}
	f("127.0.0.1:0", syscall.ECONNREFUSED)
	f("no port", nil)
	_ = there.Close()
	wait.NoError(t, func() error {
		if !client.IsClosed() {
			return errors.New("the client has not noticed the end")
		}
		return nil
	})
	f("127.0.0.1:0", io.ErrClosedPipe)
}
