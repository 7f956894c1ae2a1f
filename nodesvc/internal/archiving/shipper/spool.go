package shipper

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// spoolMemoryMax is how many bytes of an image stay in memory. The disk is checked after as many more.
const spoolMemoryMax = 4 << 20

var errNoRoom = errors.New("the disk is too full for a temporary file")

// spool keeps an image during its upload, so that the service's view can be closed.
type spool struct {
	ctx    context.Context
	log    *replication.Archiving
	size   int64
	memory []byte        // the last bytes
	file   slotlog.Spool // those before them; nil: there are none
}

// Write implements io.Writer.
func (s *spool) Write(data []byte) (_ int, err error) {
	if s.size += int64(len(data)); len(s.memory)+len(data) <= spoolMemoryMax {
		s.memory = append(s.memory, data...)
		return len(data), nil
	}
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	if s.log.IsDiskNearlyFull() {
		return 0, errNoRoom
	}
	if s.file == nil {
		if s.file, err = s.log.Spool(); err != nil {
			return 0, err
		}
	}
	if _, err := s.file.Write(s.memory); err != nil {
		return 0, err
	}
	s.memory = s.memory[:0]
	return s.file.Write(data)
}

func (s *spool) reader() (io.ReadCloser, error) {
	if s.file == nil {
		return io.NopCloser(bytes.NewReader(s.memory)), nil
	}
	if _, err := s.file.Write(s.memory); err != nil {
		return nil, err
	}
	return s.file.Reader()
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // nothing of it is needed
	}
}
