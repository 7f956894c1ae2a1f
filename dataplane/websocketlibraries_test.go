package dataplane

import (
	"context"
	"net"
	"net/http"
	"sync"
	"testing"

	coder "github.com/coder/websocket"
	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
	gorilla "github.com/gorilla/websocket"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// Each library has a server that echoes the client's first message, and a client that sends one and returns the response.
type (
	webSocketServer func(http.ResponseWriter, *http.Request) error
	webSocketClient func(ctx context.Context, url string, header http.Header, message string) (string, error)
)

func serveGorilla(w http.ResponseWriter, r *http.Request) error {
	var upgrader gorilla.Upgrader
	conn, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	kind, message, err := conn.ReadMessage()
	if err != nil {
		return err
	}
	return conn.WriteMessage(kind, message)
}

func askGorilla(ctx context.Context, url string, header http.Header, message string) (string, error) {
	conn, response, err := gorilla.DefaultDialer.DialContext(ctx, url, header)
	if err != nil {
		return "", err
	}
	defer func() { _, _ = conn.Close(), response.Body.Close() }()
	if err := conn.WriteMessage(gorilla.TextMessage, []byte(message)); err != nil {
		return "", err
	}
	_, got, err := conn.ReadMessage()
	return string(got), err
}

func serveCoder(w http.ResponseWriter, r *http.Request) error {
	conn, err := coder.Accept(w, r, nil)
	if err != nil {
		return err
	}
	defer func() { _ = conn.CloseNow() }()
	kind, message, err := conn.Read(r.Context())
	if err != nil {
		return err
	}
	return conn.Write(r.Context(), kind, message)
}

func askCoder(ctx context.Context, url string, header http.Header, message string) (string, error) {
	conn, _, err := coder.Dial(ctx, url, &coder.DialOptions{HTTPHeader: header})
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.CloseNow() }()
	if err := conn.Write(ctx, coder.MessageText, []byte(message)); err != nil {
		return "", err
	}
	_, got, err := conn.Read(ctx)
	return string(got), err
}

func serveGobwas(w http.ResponseWriter, r *http.Request) error {
	conn, _, _, err := ws.UpgradeHTTP(r, w)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	message, kind, err := wsutil.ReadClientData(conn)
	if err != nil {
		return err
	}
	return wsutil.WriteServerMessage(conn, kind, message)
}

func askGobwas(ctx context.Context, url string, header http.Header, message string) (string, error) {
	conn, _, _, err := ws.Dialer{Header: ws.HandshakeHeaderHTTP(header)}.Dial(ctx, url)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	if err := wsutil.WriteClientText(conn, []byte(message)); err != nil {
		return "", err
	}
	got, err := wsutil.ReadServerText(conn)
	return string(got), err
}

// startGuarded starts a node of the Go SDK that serves every slot. Its handler runs behind the guard.
func startGuarded(t *testing.T, handler func(*nodesvc.Node) http.HandlerFunc) (address string, control *solo.Control) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	control, err = solo.New(testRules[0])
	if err != nil {
		t.Fatal(err)
	}
	address = listener.Addr().String()
	control.SetView(ringOf(t, 1, 1, up(string(solo.Node), address)))
	config := nodesvc.NewConfig()
	config.ID, config.Advertise, config.ControlPlane = solo.Node, address, control
	node, err := nodesvc.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	server := nodesvc.NewServer(node.Guard(handler(node)), discard)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() {
		_ = server.Close()
		serving.Wait()
		ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
		defer cancel()
		if err := node.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return address, control
}

// TestWebSocketLibraries checks that the most used WebSocket libraries can serve clients inside HoldSlot, through the
// proxy and without it.
func TestWebSocketLibraries(t *testing.T) {
	t.Parallel()
	f := func(name string, serve webSocketServer, ask webSocketClient) {
		t.Helper()
		address, control := startGuarded(t, func(node *nodesvc.Node) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Upgrade") == "" {
					return
				}
				route, _ := nodesvc.RouteOf(r.Context())
				err := node.HoldSlot(r.Context(), route.Key, func(ctx context.Context) {
					if err := serve(w, r.WithContext(ctx)); err != nil {
						t.Errorf("%s: %v", name, err)
					}
				})
				if err != nil {
					nodesvc.WriteError(w, r, err)
				}
			}
		})
		proxy, _ := start(t, control.View(), auto)
		ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
		defer cancel()
		if got, err := ask(ctx, "ws://"+address+"/kv/a", http.Header{api.HeaderKey: {"a"}}, "hello"); got != "hello" || err != nil {
			t.Errorf("%s, from the node: %q, %v", name, got, err)
		}
		awaitMux(t, proxy) // which has no connection to take over
		if got, err := ask(ctx, "ws://"+proxy.Addr()+"/kv/a", nil, "hello"); got != "hello" || err != nil {
			t.Errorf("%s, through the proxy: %q, %v", name, got, err)
		}
	}
	f("github.com/gorilla/websocket", serveGorilla, askGorilla)
	f("github.com/coder/websocket", serveCoder, askCoder)
	f("github.com/gobwas/ws", serveGobwas, askGobwas)
}
