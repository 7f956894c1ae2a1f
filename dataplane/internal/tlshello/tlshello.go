// Package tlshello reads the server name from the first message of a TLS client (RFC 8446, section 4.1.2; RFC 6066, section 3), and takes no part
// in the handshake. It owns the message's format, and neither the time limit nor what a name may contain. Its invariant: if both accept a hello, it and crypto/tls
// find the same name.
package tlshello

import (
	"errors"
	"io"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

const (
	recordHeadLength = 5
	recordLengthMax  = 1 << 14
	// firstReadLength is enough for a hello with a post-quantum key share.
	firstReadLength = 2 << 10

	recordAlert         = 21
	recordHandshake     = 22
	versionMajor        = 3
	messageHello        = 1
	extensionServerName = 0
	nameOfHost          = 0
	levelFatal          = 2
)

// Errors of Read, besides those of the reader.
var (
	ErrNotTLS    = errors.New("the connection does not begin with a TLS hello")
	ErrMalformed = errors.New("the TLS hello is malformed")
	ErrTooLong   = errors.New("the TLS hello is longer than the limit")
)

// Alert tells a client why its handshake has failed (RFC 8446, section 6).
type Alert byte

// Alerts that need no keys.
const (
	DecodeError      Alert = 50
	InternalError    Alert = 80
	UnrecognizedName Alert = 112
)

// Record returns the bytes to send.
func (a Alert) Record() []byte {
	return []byte{recordAlert, versionMajor, 3, 0, 2, levelFatal, byte(a)}
}

// Read reads a hello that has at most lengthMax bytes, in any number of records. It returns the server name, which is empty if there is none,
// and all bytes that it has read, also after an error. The error is io.EOF only if there were none.
func Read(from io.Reader, lengthMax int) (name, received []byte, err error) {
	r := records{from: from, lengthMax: lengthMax}
	message, err := r.message()
	if err == io.EOF && len(r.received) > 0 {
		err = io.ErrUnexpectedEOF
	}
	if err == nil {
		name, err = serverName(message)
	}
	return name, r.received, err
}

// records reads the records of one handshake message.
type records struct {
	from      io.Reader
	lengthMax int
	received  []byte
	taken     int // bytes of received
}

// message returns the hello without its type and length.
func (r *records) message() ([]byte, error) {
	message, err := r.next()
	for err == nil {
		if message[0] != messageHello {
			return nil, ErrNotTLS
		}
		var body cryptobyte.String
		if rest := cryptobyte.String(message[1:]); rest.ReadUint24LengthPrefixed(&body) {
			return body, nil
		}
		var more []byte
		more, err = r.next()
		message = append(message, more...)
	}
	return nil, err
}

// next returns the content of the next record, which is not empty.
func (r *records) next() ([]byte, error) {
	kind, err := r.take(1) // a client of another protocol may send no more than that
	if err != nil {
		return nil, err
	}
	if kind[0] != recordHandshake {
		return nil, ErrNotTLS
	}
	head, err := r.take(recordHeadLength - 1)
	if err != nil {
		return nil, err
	}
	length := int(head[2])<<8 | int(head[3])
	if head[0] != versionMajor || length == 0 || length > recordLengthMax {
		return nil, ErrMalformed
	}
	return r.take(length)
}

// take returns the next n bytes. Appending to them does not change r.received.
func (r *records) take(n int) ([]byte, error) {
	end := r.taken + n
	if end > r.lengthMax {
		return nil, ErrTooLong
	}
	if missing := end - len(r.received); missing > 0 {
		r.received = slices.Grow(r.received, max(missing, firstReadLength-len(r.received)))
		read, err := io.ReadAtLeast(r.from, r.received[len(r.received):cap(r.received)], missing)
		r.received = r.received[:len(r.received)+read]
		if err != nil {
			return nil, err
		}
	}
	taken := r.received[r.taken:end:end]
	r.taken = end
	return taken, nil
}

// serverName refuses a hello with two names, because the node could choose the other one.
func serverName(hello cryptobyte.String) (name []byte, err error) {
	const versionAndRandomLength = 2 + 32
	var session, ciphers, compressions, extensions cryptobyte.String
	hasBeginning := hello.Skip(versionAndRandomLength) && hello.ReadUint8LengthPrefixed(&session) &&
		hello.ReadUint16LengthPrefixed(&ciphers) && hello.ReadUint8LengthPrefixed(&compressions)
	if hasBeginning && hello.Empty() {
		return nil, nil // before TLS 1.3, extensions are optional
	}
	if !hasBeginning || !hello.ReadUint16LengthPrefixed(&extensions) || !hello.Empty() {
		return nil, ErrMalformed
	}
	for !extensions.Empty() {
		var kind uint16
		var data cryptobyte.String
		if !extensions.ReadUint16(&kind) || !extensions.ReadUint16LengthPrefixed(&data) {
			return nil, ErrMalformed
		}
		if kind != extensionServerName {
			continue
		}
		name, err = onlyName(name, data)
		if err != nil {
			return nil, err
		}
	}
	return name, nil
}

// onlyName returns the host name in an extension, or the one that was found before. It fails if that makes two.
func onlyName(found []byte, extension cryptobyte.String) ([]byte, error) {
	var list cryptobyte.String
	if !extension.ReadUint16LengthPrefixed(&list) || !extension.Empty() {
		return nil, ErrMalformed
	}
	for !list.Empty() {
		var kind uint8
		var name cryptobyte.String
		if !list.ReadUint8(&kind) || !list.ReadUint16LengthPrefixed(&name) || name.Empty() {
			return nil, ErrMalformed
		}
		if kind != nameOfHost {
			continue
		}
		if found != nil {
			return nil, ErrMalformed
		}
		found = name
	}
	return found, nil
}
