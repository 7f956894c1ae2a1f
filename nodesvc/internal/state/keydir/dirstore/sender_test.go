package dirstore

import (
	"errors"
	"iter"
	"slices"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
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
		if err := s.Send(batch, update); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil || !slices.Equal(sizes, []int{5, 1, 1}) {
		t.Errorf("the updates have %v records, not 5, 1 and 1", sizes)
	}
	refused := errors.New("refused")
	if err := s.Send([][]byte{staged}, func(iter.Seq2[[]byte, error]) error { return refused }); err != refused || s.Close() != nil {
		t.Errorf("a refused update gives %v", err)
	}
}
