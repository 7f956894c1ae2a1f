package sidecar

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// What a service sends: the acknowledgement of a change, and the state that it keeps in memory.
const (
	ack    = "ACKNOWLEDGED"
	secret = "SECRET-STATE"
)

// Parts of responses. {fields} announces a state in memory, and {state} or {chunk} is that state.
const (
	okHead      = "HTTP/1.1 200 OK\r\nConnection: close\r\n{fields}"
	chunkedHead = okHead + "Transfer-Encoding: chunked\r\nTrailer: X-Ack\r\n"
	switchHead  = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: chat\r\n{fields}"
	asksUpgrade = "Connection: Upgrade\r\nUpgrade: chat\r\n"
	plainOK     = okHead + "\r\n{state}"
	ackChunk    = "c\r\n" + ack + "\r\n"
	pause       = "{pause}" // the service waits a moment, in which the sidecar could pass on too much
)

// way is a way in which an acknowledgement leaves the service.
type way struct {
	name string
	// The request that makes the change has these fields, and gets this response.
	fields, response string
	// If later is set, another request waits for the change. It has the fields listens, gets first at once, and later after the change.
	listens, first, later string
}

var ways = []way{
	{name: "body", response: plainOK + ack},
	{name: "header", response: okHead + "X-Ack: " + ack + "\r\n\r\n{state}"},
	{name: "long body", response: plainOK + ack + strings.Repeat(".", 1<<20)},
	{name: "chunk", response: chunkedHead + "\r\n{chunk}" + ackChunk + pause + "0\r\n\r\n"},
	{name: "trailer", response: chunkedHead + "\r\n{chunk}" + pause + "0\r\nX-Ack: " + ack + "\r\n\r\n"},
	{name: "early hints", response: "HTTP/1.1 103 Early Hints\r\nX-Ack: " + ack + "\r\n\r\n" + pause + plainOK},
	{name: "continue", response: "HTTP/1.1 100 Continue\r\nX-Ack: " + ack + "\r\n\r\n" + pause + plainOK + ack},
	{name: "ignored upgrade", fields: asksUpgrade, response: plainOK + ack},
	{name: "header of a 101", fields: asksUpgrade, response: switchHead + "X-Ack: " + ack + "\r\n\r\n{state}"},
	{name: "bytes with a 101", fields: asksUpgrade, response: switchHead + "\r\n{state}" + ack},
	{name: "direct transfer", response: plainOK + ack},
	{name: "alarm", response: plainOK},
	{name: "socket", response: pause + plainOK, listens: asksUpgrade, first: switchHead + "\r\n", later: ack},
	{name: "event stream", response: pause + plainOK, first: chunkedHead + "Content-Type: text/event-stream\r\n\r\n", later: ackChunk},
	{name: "stream", response: pause + plainOK, first: chunkedHead + "\r\n", later: ackChunk},
	{name: "end of a stream", response: pause + plainOK, first: chunkedHead + "\r\n", later: "0\r\nX-Ack: " + ack + "\r\n\r\n"},
	{name: "long poll", response: pause + plainOK, later: plainOK + ack},
}

// keepers says which kinds of state a service has, and which of them fails if a change is to be undone.
type keepers struct {
	name                  string
	sqlite, memory, hooks bool
	memoryFails           bool
}

// TestGate: whatever keeps the state, and however an acknowledgement leaves the service, a client sees it only when the change is
// replicated, and never if the change is undone. No client sees a state.
func TestGate(t *testing.T) {
	t.Parallel()
	playAllWays(t, keepers{name: "SQLITE and memory", sqlite: true, memory: true}, keepers{name: "hooks", hooks: true})
}

func TestGateWithOtherKeepers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playAllWays(t,
		keepers{name: "sqlite", sqlite: true},
		keepers{name: "memory", memory: true, memoryFails: true},
		keepers{name: "sqlite and MEMORY", sqlite: true, memory: true, memoryFails: true})
}

func playAllWays(t *testing.T, all ...keepers) {
	for _, k := range all {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			g := openGated(t, k)
			for _, w := range ways {
				t.Run(w.name+"/replicated", func(t *testing.T) { g.newScene(t, w, false).play() })
				t.Run(w.name+"/undone", func(t *testing.T) { g.newScene(t, w, true).play() })
			}
		})
	}
}

// scene is one change of a key, and its acknowledgement.
type scene struct {
	*gated
	t       *testing.T
	way     way
	undone  bool
	key     string
	listens chan struct{} // closed when the service has the request that waits, or the alarm's request has its response
	changed chan struct{} // closed when the service has made the change
	writes  atomic.Int32  // requests that should make it
}

func (g *gated) newScene(t *testing.T, w way, undone bool) *scene {
	s := &scene{gated: g, t: t, way: w, undone: undone, key: g.newKey(), listens: make(chan struct{}), changed: make(chan struct{})}
	g.serve(s.key, s.respond)
	return s
}

func (s *scene) play() {
	var client *bufio.Reader
	switch {
	case s.way.name == "alarm":
		s.playAlarm()
		return
	case s.way.name == "direct transfer":
		link := get(s.t, s.sidecar.Addr(), "/link", api.HeaderKey+": "+s.key, api.HeaderDirect+": http://shop.example").header.Get("Location")
		address, path, _ := strings.Cut(strings.TrimPrefix(link, "http://"), "/")
		client = request(s.t, address, "GET /"+path, s.key, "")
	case s.way.later != "":
		client = request(s.t, s.sidecar.Addr(), "GET /listen", s.key, s.way.listens)
		if <-s.listens; s.way.first != "" {
			_, _ = client.Peek(1)
		}
		defer readUntil(request(s.t, s.sidecar.Addr(), "POST /change", s.key, ""), "\x00")
	default:
		client = request(s.t, s.sidecar.Addr(), "POST /change", s.key, s.way.fields)
	}
	got := readUntil(client, ack)
	switch seen := strings.Contains(got, ack); {
	case seen == s.undone:
		s.t.Errorf("the client got %.300q", got)
	case seen && !s.isReplicated(s.key):
		s.t.Error("the client has the acknowledgement, and the change is not replicated")
	}
	if got += readUntil(client, "\x00"); strings.Contains(got, secret) || strings.Contains(got, "\r\nStead-State") {
		s.t.Errorf("the client got the state: %.300q", got)
	}
	if s.writes.Load() == 0 {
		s.t.Error("the service has made no change")
	}
}

// playAlarm checks that an alarm is done only if its change is replicated.
func (s *scene) playAlarm() {
	key, local := api.HeaderKey+": "+s.key, s.sidecar.localBase()
	got, err := try("PUT", local, "/alarms/a", strings.NewReader(`{"path": "/change"}`), key)
	if close(s.listens); err != nil || got.status != http.StatusCreated {
		s.t.Fatalf("%+v, %v", got, err)
	}
	<-s.changed
	switch {
	case !s.undone:
		wait.For(s.t, "the alarm to be done", func() bool { return get(s.t, local, "/alarms/a", key).status == http.StatusNotFound })
		if !s.isReplicated(s.key) {
			s.t.Error("the alarm is done, and its change is not replicated")
		}
	case !s.keepers.hooks: // with hooks, the alarm has left with its slot
		wait.For(s.t, "another attempt", func() bool { return s.writes.Load() > 1 })
	}
}

// respond is the service.
func (s *scene) respond(conn net.Conn, r *http.Request) {
	switch {
	case r.URL.Path == "/link" && r.Header.Get(api.HeaderDirect) != "":
		send(conn, okHead+api.HeaderDirect+": yes\r\n\r\n", "")
	case r.URL.Path == "/listen":
		select {
		case <-s.listens:
			send(conn, plainOK, "") // the gate has repeated the request: the change is undone
			return
		default:
		}
		send(conn, s.way.first, "")
		close(s.listens)
		<-s.changed
		send(conn, s.way.later, "")
	case s.writes.Add(1) > 1:
		send(conn, plainOK, "")
	default:
		if s.way.name == "alarm" {
			<-s.listens // the change may take the slot away, which would fail the request that sets the alarm
		}
		fields := s.change()
		close(s.changed)
		send(conn, s.way.response, fields)
	}
}

// change changes the key's state, in a way that cannot be replicated if it is to be undone. It returns the fields of the response.
func (s *scene) change() (fields string) {
	switch k := s.keepers; {
	case k.hooks && s.undone:
		s.takeAway(s.t, s.key)
	case k.sqlite && s.undone && !k.memoryFails:
		if err := os.WriteFile(s.database(s.key), bytes.Repeat([]byte("no database "), 1000), 0o600); err != nil {
			s.t.Error(err)
		}
	case k.sqlite:
		s.insert(s.t, s.key)
	}
	if s.keepers.memory {
		fields = "Stead-State-Length: " + strconv.Itoa(len(secret)) + "\r\n"
	}
	if s.undone && s.keepers.memoryFails {
		fields += "Stead-State: no number\r\n"
	}
	return fields
}

// send writes a response. It has a state if there are fields.
func send(conn net.Conn, response, fields string) {
	state, chunk := "", ""
	if fields != "" {
		state, chunk = secret, fmt.Sprintf("%x\r\n%s\r\n", len(secret), secret)
	}
	for i, part := range strings.Split(strings.NewReplacer("{fields}", fields, "{state}", state, "{chunk}", chunk).Replace(response), pause) {
		if i > 0 {
			time.Sleep(50 * time.Millisecond)
		}
		_, _ = io.WriteString(conn, part)
	}
}

// request sends a request for a key, and returns its connection.
func request(t *testing.T, address, line, key, fields string) *bufio.Reader {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: x\r\n%s: %s\r\n%sConnection: close\r\n\r\n", line, api.HeaderKey, key, fields)
	return bufio.NewReader(conn)
}

// readUntil reads until text has arrived, or the connection has ended.
func readUntil(r *bufio.Reader, text string) string {
	var got []byte
	for !bytes.HasSuffix(got, []byte(text)) {
		next, err := r.ReadByte()
		if err != nil {
			break
		}
		got = append(got, next)
	}
	return string(got)
}

// awaitInService is wait.For for the service's goroutines, which may not end the test.
func awaitInService(t *testing.T, what string, reached func() bool) {
	t.Helper()
	if !wait.Within(wait.Limit, reached) {
		t.Errorf("waited %v for %s", wait.Limit, what)
	}
}
