package memorystate

import (
	"fmt"
	"hash/crc32"
	"net/http"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// announcement is what the header of a response says about the key's state.
type announcement struct {
	position  string // see parsePosition; empty: the service does not say
	hasChange bool   // a state or record precedes the body
	isRecord  bool
	isUndone  bool   // the service has given up what the request has changed
	length    int    // of the state or record, in bytes
	checksum  string // their CRC-32, in decimal; empty: the service does not say
	err       error  // why the header cannot be used
}

func announcementIn(header http.Header) announcement {
	for _, name := range []string{HeaderStateLength, HeaderRecordLength} {
		if len(header[name]) > 1 {
			return announcement{err: unusable("the response has several headers %s", name)}
		}
	}
	name, text := HeaderStateLength, header.Get(HeaderStateLength)
	if record := header.Get(HeaderRecordLength); record != "" {
		if text != "" {
			return announcement{err: unusable("the response has both %s and %s", HeaderStateLength, HeaderRecordLength)}
		}
		name, text = HeaderRecordLength, record
	}
	if text == "" {
		return announcement{position: header.Get(HeaderState), isUndone: header.Get(headerUndone) != ""}
	}
	length, err := strconv.ParseUint(text, 10, 63)
	switch {
	case err != nil:
		return announcement{err: unusable("%s is %q, not a number of bytes", name, api.Truncate(text))}
	case length > SizeMax:
		return announcement{err: unusable("%s is %d, more than %d", name, length, SizeMax)}
	default:
		return announcement{
			position: header.Get(HeaderState), hasChange: true, isRecord: name == HeaderRecordLength, length: int(length),
			checksum: header.Get(gate.HeaderChecksum),
		}
	}
}

// check returns an error unless the start of the body is the state or record that the service has announced.
func (a announcement) check(change []byte) error {
	if len(change) < a.length {
		return fmt.Errorf("%w: %d of %d bytes of the key's state", errIncomplete, len(change), a.length)
	}
	if a.checksum != "" && a.checksum != strconv.FormatUint(uint64(crc32.ChecksumIEEE(change)), 10) {
		return unusable("the start of the body does not match %s: a middleware that changes bodies, such as by compression, "+
			"must run inside the one that adds the state", gate.HeaderChecksum)
	}
	return nil
}

// changes reports whether the service has changed the state, or may have.
func (a announcement) changes() bool { return a.hasChange || a.err != nil }

// isCounted reports whether the response names a change, which the service may be sending on another connection.
func (a announcement) isCounted() bool { return strings.Contains(a.position, ".") }

func unusable(format string, args ...any) error { return unusableError(fmt.Sprintf(format, args...)) }
