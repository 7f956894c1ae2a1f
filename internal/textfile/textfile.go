// Package textfile reads text files as editors on different systems save them: in UTF-8 or UTF-16, with a byte-order mark or
// without, and with lines that end with LF, CR LF or CR. It is not for binary files.
package textfile

import (
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// errZeroByte refuses UTF-16 without a byte-order mark, and binary files.
var errZeroByte = errors.New("it has zero bytes, so it is not in UTF-8; save it as UTF-8")

// NewReader returns a reader of the same text without a byte-order mark, and with LF after each line. UTF-16 becomes UTF-8. Bytes
// in other encodings are not changed.
func NewReader(file io.Reader) io.Reader {
	return transform.NewReader(transform.NewReader(file, unicode.BOMOverride(transform.Nop)), lineEnds{})
}

// Decode returns the text of a file as NewReader does. It needs no buffers, so it suits the small bodies of requests too.
func Decode(content []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	if err != nil {
		return nil, err
	}
	text, _, err = transform.Bytes(lineEnds{}, text)
	return text, err
}

// lineEnds replaces CR LF and CR by LF, and refuses zero bytes.
type lineEnds struct{ transform.NopResetter }

// Transform implements transform.Transformer.
func (lineEnds) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	if bytes.IndexByte(src, 0) >= 0 {
		return 0, 0, errZeroByte
	}
	for ; read < len(src); read++ {
		c := src[read]
		switch {
		case written == len(dst):
			return written, read, transform.ErrShortDst
		case c == '\r' && read+1 == len(src) && !atEOF: // LF may follow
			return written, read, transform.ErrShortSrc
		case c == '\r' && read+1 < len(src) && src[read+1] == '\n':
			continue
		case c == '\r':
			c = '\n'
		}
		dst[written] = c
		written++
	}
	return written, read, nil
}
