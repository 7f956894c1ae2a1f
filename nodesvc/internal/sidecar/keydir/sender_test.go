package keydir

import (
	"errors"
	"iter"
	"testing"

	"github.com/stead-io/stead/nodesvc/keystate"
)

func TestSenderPutsStagedRecordsIntoTheUpdateOfTheLast(t *testing.T) {
	staged, last := keystate.DiscardRecord([]byte("k")), keystate.ValueRecord([]byte("k"), nil)
	var sizes []int
	update := func(records iter.Seq2[[]byte, error]) error {
		size := 0
		for range records {
			size++
		}
		sizes = append(sizes, size)
		return nil
	}
	var s Sender
	for _, batch := range [][][]byte{{staged, staged}, {staged}, {staged, last}, {last}, {staged}} {
		check(t, s.Send(batch, update))
	}
	if check(t, s.Close()); len(sizes) != 3 || sizes[0] != 5 || sizes[1] != 1 || sizes[2] != 1 {
		t.Errorf("the updates have %v records, not 5, 1 and 1", sizes)
	}
	refused := errors.New("refused")
	if err := s.Send([][]byte{staged}, func(iter.Seq2[[]byte, error]) error { return refused }); err != refused || s.Close() != nil {
		t.Errorf("a refused update gives %v", err)
	}
}
