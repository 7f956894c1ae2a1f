// Package keyfile reads files with sharding keys, one per line. It keeps only one line in memory.
package keyfile

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/textfile"
)

// lineMax is the longest line in bytes: a key in hex, with white space around it.
const lineMax = 4 * api.KeyLengthMax

// Line is a line with a key. Its slices are valid until the next call of Next.
type Line struct {
	Text   []byte // without white space around it
	Key    []byte
	Number int // from 1
	// Doubt says why the line may not be meant as this key; empty: it is. Only NextCell sets it.
	Doubt string
}

// LineError says why a line has no valid key.
type LineError struct {
	Number int // from 1
	Reason string
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d %s", e.Number, e.Reason) }

// Reader reads the keys of a file.
type Reader struct {
	file    *bufio.Reader
	hex     bool
	number  int // of the last line
	decoded [lineMax / 2]byte
}

// NewReader returns a Reader. isHex says that the keys are in hex.
func NewReader(file io.Reader, isHex bool) *Reader {
	return &Reader{file: bufio.NewReaderSize(textfile.NewReader(file), lineMax), hex: isHex}
}

// Next returns the next line that is not empty, and io.EOF after the last one. After a *LineError, it continues with the line
// that follows.
func (r *Reader) Next() (Line, error) {
	for {
		text, err := r.file.ReadSlice('\n')
		tooLong := errors.Is(err, bufio.ErrBufferFull)
		for errors.Is(err, bufio.ErrBufferFull) {
			_, err = r.file.ReadSlice('\n')
		}
		if err != nil && (len(text) == 0 || !errors.Is(err, io.EOF)) {
			return Line{}, err
		}
		r.number++
		if tooLong {
			return Line{}, r.tooLong()
		}
		if text = bytes.Trim(text, " \t\n"); len(text) > 0 {
			return r.parse(text)
		}
	}
}

func (r *Reader) parse(text []byte) (Line, error) {
	key := text
	if r.hex {
		length, err := hex.Decode(r.decoded[:], text)
		if err != nil {
			return Line{}, &LineError{r.number, "is not hex: " + api.Truncate(string(text))}
		}
		key = r.decoded[:length]
	}
	if len(key) > api.KeyLengthMax {
		return Line{}, r.tooLong()
	}
	return Line{Text: text, Key: key, Number: r.number}, nil
}

func (r *Reader) tooLong() error {
	return &LineError{r.number, fmt.Sprintf("is longer than the maximum of a key, %d bytes", api.KeyLengthMax)}
}
