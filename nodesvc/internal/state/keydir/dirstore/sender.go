package dirstore

import (
	"iter"

	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Sender replicates the records of a cut in one update, although a large cut sends them in several batches. So the key stays locked from
// the first staged record to the commit, and the archive takes no image in between: that would lack the staged pages. Its zero value is
// ready, and its methods are not safe for concurrent use.
type Sender struct {
	batches chan [][]byte // nil: no update is open
	ended   chan error
}

// Send replicates records by update, which is nodesvc.Node.UpdateParts for the key. If the last record takes effect, Send returns when
// all are applied. Otherwise the update stays open for the next call, or for Close.
func (s *Sender) Send(records [][]byte, update func(iter.Seq2[[]byte, error]) error) error {
	isLast := keystate.TakesEffect(records[len(records)-1])
	if s.batches == nil && isLast {
		return update(Each(records))
	}
	if s.batches == nil {
		s.open(update)
	}
	select {
	case s.batches <- records:
	case err := <-s.ended:
		s.batches = nil
		return err
	}
	if isLast {
		return s.Close()
	}
	return nil
}

func (s *Sender) open(update func(iter.Seq2[[]byte, error]) error) {
	batches := make(chan [][]byte)
	ended := make(chan error, 1)
	s.batches = batches
	s.ended = ended
	go func() {
		ended <- update(func(yield func([]byte, error) bool) {
			for batch := range batches {
				for _, record := range batch {
					if !yield(record, nil) {
						return
					}
				}
			}
		})
	}()
}

// Close ends the update that is open, if there is one, and returns its result.
func (s *Sender) Close() error {
	if s.batches == nil {
		return nil
	}
	close(s.batches)
	s.batches = nil
	return <-s.ended
}

// Each yields records as nodesvc.Node.UpdateParts takes them.
func Each(records [][]byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for _, record := range records {
			if !yield(record, nil) {
				return
			}
		}
	}
}
