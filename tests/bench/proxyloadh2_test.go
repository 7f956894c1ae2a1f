//go:build bench && linux

package bench

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// h2Client keeps a number of requests in flight on one connection. It works on the frames, so that it leaves the cores to the proxy.
type h2Client struct {
	load    *load
	random  *rand.Rand
	in      *bufio.Reader
	out     *bufio.Writer
	framer  *http2.Framer
	encoder *hpack.Encoder
	block   bytes.Buffer
	nextID  uint32
	began   map[uint32]time.Time
	samples []time.Duration
}

// workHTTP2 is work in HTTP/2. The responses of one run must fit into a window of 1 GiB.
func (l *load) workHTTP2(random *rand.Rand) {
	conn, err := l.spec.dial()
	if err != nil {
		l.failed(err)
		return
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(l.spec.Warm + l.spec.Time + responseWait))
	c := &h2Client{load: l, random: random, in: bufio.NewReaderSize(conn, 32<<10), out: bufio.NewWriter(conn), nextID: 1, began: make(map[uint32]time.Time)}
	c.framer, c.encoder = http2.NewFramer(c.out, c.in), hpack.NewEncoder(&c.block)
	c.framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	if err := c.run(); err != nil {
		l.failed(err)
	}
	l.addSamples(c.samples)
}

// run does not check its writes, because the next Flush returns their error.
func (c *h2Client) run() error {
	_, _ = c.out.WriteString(http2.ClientPreface)
	_ = c.framer.WriteSettings()
	_ = c.framer.WriteWindowUpdate(0, 1<<30)
	for c.load.phase.Load() < 2 {
		for len(c.began) < c.load.spec.Streams {
			c.ask()
		}
		if c.in.Buffered() == 0 {
			if err := c.out.Flush(); err != nil {
				return err
			}
		}
		frame, err := c.framer.ReadFrame()
		if err == nil {
			err = c.handle(frame)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *h2Client) ask() {
	c.block.Reset()
	for _, field := range [][2]string{
		{":method", "GET"}, {":scheme", "https"}, {":authority", "bench.example"}, {":path", fmt.Sprint("/", c.load.spec.Size)},
		{"user-agent", "bench/1.0"}, {"accept", "*/*"}, {strings.ToLower(benchKeyHeader), fmt.Sprintf("key-%04d", c.random.IntN(benchKeys))},
	} {
		_ = c.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
	}
	_ = c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: c.nextID, BlockFragment: c.block.Bytes(), EndStream: true, EndHeaders: true})
	c.began[c.nextID] = time.Now()
	c.nextID += 2
}

func (c *h2Client) handle(frame http2.Frame) error {
	switch f := frame.(type) {
	case *http2.SettingsFrame:
		if !f.IsAck() {
			_ = c.framer.WriteSettingsAck()
		}
	case *http2.MetaHeadersFrame:
		if status := f.PseudoValue("status"); status != "200" {
			return fmt.Errorf("an answer has the status %s", status)
		}
	case *http2.DataFrame:
		if !f.StreamEnded() {
			break
		}
		if c.load.phase.Load() == 1 {
			c.samples = append(c.samples, time.Since(c.began[f.StreamID]))
		}
		delete(c.began, f.StreamID)
	case *http2.RSTStreamFrame, *http2.GoAwayFrame:
		return fmt.Errorf("the proxy sent %v", f)
	}
	return nil
}
