package keystate

import (
	"bytes"
	"sync"
	"testing"
)

// A change of uniformPages pages of uniformPage bytes is large: it has more than changeMax.
const uniformPage, uniformPages = 16 << 10, 70

// uniform is a database whose pages all have the same bytes.
type uniform struct {
	mark  byte
	count uint32
}

func (u uniform) PageSize() int     { return uniformPage }
func (u uniform) PageCount() uint32 { return u.count }
func (u uniform) Numbers() []uint32 { return nil }
func (u uniform) ReadPage(_ uint32, dst []byte) error {
	copy(dst, bytes.Repeat([]byte{u.mark}, len(dst)))
	return nil
}

// A reader of a database that changes sees it as it was before or after each change, also if the change is large.
func TestReadersSeeWholeChanges(t *testing.T) {
	s := openTest(t)
	mustRecord(t, testName, uniform{1, uniformPages + 1}, s)
	var reading sync.WaitGroup
	done := make(chan struct{})
	moving := 0
	reading.Go(func() {
		page := make([]byte, uniformPage)
		for {
			select {
			case <-done:
				return
			default:
			}
			d, err := s.Database(testName)
			if err != nil {
				t.Error(err)
				return
			}
			if d.staged.moving {
				moving++
			}
			var mark byte
			for number := range d.PageCount() {
				if err := d.ReadPage(number+1, page); err != nil {
					t.Error(err)
				}
				if mark == 0 {
					mark = page[0]
				}
				if !bytes.Equal(page, bytes.Repeat([]byte{mark}, len(page))) || d.PageCount() != uniformPages+uint32(mark) {
					t.Errorf("page %d of %d has %d, the first one %d", number+1, d.PageCount(), page[0], mark)
					break
				}
			}
			if err := d.Close(); err != nil {
				t.Error(err)
			}
		}
	})
	for mark := byte(2); mark < 12; mark++ {
		mustRecord(t, testName, uniform{mark, uniformPages + uint32(mark)}, s)
	}
	close(done)
	reading.Wait()
	t.Logf("%d reads while pages were moved into place", moving)
}
