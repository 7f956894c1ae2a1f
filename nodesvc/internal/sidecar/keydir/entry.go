package keydir

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"path"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/nodesvc/keystate"
)

// Limits of a directory.
const (
	PathMax  = 1024    // bytes of a path below it, or of the target of a link
	FilesMax = 200_000 // files, directories and links
)

// kind says what a path is. Kinds are stored: never renumber them.
type kind uint8

const (
	kindNone      kind = 0
	kindPlain     kind = 1
	kindDatabase  kind = 2
	kindDirectory kind = 3
	kindLink      kind = 4
)

func (k kind) hasContent() bool { return k == kindPlain || k == kindDatabase }

// entry is what the index says about a path. It is stored as
//
//	length u16 of the rest | length u16 | path | kind u8 | mode u16 | modified i64 | size i64 | id u64 | tag u64 | links u64 | target
type entry struct {
	path     string
	kind     kind
	mode     fs.FileMode // see dirtar.KeptMode
	modified int64       // nanoseconds since 1970; see modifiedAt
	size     int64
	id       keystate.FileID // an empty file has one, and no pages
	tag      uint64          // is random, and another one after each change of the content
	links    uint64          // is the same for hard links to one file; 0: it has none
	target   string          // of a symbolic link; it begins with rootMark if it is absolute
}

// rootMark stands for the key's directory, whose path may differ between nodes.
const rootMark = "\x00"

const entryNumbersSize = 1 + 2 + 5*8

var errIndex = errors.New("the index of the key's directory is malformed, or one of another version")

// modifiedAt returns the time of modification. The number overflows in 2262, and file systems have no times before 1901, so those
// numbers stand for the years up to 2485.
func (e entry) modifiedAt() time.Time {
	at := time.Unix(0, e.modified)
	if at.Unix() < math.MinInt32 {
		return at.Add(math.MaxInt64).Add(math.MaxInt64).Add(2)
	}
	return at
}

func (e entry) append(dst []byte) []byte {
	order := binary.BigEndian
	dst = order.AppendUint16(dst, uint16(2+len(e.path)+entryNumbersSize+len(e.target)))
	dst = append(order.AppendUint16(dst, uint16(len(e.path))), e.path...)
	dst = order.AppendUint16(append(dst, byte(e.kind)), dirtar.Bits(e.mode))
	for _, number := range [...]uint64{uint64(e.modified), uint64(e.size), uint64(e.id), e.tag, e.links} {
		dst = order.AppendUint64(dst, number)
	}
	return append(dst, e.target...)
}

// cutField returns the bytes that follow their length, and the rest. field is empty if there is none.
func cutField(raw []byte) (field, rest []byte) {
	if len(raw) < 2 || len(raw)-2 < int(binary.BigEndian.Uint16(raw)) {
		return nil, nil
	}
	end := 2 + int(binary.BigEndian.Uint16(raw))
	return raw[2:end], raw[end:]
}

// readEntry reads an entry without its length.
func readEntry(raw []byte) (entry, error) {
	name, rest := cutField(raw)
	if len(rest) < entryNumbersSize {
		return entry{}, errIndex
	}
	number := func(i int) uint64 { return binary.BigEndian.Uint64(rest[3+8*i:]) }
	e := entry{
		path: string(name), kind: kind(rest[0]), mode: dirtar.ModeOf(binary.BigEndian.Uint16(rest[1:])), modified: int64(number(0)),
		size: int64(number(1)), id: keystate.FileID(number(2)), tag: number(3), links: number(4), target: string(rest[entryNumbersSize:]),
	}
	if !isPath(e.path) || e.kind == kindNone || e.kind > kindLink || e.size < 0 || e.kind.hasContent() != (e.id != keystate.Index) {
		return entry{}, errIndex
	}
	return e, nil
}

// isPath reports whether an entry can have a path.
func isPath(name string) bool {
	return filepath.IsLocal(name) && name == path.Clean(name) && name != "."
}
