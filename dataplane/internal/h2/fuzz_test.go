package h2

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/internal/http/wire"
)

// Steps of FuzzFrames besides the types of frames.
const (
	stepFields = 0x20 + iota // HEADERS whose names and values the payload separates by commas
	stepBody                 // DATA of as many KiB as the payload has bytes
	stepSleep
	stepDrain
	stepRaw // bytes that need not be a frame
)

// step encodes a step of FuzzFrames.
func step[T http2.FrameType | int](kind T, flags http2.Flags, stream byte, payload string) string {
	return string([]byte{byte(kind), byte(flags), stream, byte(len(payload))}) + payload
}

// FuzzFrames sends any frames, with pauses and a drain between them. The server must keep the rules of HTTP/2, make at most one
// request of each stream, return its budget, and end.
func FuzzFrames(f *testing.F) {
	const end, endHeaders = http2.FlagDataEndStream, http2.FlagHeadersEndHeaders
	get, put := strings.Join(get, ","), strings.Join(put, ",")
	for _, steps := range [][]string{
		{step(stepFields, end, 1, get+",cookie,a,cookie,b,te,trailers"), step(stepFields, end, 3, get), step(http2.FrameWindowUpdate, 0, 0, "\x00\x01\x00\x00")},
		{step(stepFields, 0, 1, put+",trailer,x"), step(stepBody, 0, 1, "many"), step(stepFields, end, 1, "x,y")},
		{step(stepFields, 0, 5, put+",content-length,2"), step(http2.FrameData, end|http2.FlagDataPadded, 5, "\x01ab\x00")},
		{step(stepFields, 0, 7, put+",host,h"), step(stepDrain, 0, 0, ""), step(http2.FramePing, 1, 0, string(drainPing[:])), step(stepFields, end, 9, get)},
		{step(http2.FrameHeaders, end, 1, "\x82\x87"), step(http2.FrameContinuation, endHeaders, 1, "\x84\x41\x01h"), step(stepSleep, 200, 0, "")},
		{step(http2.FrameSettings, 0, 0, "\x00\x04\x00\x00\x00\x01\x00\x01\x00\x00\x00\x00"), step(stepFields, 0, 3, put), step(http2.FrameRSTStream, 0, 3, "\x00\x00\x00\x08")},
		{step(stepFields, end, 1, ":method,CONNECT,:authority,h:1"), step(http2.FrameGoAway, 0, 0, "\x00\x00\x00\x00\x00\x00\x00\x00"), step(stepRaw, 0, 0, "\x00\x00\x01")},
	} {
		f.Add([]byte(strings.Join(steps, "")))
	}
	f.Fuzz(func(t *testing.T, script []byte) {
		synctest.Test(t, func(t *testing.T) {
			c := start(t.Context(), t, func(s *Stream) { serveChecked(t, s) })
			rules := &rules{t: t, initial: windowInitial, windows: map[uint32]int64{}, ended: map[uint32]bool{}}
			go c.listen(rules.check)
			sent, tee := io.Pipe()
			defer tee.Close()
			go rules.follow(sent)
			c.greet()
			c.play(script, io.MultiWriter(tee, c.socket))
			time.Sleep(time.Hour)
			if !c.hasEnded() {
				t.Error("the connection has not ended")
			}
		})
	})
}

// play sends the steps of FuzzFrames.
func (c *client) play(script []byte, to io.Writer) {
	p := &peer{Framer: http2.NewFramer(to, nil)}
	p.AllowIllegalWrites = true
	for len(script) >= 4 {
		kind, flags, id := script[0], http2.Flags(script[1]), uint32(script[2])
		payload := script[4:min(len(script), 4+int(script[3]))]
		script = script[4+len(payload):]
		switch kind {
		case stepFields:
			fields := strings.Split(string(payload), ",")
			p.fragments(id, flags&1 != 0, c.encode(fields[:len(fields)&^1]), frameMax)
		case stepBody:
			p.data(id, len(payload)<<10)
		case stepSleep:
			time.Sleep(time.Duration(flags) * time.Second / 2)
		case stepDrain:
			c.drain()
		case stepRaw:
			_, _ = to.Write(payload)
		default:
			_ = p.WriteRawFrame(http2.FrameType(kind), flags, id, payload)
		}
	}
}

// serveChecked responds in one of several ways, by the number of the stream.
func serveChecked(t *testing.T, s *Stream) {
	_ = s.SetDeadline(time.Now().Add(streamTimeout))
	switch s.id / 2 % 4 {
	case 0:
		checkRequest(t, s)
		respondWith("HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nX: y\r\n\r\n")(s)
	case 1:
		var reading sync.WaitGroup
		reading.Go(func() { checkRequest(t, s) })
		respondWith(responseOf(100_000))(s)
		reading.Wait()
	case 2:
		respondWith(okResponse)(s)
		if s.CloseWrite() == nil {
			_, _ = io.Copy(io.Discard, s)
		}
	default:
		time.Sleep(time.Second)
	}
}

// checkRequest checks that a stream is one request in HTTP/1.1, which is complete if the stream is.
func checkRequest(t *testing.T, s *Stream) {
	data, err := io.ReadAll(s)
	length := wire.HeadLength(data)
	var head wire.Request
	if length == 0 || head.Parse(data[:length]) != nil {
		return
	}
	rest, isComplete := data[length:], int64(len(data)-length) == head.Length
	if head.Length == wire.Chunked {
		var chunks wire.Chunks
		for len(rest) > 0 && !chunks.Done() {
			n, _, err := chunks.Next(rest)
			if err != nil {
				return // the trailers are too long
			}
			rest = rest[n:]
		}
		isComplete = chunks.Done()
	} else {
		rest = rest[min(int64(len(rest)), head.Length):]
	}
	if len(rest) > 0 || len(head.Upgrade) > 0 || err == nil && !isComplete {
		t.Errorf("the stream is %.300q, %v", data, err)
	}
}

// rules checks the frames of the server against those of the client.
type rules struct {
	t *testing.T

	mu      sync.Mutex
	initial int64            // the largest initial window that the client has set
	windows map[uint32]int64 // what the client has added to each, less the bytes of the server
	ended   map[uint32]bool
	lastIDs []uint32 // of GOAWAY frames
}

// follow reads what the client sends. The server gets each byte only after it.
func (r *rules) follow(sent io.Reader) {
	for {
		header, err := http2.ReadFrameHeader(sent)
		if err != nil || header.Length > frameMax {
			break
		}
		var payload bytes.Buffer
		_, _ = io.CopyN(&payload, sent, int64(header.Length))
		frame, _ := http2.NewFramer(nil, &payload).ReadFrameForHeader(header)
		r.mu.Lock()
		switch frame := frame.(type) {
		case *http2.WindowUpdateFrame:
			r.windows[frame.StreamID] += int64(frame.Increment)
		case *http2.SettingsFrame:
			for i := range frame.NumSettings() {
				if setting := frame.Setting(i); setting.ID == http2.SettingInitialWindowSize {
					r.initial = max(r.initial, int64(setting.Val))
				}
			}
		}
		r.mu.Unlock()
	}
	_, _ = io.Copy(io.Discard, sent)
}

func (r *rules) check(frame http2.Frame) {
	time.Sleep(time.Nanosecond) // lets follow catch up
	r.mu.Lock()
	defer r.mu.Unlock()
	header := frame.Header()
	id := header.StreamID
	fail := func(why string) { r.t.Errorf("%s: %s", describe(frame), why) }
	switch frame := frame.(type) {
	case *http2.RSTStreamFrame:
		r.ended[id] = r.ended[id] || frame.ErrCode != http2.ErrCodeProtocol // that one may concern an idle stream
	case *http2.GoAwayFrame:
		if len(r.lastIDs) > 0 && frame.LastStreamID > slices.Min(r.lastIDs) {
			fail("the last stream has risen")
		}
		r.lastIDs = append(r.lastIDs, frame.LastStreamID)
	case *http2.DataFrame, *http2.MetaHeadersFrame:
		if r.ended[id] || len(r.lastIDs) > 0 && id > slices.Min(r.lastIDs) {
			fail("the stream has ended")
		}
		r.ended[id] = header.Flags.Has(http2.FlagDataEndStream)
		if header.Type == http2.FrameData {
			r.windows[0] -= int64(header.Length)
			r.windows[id] -= int64(header.Length)
		}
		if windowInitial+r.windows[0] < 0 || r.initial+r.windows[id] < 0 {
			fail("a window is exceeded")
		}
	}
}
