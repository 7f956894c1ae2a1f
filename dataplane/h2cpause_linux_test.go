package dataplane

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestH2CNodePauses: a node may stop reading its connection for longer than the kernel waits for one that has vanished. Other requests
// then have another connection.
func TestH2CNodePauses(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const deadline = 2 * time.Second // the kernel's limit is three quarters of it
	paused := make(chan struct{})
	address, _ := startFrameNode(t, func(conn int, f *http2.Framer, id uint32) {
		if conn == 0 {
			_ = f.WriteWindowUpdate(0, 1<<30)
			_ = f.WriteWindowUpdate(id, 1<<30)
			close(paused)
			time.Sleep(3 * deadline)
			for ended := false; !ended; {
				frame, err := f.ReadFrame()
				if err != nil {
					return
				}
				data, is := frame.(*http2.DataFrame)
				ended = is && data.StreamEnded()
			}
		}
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: statusOK, EndStream: true, EndHeaders: true})
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), patient, func(c *Config) { c.Deadline = deadline })
	const size = 32 << 20 // more than the buffers of both sockets
	uploaded := make(chan string)
	go func() {
		response, body := ask(t, proxy, fmt.Sprintf("PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", size, strings.Repeat("x", size)))
		uploaded <- fmt.Sprint(response.StatusCode, body)
	}()
	select {
	case <-paused:
	case status := <-uploaded:
		t.Fatalf("the upload got %s before it reached the node", status)
	}
	wait.For(t, "a response to another request", func() bool {
		response, _ := ask(t, proxy, getA)
		return response.StatusCode == 200
	})
	if status := <-uploaded; status != "200" {
		t.Errorf("the upload got %s", status)
	}
}
