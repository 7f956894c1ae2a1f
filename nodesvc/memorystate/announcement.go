package memorystate

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
)

// announcement is what the header of a response says about the key's state.
type announcement struct {
	version   string // the copy that the service has used; empty: it does not say
	hasChange bool   // a state or record precedes the body
	isRecord  bool
	length    int   // of the state or record, in bytes
	err       error // why the header cannot be used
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
		return announcement{version: header.Get(HeaderState)}
	}
	length, err := strconv.ParseUint(text, 10, 63)
	switch {
	case err != nil:
		return announcement{err: unusable("%s is %q, not a number of bytes", name, api.Truncate(text))}
	case length > SizeMax:
		return announcement{err: unusable("%s is %d, more than %d", name, length, SizeMax)}
	default:
		return announcement{version: header.Get(HeaderState), hasChange: true, isRecord: name == HeaderRecordLength, length: int(length)}
	}
}

// changes reports whether the service has changed the state, or may have.
func (a announcement) changes() bool { return a.hasChange || a.err != nil }

func unusable(format string, args ...any) error { return unusableError(fmt.Sprintf(format, args...)) }
