package ledger

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
)

var errDamaged = errors.New("its bytes cannot be read")

// packed is encoded data. It is a string, so that decoded texts can share its memory. JSON has it in base64.
type packed string

// MarshalText implements encoding.TextMarshaler.
func (p packed) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, []byte(p)), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *packed) UnmarshalText(text []byte) error {
	data, err := base64.StdEncoding.AppendDecode(nil, text)
	*p = packed(data)
	return err
}

// writer encodes numbers as varints, and texts with their lengths.
type writer struct{ data []byte }

func (w *writer) number(n uint64) { w.data = binary.AppendUvarint(w.data, n) }

func (w *writer) signed(n int64) { w.data = binary.AppendVarint(w.data, n) }

// flagged writes a number with a flag in its lowest bit.
func (w *writer) flagged(n uint64, flag bool) {
	n <<= 1
	if flag {
		n |= 1
	}
	w.number(n)
}

func (w *writer) text(text string) {
	w.number(uint64(len(text)))
	w.data = append(w.data, text...)
}

// reader decodes what a writer has encoded. After a fault it has no more data, and returns zeros.
type reader struct {
	rest      packed
	isDamaged bool
}

func (r *reader) fail() { r.rest, r.isDamaged = "", true }

func (r *reader) number() (n uint64) {
	for i := range min(len(r.rest), binary.MaxVarintLen64) {
		n |= uint64(r.rest[i]&0x7f) << (7 * i)
		if r.rest[i] < 0x80 {
			r.rest = r.rest[i+1:]
			return n
		}
	}
	r.fail()
	return 0
}

// below reads a number that must be less than a limit.
func (r *reader) below(limit int) int {
	n := r.number()
	if n >= uint64(limit) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *reader) signed() int64 {
	n := r.number()
	return int64(n>>1) ^ -int64(n&1)
}

func (r *reader) flagged() (n uint64, flag bool) {
	n = r.number()
	return n >> 1, n&1 == 1
}

func (r *reader) text() string {
	length := r.number()
	if length > uint64(len(r.rest)) {
		r.fail()
		return ""
	}
	text := r.rest[:length]
	r.rest = r.rest[length:]
	return string(text)
}
