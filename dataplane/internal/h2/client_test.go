package h2

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/stead-io/stead/internal/http/upstream"
)

// Settings of the servers in tests.
const (
	testHeadMax   = 4 << 10
	streamsMax    = 100
	testBudget    = 256 << 20
	headTimeout   = 10 * time.Second
	idleTimeout   = time.Minute
	streamTimeout = 20 * time.Second
)

const firstUpdate = "WINDOW_UPDATE 0 1073676289"

const okResponse = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

var (
	get = []string{":method", "GET", ":scheme", "https", ":authority", "h", ":path", "/"}
	put = []string{":method", "PUT", ":scheme", "https", ":authority", "h", ":path", "/"}
)

// peer sends any frames.
type peer struct {
	*http2.Framer
	socket  net.Conn
	encoder *hpack.Encoder
	block   bytes.Buffer
}

func newPeer(socket net.Conn) *peer {
	p := &peer{Framer: http2.NewFramer(socket, socket), socket: socket}
	p.encoder, p.ReadMetaHeaders, p.AllowIllegalWrites = hpack.NewEncoder(&p.block), hpack.NewDecoder(tableSize, nil), true
	p.SetMaxReadFrameSize(frameMax)
	return p
}

func (p *peer) greet(settings ...http2.Setting) {
	_, _ = io.WriteString(p.socket, http2.ClientPreface)
	_ = p.WriteSettings(settings...)
}

// encode returns the block of fields, which are names and values in turn.
func (p *peer) encode(fields []string) []byte {
	p.block.Reset()
	for field := range slices.Chunk(fields, 2) {
		_ = p.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
	}
	return p.block.Bytes()
}

// head sends a head or trailers.
func (p *peer) head(id uint32, end bool, fields ...[]string) {
	p.fragments(id, end, p.encode(slices.Concat(fields...)), frameMax)
}

// fragments sends a block in frames of a size.
func (p *peer) fragments(id uint32, end bool, block []byte, size int) {
	n := min(size, len(block))
	_ = p.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block[:n], EndStream: end, EndHeaders: n == len(block)})
	for block = block[n:]; len(block) > 0; block = block[n:] {
		n = min(size, len(block))
		_ = p.WriteContinuation(id, n == len(block), block[:n])
	}
}

// data sends bytes of a body, without regard to the windows.
func (p *peer) data(id uint32, size int) {
	for piece := range slices.Chunk(make([]byte, size), frameMax) {
		_ = p.WriteData(id, false, piece)
	}
}

// client is a peer with its own server, in a bubble of synctest. The connection has no buffer.
type client struct {
	*peer
	t      *testing.T
	drain  context.CancelFunc
	served chan struct{} // closed when Serve has returned

	mu     sync.Mutex
	frames []string // received since the last call of take
}

// start starts a server. Its client sends nothing and reads nothing.
func start(open context.Context, t *testing.T, serve func(*Stream)) *client {
	config := testConfig()
	config.Budget = newBudget(t, testBudget)
	return startWith(open, t, config, serve)
}

// newBudget returns a budget, all of which must be returned when the servers that start later have ended.
func newBudget(t *testing.T, limit int64) *upstream.Budget {
	budget := upstream.NewBudget(limit)
	t.Cleanup(func() {
		if reserved := budget.Reserved(); reserved != 0 {
			t.Errorf("%d bytes of the budget are still reserved", reserved)
		}
	})
	return budget
}

// startWith is start with other settings.
func startWith(open context.Context, t *testing.T, config Config, serve func(*Stream)) *client {
	near, far := net.Pipe()
	open, drain := context.WithCancel(open)
	c := &client{peer: newPeer(near), t: t, drain: drain, served: make(chan struct{})}
	go func() {
		defer close(c.served)
		Serve(open, far, config, serve)
	}()
	t.Cleanup(func() {
		_ = near.Close()
		<-c.served
		config.Workers.Close()
	})
	return c
}

func testConfig() Config {
	return Config{
		HeadMax: testHeadMax, IdleTimeout: idleTimeout, StreamTimeout: streamTimeout, HeadTimeout: headTimeout,
		StreamsMax: streamsMax, Budget: upstream.NewBudget(testBudget), Workers: new(Workers), Logger: slog.New(slog.DiscardHandler),
	}
}

// connect is start with a client that has exchanged the settings, and reads all frames.
func connect(t *testing.T, serve func(*Stream), settings ...http2.Setting) *client {
	t.Helper()
	c := start(context.Background(), t, serve)
	go c.listen(func(http2.Frame) {})
	c.greet(settings...)
	c.expect("SETTINGS", firstUpdate, "SETTINGS ack")
	return c
}

// listen records the server's frames until the connection ends.
func (c *client) listen(inspect func(http2.Frame)) {
	for isOpen := true; isOpen; {
		frame, err := c.ReadFrame()
		text := "closed"
		isOpen = err == nil
		if isOpen {
			inspect(frame)
			text = describe(frame)
		} else if err != io.EOF && err != io.ErrClosedPipe && err != io.ErrUnexpectedEOF {
			c.t.Errorf("the server sent an invalid frame: %v", err)
		}
		c.mu.Lock()
		c.frames = append(c.frames, text)
		c.mu.Unlock()
	}
}

func describe(frame http2.Frame) string {
	header := frame.Header()
	text, flag := fmt.Sprint(header.Type, " ", header.StreamID), " end"
	switch frame := frame.(type) {
	case *http2.MetaHeadersFrame:
		for _, field := range frame.Fields {
			text += fmt.Sprintf(" %s=%.20s", field.Name, field.Value)
		}
	case *http2.DataFrame:
		text += fmt.Sprint(" ", len(frame.Data()))
	case *http2.WindowUpdateFrame:
		text += fmt.Sprint(" ", frame.Increment)
	case *http2.RSTStreamFrame:
		text += fmt.Sprint(" ", frame.ErrCode)
	case *http2.GoAwayFrame:
		text = fmt.Sprint("GOAWAY ", frame.LastStreamID, " ", frame.ErrCode)
	default:
		text, flag = header.Type.String(), " ack"
	}
	if header.Flags&1 != 0 {
		text += flag
	}
	return text
}

// take returns the frames that have arrived when the server has nothing left to do.
func (c *client) take() (frames []string) {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	frames, c.frames = c.frames, nil
	return frames
}

func (c *client) expect(want ...string) {
	c.t.Helper()
	if got := c.take(); !slices.Equal(got, want) {
		c.t.Errorf("got  %.500s\nwant %s", strings.Join(got, ", "), strings.Join(want, ", "))
	}
}

func (c *client) expectOK(id uint32) {
	c.t.Helper()
	c.expect(fmt.Sprint("HEADERS ", id, " :status=200 content-length=2"), fmt.Sprint("DATA ", id, " 2 end"))
}

// expectEnd checks that the last frame is a GOAWAY with a code, and that the server then closes the connection.
func (c *client) expectEnd(code http2.ErrCode) {
	c.t.Helper()
	got := c.take()
	if got = got[max(0, len(got)-1):]; len(got) == 0 || !strings.HasPrefix(got[0], "GOAWAY") || !strings.HasSuffix(got[0], code.String()) {
		c.t.Errorf("the last frame is %q, want a GOAWAY with %v", got, code)
	}
	time.Sleep(goAwayTimeout)
	c.expect("closed")
}

// hasEnded reports whether Serve has returned.
func (c *client) hasEnded() bool {
	synctest.Wait()
	select {
	case <-c.served:
		return true
	default:
		return false
	}
}

// respondWith returns a handler that does not read the request.
func respondWith(response string) func(*Stream) {
	return func(s *Stream) {
		_ = s.SetWriteDeadline(time.Now().Add(streamTimeout))
		_, _ = io.WriteString(s, response)
	}
}

// respondAfter returns a handler that responds once a channel is closed.
func respondAfter(release <-chan struct{}) func(*Stream) {
	return func(s *Stream) {
		<-release
		respondWith(okResponse)(s)
	}
}

func responseOf(length int) string {
	return fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", length, strings.Repeat("x", length))
}

// handOver returns a handler that leaves its streams to the test.
func handOver(t *testing.T) (serve func(*Stream), streams <-chan *Stream) {
	handed := make(chan *Stream, streamsMax)
	return func(s *Stream) {
		handed <- s
		<-t.Context().Done()
	}, handed
}

func initialWindow(size uint32) http2.Setting {
	return http2.Setting{ID: http2.SettingInitialWindowSize, Val: size}
}
