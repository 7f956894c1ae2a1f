package upstream

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"github.com/stead-io/stead/internal/http/wire"
)

// TestBodiesShareNoBytes reads several bodies in turns, so that each takes the buffers that the others have freed.
func TestBodiesShareNoBytes(t *testing.T) {
	type upload struct {
		body       Body
		sent, read []byte
	}
	source := rand.NewChaCha8([32]byte{1})
	random, budget := rand.New(source), NewBudget(3*ReplayMax)
	begin := func(u *upload) {
		lengths := []int{1 + random.IntN(ReplayMax), ShortBodyMax << random.IntN(6), ShortBodyMax<<random.IntN(5) + 1}
		u.sent, u.read = make([]byte, lengths[random.IntN(len(lengths))]), nil
		_, _ = source.Read(u.sent) // it never fails
		announced := []int64{int64(len(u.sent)), wire.Chunked}[random.IntN(2)]
		u.body.Reset(iotest.HalfReader(bytes.NewReader(u.sent)), announced, 1<<30)
		u.body.SetBudget(budget)
	}
	var uploads [6]upload
	for i := range uploads {
		begin(&uploads[i])
	}
	for ended := 0; ended < 100; {
		u := &uploads[random.IntN(len(uploads))]
		piece, err := u.body.readMore(128 << 10)
		if err != nil || budget.Reserved() > 3*ReplayMax {
			t.Fatalf("%v, with %d bytes reserved", err, budget.Reserved())
		}
		u.read = append(u.read, piece...)
		if !u.body.AtEOF() {
			continue
		}
		if !bytes.Equal(u.read, u.sent) || u.body.Replayable() && !bytes.Equal(u.body.Buffered(), u.sent) {
			t.Fatalf("a body of %d bytes has changed", len(u.sent))
		}
		begin(u)
		ended++
	}
}

// TestAnnouncedLengthTakesNoBudget: a client must send the bytes for which its body gets memory.
func TestAnnouncedLengthTakesNoBudget(t *testing.T) {
	var body Body
	budget := NewBudget(ReplayMax)
	body.Reset(iotest.OneByteReader(bytes.NewReader(make([]byte, 9))), ReplayMax, ReplayMax)
	body.SetBudget(budget)
	if _, err := body.readMore(128 << 10); err != nil || budget.Reserved() != 0 {
		t.Errorf("%v, with %d bytes reserved", err, budget.Reserved())
	}
}
