package peer

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"runtime"
	"testing"
	"testing/iotest"
)

func encode(f frame) []byte {
	var buffer bytes.Buffer
	w := bufio.NewWriter(&buffer)
	_ = errors.Join(writeFrame(w, f), w.Flush())
	return buffer.Bytes()
}

func decode(data []byte) (frame, error) {
	return readFrame(bufio.NewReader(bytes.NewReader(data)), bodyLimit)
}

// Frames of every size are decoded as they were encoded.
func TestFrameRoundTrip(t *testing.T) {
	for _, size := range []int{0, 1, bodyStep - 1, bodyStep, bodyStep + 1, 5*bodyStep + 3, FrameMax} {
		want := frame{kind: 200, lane: laneUrgent, body: bytes.Repeat([]byte{byte(size), 1}, size)[:size]}
		got, err := decode(encode(want))
		if err != nil || got.kind != want.kind || got.lane != want.lane || !bytes.Equal(got.body, want.body) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

// A stream that ends within a frame returns io.ErrUnexpectedEOF, one that ends before it io.EOF.
func TestTruncatedFrame(t *testing.T) {
	valid := encode(frame{kind: 1, lane: laneBulk, body: []byte("body")})
	for length := range valid {
		_, err := readFrame(bufio.NewReader(iotest.OneByteReader(bytes.NewReader(valid[:length]))), bodyLimit)
		want := io.ErrUnexpectedEOF
		if length == 0 {
			want = io.EOF
		}
		if !errors.Is(err, want) {
			t.Errorf("%d bytes: %v", length, err)
		}
	}
}

// A frame of which any bit was changed is refused.
func TestDamagedFrame(t *testing.T) {
	valid := encode(frame{kind: 1, lane: laneBulk, body: []byte("body")})
	for i := range valid {
		for bit := range 8 {
			damaged := bytes.Clone(valid)
			damaged[i] ^= 1 << bit
			if _, err := decode(damaged); err == nil {
				t.Errorf("a frame with bit %d of byte %d changed was accepted", bit, i)
			}
		}
	}
}

// A frame says that its body is FrameMax long, and only one byte arrives. The reader does not allocate FrameMax.
func TestLengthAloneAllocatesLittle(t *testing.T) {
	data := encode(frame{kind: 1, lane: laneUrgent, body: make([]byte, FrameMax)})[:headSize+1]
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, err := decode(data); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 2*bodyStep {
		t.Errorf("%d bytes were allocated, want at most %d", allocated, 2*bodyStep)
	}
}

// Every frame that is accepted encodes to the bytes that were read.
func FuzzReadFrame(f *testing.F) {
	f.Add(encode(frame{kind: 1, lane: laneUrgent, body: []byte("body")}))
	f.Add(encode(frame{kind: kindHeartbeat, lane: laneOwn}))
	f.Add(encode(frame{kind: kindGreeting, lane: laneOwn, body: []byte("{}")}))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bufio.NewReader(bytes.NewReader(data))
		for rest := data; ; {
			got, err := readFrame(r, bodyLimit)
			if err != nil {
				return
			}
			encoded := encode(got)
			if !bytes.HasPrefix(rest, encoded) {
				t.Fatalf("%+v encodes to other bytes than were read", got)
			}
			rest = rest[len(encoded):]
		}
	})
}
