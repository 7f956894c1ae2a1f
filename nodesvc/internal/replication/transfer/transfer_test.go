package transfer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errConnectionLost = errors.New("the connection was lost")

// rawState is a state of these bytes.
type rawState []byte

// WriteTo writes the state in parts of random sizes.
func (s rawState) WriteTo(w io.Writer) (written int64, err error) {
	random := rand.New(rand.NewPCG(1, uint64(len(s))))
	for rest := []byte(s); len(rest) > 0; {
		n := min(1+random.IntN(300_000), len(rest))
		m, err := w.Write(rest[:n])
		written += int64(m)
		if err != nil {
			return written, err
		}
		rest = rest[n:]
	}
	return written, nil
}

func randomState(size int) rawState {
	state := make(rawState, size)
	random := rand.NewChaCha8([32]byte{byte(size)})
	_, _ = random.Read(state)
	return state
}

func newReceiver(t testing.TB) *Receiver {
	t.Helper()
	store := slotlog.NewMemory()
	spool, err := store.Spool()
	if err := errors.Join(err, store.Close()); err != nil {
		t.Fatal(err)
	}
	receiver := NewReceiver(spool)
	t.Cleanup(func() {
		if err := receiver.Close(); err != nil {
			t.Error(err)
		}
	})
	return receiver
}

func newSender(t testing.TB, state io.WriterTo) *Sender {
	sender := NewSender(state, NewRateLimiter(0))
	t.Cleanup(sender.Close)
	return sender
}

// connect returns a function that sends frames to a receiver, which acknowledges each chunk at once.
func connect(sender *Sender, receiver *Receiver) func(context.Context, []byte) error {
	return func(_ context.Context, body []byte) error {
		progress, advanced, err := receiver.Receive(body)
		if advanced {
			sender.Acked(progress)
		}
		return err
	}
}

func expectState(t testing.TB, receiver *Receiver, want rawState) {
	t.Helper()
	state, size, sum, err := receiver.Open()
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(state)
	if err := errors.Join(err, state.Close()); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%d of %d bytes arrived, %v", len(got), len(want), err)
	}
	if size != uint64(len(want)) || sum != crc32.Checksum(want, castagnoli) {
		t.Errorf("size %d, sum %x", size, sum)
	}
}

// States of all sizes arrive unchanged.
func TestCopy(t *testing.T) {
	for _, size := range []int{0, 1, FrameMax, ChunkSize - 1, ChunkSize, ChunkSize + 1, 3 * ChunkSize, 10*ChunkSize + 12345} {
		state := randomState(size)
		sender, receiver := newSender(t, state), newReceiver(t)
		if err := sender.Send(t.Context(), receiver.Resume(), connect(sender, receiver)); err != nil {
			t.Fatalf("%d bytes: %v", size, err)
		}
		expectState(t, receiver, state)
	}
}

// The state arrives although connections are lost at random, with frames or acknowledgements in flight.
func TestResume(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 1))
		state := randomState(random.IntN(9 * ChunkSize))
		sender, receiver := newSender(t, state), newReceiver(t)
		for attempt := 0; ; attempt++ {
			send := connect(sender, receiver)
			frames, loseAcks := random.IntN(60), random.IntN(3) == 0
			err := sender.Send(t.Context(), receiver.Resume(), func(ctx context.Context, body []byte) error {
				if frames--; frames < 0 {
					return errConnectionLost
				}
				if loseAcks {
					if _, advanced, err := receiver.Receive(body); advanced || err != nil {
						return errors.Join(err, errConnectionLost)
					}
					return nil
				}
				return send(ctx, body)
			})
			if err == nil {
				break
			}
			if !errors.Is(err, errConnectionLost) || attempt > 1000 {
				t.Fatalf("seed %d, attempt %d: %v", seed, attempt, err)
			}
		}
		expectState(t, receiver, state)
	}
}

// Without acknowledgements a sender sends windowMax chunks, and keeps them.
func TestWindow(t *testing.T) {
	sender := newSender(t, randomState(10*ChunkSize))
	ctx, cancel := context.WithCancel(t.Context())
	received := map[uint64]bool{}
	err := sender.Send(ctx, Progress{}, func(_ context.Context, body []byte) error {
		f, err := readFrame(body)
		received[f.cursor] = true
		if len(received) == windowMax && int(f.offset)+len(f.data) == int(f.size) {
			cancel() // the sender waits for an acknowledgement now
		}
		return err
	})
	if !errors.Is(err, context.Canceled) || len(received) != windowMax || len(sender.window) != windowMax {
		t.Errorf("%d chunks were sent, %d are held, %v", len(received), len(sender.window), err)
	}
}

// A receiver that has lost chunks it had acknowledged needs a copy from the start. One that has lost nothing can continue.
func TestStartOver(t *testing.T) {
	state := randomState(6 * ChunkSize)
	sender, receiver := newSender(t, state), newReceiver(t)
	send := connect(sender, receiver)
	err := sender.Send(t.Context(), receiver.Resume(), func(ctx context.Context, body []byte) error {
		if receiver.progress.Cursor == 3*ChunkSize {
			return errConnectionLost
		}
		return send(ctx, body)
	})
	if !errors.Is(err, errConnectionLost) {
		t.Fatal(err)
	}
	for _, lost := range []Progress{{}, {Cursor: 2 * ChunkSize}, {Cursor: 3*ChunkSize + 1}} {
		again := newReceiver(t)
		if err := sender.Send(t.Context(), lost, connect(sender, again)); !errors.Is(err, ErrStartOver) {
			t.Errorf("from %v: %v", lost, err)
		}
	}
	if err := sender.Send(t.Context(), receiver.Resume(), send); err != nil {
		t.Fatal(err)
	}
	expectState(t, receiver, state)
	if err := sender.Send(t.Context(), receiver.Resume(), send); err != nil {
		t.Errorf("Send of a state that has arrived: %v", err)
	}
	if err := sender.Send(t.Context(), Progress{Cursor: 9 * ChunkSize, Done: true}, send); !errors.Is(err, ErrStartOver) {
		t.Errorf("a receiver that is past the end: %v", err)
	}
}

// If a byte of a frame changes in transit, the receiver notices it, and the state arrives unchanged in the next attempt.
func TestDamagedFrame(t *testing.T) {
	state := randomState(2*ChunkSize + 100)
	random := rand.New(rand.NewPCG(3, 3))
	for range 30 {
		sender, receiver := newSender(t, state), newReceiver(t)
		deliver := connect(sender, receiver)
		corrupt := random.IntN(35)
		send := func(ctx context.Context, body []byte) error {
			if corrupt--; corrupt == -1 {
				at := random.IntN(len(body))
				if random.IntN(2) == 0 {
					at = random.IntN(frameHeadSize)
				}
				body = bytes.Clone(body)
				body[at] ^= 1 << random.IntN(8)
			}
			return deliver(ctx, body)
		}
		ctx, cancel := context.WithCancel(t.Context())
		err := sender.Send(ctx, receiver.Resume(), send)
		if err == nil {
			t.Fatal("the damaged frame was accepted")
		}
		if err := sender.Send(ctx, receiver.Resume(), send); err != nil {
			t.Fatal(err)
		}
		cancel()
		expectState(t, receiver, state)
	}
}

// endlessState is a state without an end.
type endlessState struct{}

func (endlessState) WriteTo(w io.Writer) (written int64, err error) {
	for err == nil {
		var n int
		n, err = w.Write(make([]byte, 1000))
		written += int64(n)
	}
	return written, err
}

// A sender can be closed before Send, and after Send has failed.
func TestCloseSender(t *testing.T) {
	NewSender(endlessState{}, NewRateLimiter(0)).Close()
	sender := NewSender(endlessState{}, NewRateLimiter(0))
	err := sender.Send(t.Context(), Progress{}, func(context.Context, []byte) error { return errConnectionLost })
	if !errors.Is(err, errConnectionLost) {
		t.Error(err)
	}
	sender.Close()
	sender.Close()
	if err := sender.Send(t.Context(), Progress{}, func(context.Context, []byte) error { return nil }); !errors.Is(err, errStopped) {
		t.Errorf("Send after Close: %v", err)
	}
}

// failingState is a state whose WriteTo fails.
type failingState struct{ err error }

func (f failingState) WriteTo(w io.Writer) (int64, error) {
	n, err := w.Write(make([]byte, ChunkSize+1))
	return int64(n), errors.Join(err, f.err)
}

// Send returns the error of a state that cannot be read, and the receiver does not take a part for the whole.
func TestFailingState(t *testing.T) {
	failure := errors.New("the service has failed")
	sender, receiver := newSender(t, failingState{failure}), newReceiver(t)
	if err := sender.Send(t.Context(), receiver.Resume(), connect(sender, receiver)); !errors.Is(err, failure) {
		t.Errorf("Send returned %v", err)
	}
	if _, _, _, err := receiver.Open(); err == nil {
		t.Error("an incomplete state was opened")
	}
}

// fullSpool is a Spool that cannot be written.
type fullSpool struct{ err error }

func (s fullSpool) Write([]byte) (int, error)      { return 0, s.err }
func (s fullSpool) Reader() (io.ReadCloser, error) { return nil, s.err }
func (s fullSpool) Close() error                   { return nil }

// Send returns the receiver's error each time, as long as its disk is full.
func TestReceiverWithFullDisk(t *testing.T) {
	full := errors.New("the disk is full")
	sender, receiver := newSender(t, randomState(ChunkSize)), NewReceiver(fullSpool{full})
	for range 2 {
		if err := sender.Send(t.Context(), receiver.Resume(), connect(sender, receiver)); !errors.Is(err, full) {
			t.Errorf("Send returned %v", err)
		}
	}
}

// damagedSpool is a Spool that returns other bytes than were written.
type damagedSpool struct {
	bytes.Buffer
	damage func([]byte) []byte
}

func (s *damagedSpool) Close() error { return nil }

func (s *damagedSpool) Reader() (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(s.damage(bytes.Clone(s.Bytes())))), nil
}

// Reading a state returns ErrDamaged if the spool has changed it.
func TestDamagedSpool(t *testing.T) {
	for _, damage := range []func([]byte) []byte{
		func(b []byte) []byte { return b[1:] },
		func(b []byte) []byte { return append(b, 0) },
		func(b []byte) []byte { b[7] ^= 1; return b },
		func([]byte) []byte { return nil },
	} {
		receiver := NewReceiver(&damagedSpool{damage: damage})
		sender := newSender(t, randomState(1000))
		if err := sender.Send(t.Context(), receiver.Resume(), connect(sender, receiver)); err != nil {
			t.Fatal(err)
		}
		state, _, _, err := receiver.Open()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(state); !errors.Is(err, ErrDamaged) {
			t.Errorf("ReadAll returned %v", err)
		}
	}
}

// A receiver refuses frames that are missing, repeated or out of order.
func TestFramesOutOfStep(t *testing.T) {
	state := randomState(3 * FrameMax)
	var frames [][]byte
	only := &chunk{sum: crc32.Checksum(state, castagnoli), last: true, data: state}
	if err := only.frames(func(body []byte) error { frames = append(frames, body); return nil }); err != nil {
		t.Fatal(err)
	}
	run := func(what string, order ...int) {
		t.Helper()
		receiver := newReceiver(t)
		var err error
		for _, i := range order {
			if _, _, err = receiver.Receive(frames[i]); err != nil {
				break
			}
		}
		if !errors.Is(err, ErrOutOfStep) {
			t.Errorf("%s: %v", what, err)
		}
	}
	run("the first one is missing", 1)
	run("one is missing", 0, 2)
	run("one is repeated", 0, 0)
	run("one after the end", 0, 1, 2, 3, 0)
}

// A receiver neither panics on any input, nor accepts other bytes than those of the frame. Each input is tried as it is, and with a
// correct checksum.
func FuzzReceiver(f *testing.F) {
	small := &chunk{sum: crc32.Checksum([]byte("state"), castagnoli), last: true, data: []byte("state")}
	_ = small.frames(func(body []byte) error { f.Add(body); return nil })
	f.Add([]byte(strings.Repeat("\x00", frameHeadSize)))
	f.Fuzz(func(t *testing.T, body []byte) {
		receiveRepeatedly(t, body)
		if len(body) >= frameHeadSize {
			body = bytes.Clone(body)
			binary.BigEndian.PutUint32(body, crc32.Checksum(body[frameCheckSize:], castagnoli))
			receiveRepeatedly(t, body)
		}
	})
}

// receiveRepeatedly has a receiver receive the same frame three times, and checks what it accepts.
func receiveRepeatedly(t *testing.T, body []byte) {
	decoded, err := readFrame(body)
	if err == nil && !bytes.Equal(decoded.append(nil), body) {
		t.Fatalf("%x was read as %+v", body, decoded)
	}
	receiver := newReceiver(t)
	var accepted []byte
	for range 3 {
		progress, advanced, receiveErr := receiver.Receive(body)
		if advanced {
			accepted = append(accepted, decoded.data...)
		}
		if err != nil && receiveErr == nil || progress.Cursor != uint64(len(accepted)) {
			t.Fatalf("%d bytes, %+v, %v and %v", len(accepted), progress, err, receiveErr)
		}
		if progress.Done {
			expectState(t, receiver, accepted)
		}
	}
}

func BenchmarkCopy(b *testing.B) {
	state := randomState(64 * ChunkSize)
	b.SetBytes(int64(len(state)))
	for b.Loop() {
		sender, receiver := newSender(b, state), newReceiver(b)
		if err := sender.Send(b.Context(), receiver.Resume(), connect(sender, receiver)); err != nil {
			b.Fatal(err)
		}
		if receiver.progress.Cursor != uint64(len(state)) {
			b.Fatal(fmt.Sprint(receiver.progress))
		}
	}
}
