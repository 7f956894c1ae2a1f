package split

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"os"
	"slices"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
)

const (
	// pendingSizeMax is how many bytes of rows wait in memory.
	pendingSizeMax = 16 << 20
	// extentSize is the size of an extent in the file, in bytes.
	extentSize = 16
)

// spool sorts rows by database, in one file and in little memory. It collects the rows of each database, and appends them as one chunk
// when the memory is full. A chunk starts with the extent of its database's previous chunk, so only the last extent stays in memory.
type spool struct {
	file        *os.File
	size        int64
	parts       []*part // in the order of their first rows
	byName      map[string]*part
	pendingSize int
}

// part has the rows of one database.
type part struct {
	name    string
	number  int
	pending []byte
	last    extent
}

// extent is the place of a chunk. The zero extent ends the chain.
type extent struct{ Offset, Size int64 }

// record is a row with its origin.
type record struct {
	table, source int
	row           sqlconn.Row
}

func newSpool(path string, databases []string) (*spool, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	s := &spool{file: file, byName: make(map[string]*part)}
	for _, name := range databases {
		s.addPart(name)
	}
	return s, nil
}

func (s *spool) addPart(name string) *part {
	p := &part{name: name, number: len(s.parts)}
	s.parts, s.byName[name] = append(s.parts, p), p
	return p
}

func (s *spool) add(database string, r record) error {
	p := s.byName[database]
	if p == nil {
		if len(s.parts) >= DatabasesMax {
			return fmt.Errorf("the keys need more than %d databases; import them into a service with --groups, where many keys share one", DatabasesMax)
		}
		p = s.addPart(database)
	}
	before := len(p.pending)
	for _, number := range [...]int{r.table, r.source, len(r.row)} {
		p.pending = binary.AppendUvarint(p.pending, uint64(number))
	}
	p.pending = append(p.pending, r.row...)
	s.pendingSize += len(p.pending) - before
	if s.pendingSize >= pendingSizeMax {
		return s.flush()
	}
	return nil
}

// flush writes all rows that wait in memory.
func (s *spool) flush() error {
	out := bufio.NewWriterSize(s.file, 1<<20) // it keeps its first error for Flush
	for _, p := range s.parts {
		if len(p.pending) == 0 {
			continue
		}
		_ = binary.Write(out, binary.LittleEndian, p.last)
		_, _ = out.Write(p.pending)
		p.last, p.pending = extent{s.size, int64(extentSize + len(p.pending))}, nil
		s.size += p.last.Size
	}
	s.pendingSize = 0
	return out.Flush()
}

// each calls visit for the records of a part, in the order in which they were added. After the last flush, it is safe for concurrent use.
func (s *spool) each(p *part, visit func(record) error) error {
	chunks, err := s.chunksOf(p)
	if err != nil {
		return err
	}
	var buffer []byte
	for _, chunk := range slices.Backward(chunks) {
		buffer = slices.Grow(buffer[:0], int(chunk.Size))[:chunk.Size]
		if _, err := s.file.ReadAt(buffer, chunk.Offset); err != nil {
			return err
		}
		for rest := buffer[extentSize:]; len(rest) > 0; {
			var r record
			r, rest = cutRecord(rest)
			if err := visit(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// chunksOf returns the chunks of a part, the last one first.
func (s *spool) chunksOf(p *part) (chunks []extent, err error) {
	head := make([]byte, extentSize)
	for at := p.last; at.Size > 0 && err == nil; {
		chunks = append(chunks, at)
		if _, err = s.file.ReadAt(head, at.Offset); err == nil {
			_, err = binary.Decode(head, binary.LittleEndian, &at)
		}
	}
	return chunks, err
}

func cutRecord(chunk []byte) (r record, rest []byte) {
	var numbers [3]int
	for i := range numbers {
		number, size := binary.Uvarint(chunk)
		numbers[i], chunk = int(number), chunk[size:]
	}
	return record{numbers[0], numbers[1], chunk[:numbers[2]]}, chunk[numbers[2]:]
}

// close deletes the file. An error is harmless, because the caller of Run removes the directory.
func (s *spool) close() {
	_ = s.file.Close()
	_ = os.Remove(s.file.Name())
}
