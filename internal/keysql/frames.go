// Package keysql is how a member gets the result of an api.KeyQuery from the nodes: the request and response between the two
// (frames.go), which node is asked for what (gather.go), and the response to the operator (output.go). It does not parse SQL or rows.
//
// Its invariant: each key of a slot is reported once, with all its rows or with an error, or else the slot is reported as not asked.
// For that a node goes through a slot's keys in order, and the member continues after the last key that it has received whole.
package keysql

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"

	"github.com/stead-io/stead/api"
)

// Path is where a sidecar takes a Request by POST. It responds with frames.
const Path = api.NodeKeysPath + "sql"

// lineMax is the limit for the JSON of a Frame, in bytes.
const lineMax = 1 << 20

// Request is a query for some slots. For one key, it names the slot of that key.
type Request struct {
	api.KeyQuery
	Slots []Cursor `json:"slots"`
}

// Cursor is a position in a slot.
type Cursor struct {
	Slot  api.Slot `json:"slot"`
	After string   `json:"after,omitempty"` // the last key that needs no result, encoded
}

// Frame is a line of JSON, followed by the bytes of an api.QueryRows. With a Key it is the result of that key; one that has neither
// Columns nor Error has no database. Without a Key it ends a slot, whose keys have all come unless it has an Error.
type Frame struct {
	Slot    api.Slot     `json:"slot"`
	Key     string       `json:"key,omitempty"` // encoded
	Columns []string     `json:"columns,omitempty"`
	Error   *api.Problem `json:"error,omitempty"`
	Bytes   int          `json:"bytes,omitempty"` // of the rows
}

// WriteFrame writes a frame with its rows.
func WriteFrame(w io.Writer, frame Frame, rows api.QueryRows) error {
	frame.Bytes = len(rows)
	if err := json.NewEncoder(w).Encode(frame); err != nil {
		return err
	}
	return writeInParts(w, rows)
}

// writeInParts is for writers that have a deadline for each call.
func writeInParts(w io.Writer, data []byte) error {
	const partMax = 256 << 10
	for len(data) > 0 {
		n, err := w.Write(data[:min(len(data), partMax)])
		if err != nil {
			return err
		}
		data = data[n:]
	}
	return nil
}

var errFrame = errors.New("it is malformed")

// readFrame reads a frame without its rows. At the end of the response it returns io.EOF.
func readFrame(r *bufio.Reader) (frame Frame, err error) {
	var line []byte
	for err = bufio.ErrBufferFull; errors.Is(err, bufio.ErrBufferFull) && len(line) <= lineMax; {
		var part []byte
		part, err = r.ReadSlice('\n')
		line = append(line, part...)
	}
	if err != nil {
		return frame, err
	}
	if json.Unmarshal(line, &frame) != nil || frame.Bytes < 0 || frame.Bytes > api.QueryResultMax {
		return frame, errFrame
	}
	return frame, nil
}
