//go:build e2e

package e2e

import (
	"bufio"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

// webSocket is a client of RFC 6455 for text messages of less than 64 KiB, each in one frame.
type webSocket struct {
	net.Conn
	reader *bufio.Reader
}

// closed is the code with which a WebSocket was closed.
type closed uint16

func (c closed) Error() string { return fmt.Sprint("closed with ", uint16(c)) }

var errNoWebSocket = errors.New("no WebSocket was opened")

// openWebSocket opens a WebSocket. A refusal is an error.
func openWebSocket(address, target string) (*webSocket, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, 16)
	_, _ = rand.Read(nonce)
	key := base64.StdEncoding.EncodeToString(nonce)
	_ = conn.SetDeadline(time.Now().Add(cluster.Timeout))
	_, err = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: %s\r\n\r\n", target, address, key)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	reader := bufio.NewReader(conn)
	response, err := http.ReadResponse(reader, nil)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	sum := sha1.Sum([]byte(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	if response.StatusCode != http.StatusSwitchingProtocols || response.Header.Get("Sec-WebSocket-Accept") != base64.StdEncoding.EncodeToString(sum[:]) {
		problem, _ := io.ReadAll(response.Body) // the status says enough without it
		return nil, errors.Join(fmt.Errorf("%w: %s %s", errNoWebSocket, response.Status, problem), conn.Close())
	}
	return &webSocket{conn, reader}, nil
}

// enter opens a WebSocket that must not be refused.
func enter(t *testing.T, c *cluster.Cluster, proxy int, target string) *webSocket {
	t.Helper()
	ws, err := openWebSocket(c.ProxyAddrs[proxy], target)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ws.Close() })
	return ws
}

func (w *webSocket) say(text string) error {
	mask := []byte{1, 2, 3, 4}
	frame := append(binary.BigEndian.AppendUint16([]byte{0x81, 0x80 | 126}, uint16(len(text))), mask...)
	for i := range len(text) {
		frame = append(frame, text[i]^mask[i%4])
	}
	_, err := w.Write(frame)
	return err
}

// receive waits for the next message. The error is of type closed if the WebSocket was closed.
func (w *webSocket) receive() (string, error) {
	head := make([]byte, 2)
	if _, err := io.ReadFull(w.reader, head); err != nil {
		return "", err
	}
	length := uint16(head[1])
	if length == 126 {
		var long [2]byte
		if _, err := io.ReadFull(w.reader, long[:]); err != nil {
			return "", err
		}
		length = binary.BigEndian.Uint16(long[:])
	}
	payload := make([]byte, length)
	if _, err := io.ReadFull(w.reader, payload); err != nil {
		return "", err
	}
	if head[0]&0x0F == 8 && length >= 2 {
		return "", closed(binary.BigEndian.Uint16(payload))
	}
	return string(payload), nil
}

func (w *webSocket) expect(t *testing.T, want ...string) {
	t.Helper()
	for _, text := range want {
		if got, err := w.receive(); got != text || err != nil {
			t.Fatalf("received %q, %v, want %q", got, err, text)
		}
	}
}
