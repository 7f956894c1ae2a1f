package sqlconn

import (
	"encoding/binary"
	"errors"
	"math"

	"modernc.org/libc"
	"modernc.org/libc/sys/types"
	sqlite3 "modernc.org/sqlite/lib"
)

// Type is the type of a value.
type Type byte

// The types of SQLite's values.
const (
	Integer Type = sqlite3.SQLITE_INTEGER
	Real    Type = sqlite3.SQLITE_FLOAT
	Text    Type = sqlite3.SQLITE_TEXT
	Blob    Type = sqlite3.SQLITE_BLOB
	Null    Type = sqlite3.SQLITE_NULL

	text16 Type = 16 // in a Row: text in UTF-16, after a byte order mark, which SQLite removes
)

// The sizes of the parts of a Row, in bytes.
const numberSize, lengthSize = 8, 4

var errMemory = errors.New("out of memory")

// Row is a list of values. Each is its Type, and then a number, or a length with as many bytes. In databases with one encoding, rows
// have the same bytes exactly if they have the same values and types.
type Row []byte

// TextRow returns a row of texts.
func TextRow(texts ...string) (row Row) {
	for _, text := range texts {
		row = append(binary.LittleEndian.AppendUint32(append(row, byte(Text)), uint32(len(text))), text...)
	}
	return row
}

// ID returns the first value, which must be an integer.
func (r Row) ID() int64 { return int64(binary.LittleEndian.Uint64(r[1:])) }

// SetID replaces the first value, which must be an integer.
func (r Row) SetID(id int64) { binary.LittleEndian.PutUint64(r[1:], uint64(id)) }

// Statement is a compiled statement.
type Statement struct {
	conn                *Conn
	handle              uintptr
	columns, parameters int
	bound               uintptr // a copy of the parameters, in SQLite's memory
	boundSize           int
}

// Prepare compiles the first statement of a text.
func (c *Conn) Prepare(sql string) (*Statement, error) {
	handle, err := c.call(func(out uintptr, texts []uintptr) int32 {
		return sqlite3.Xsqlite3_prepare_v2(c.tls, c.db, texts[0], -1, out, 0)
	}, sql)
	if err != nil {
		return nil, err
	}
	s := &Statement{conn: c, handle: handle}
	s.columns, s.parameters = int(sqlite3.Xsqlite3_column_count(c.tls, handle)), int(sqlite3.Xsqlite3_bind_parameter_count(c.tls, handle))
	c.statements[s] = true
	return s, nil
}

// Close frees the statement.
func (s *Statement) Close() {
	sqlite3.Xsqlite3_finalize(s.conn.tls, s.handle)
	libc.Xfree(s.conn.tls, s.bound)
	delete(s.conn.statements, s)
}

// Run runs the statement with the first values of a row as its parameters. It calls visit for each row of the result.
func (s *Statement) Run(parameters Row, visit func(*Statement) error) error {
	defer sqlite3.Xsqlite3_reset(s.conn.tls, s.handle)
	err := s.bind(parameters)
	for err == nil {
		switch code := sqlite3.Xsqlite3_step(s.conn.tls, s.handle); code {
		case sqlite3.SQLITE_ROW:
			err = visit(s)
		case sqlite3.SQLITE_DONE:
			return nil
		default:
			err = s.conn.check(code)
		}
	}
	return err
}

func (s *Statement) bind(row Row) error {
	tls := s.conn.tls
	if len(row) > s.boundSize {
		libc.Xfree(tls, s.bound)
		if s.bound, s.boundSize = libc.Xmalloc(tls, types.Size_t(len(row))), len(row); s.bound == 0 {
			s.boundSize = 0
			return errMemory
		}
	}
	copy(libc.GoBytes(s.bound, len(row)), row)
	for i, at := int32(1), 0; int(i) <= s.parameters; i++ {
		size, code := s.bindValue(i, row[at:], s.bound+uintptr(at))
		if code != sqlite3.SQLITE_OK {
			return s.conn.check(code)
		}
		at += size
	}
	return nil
}

// bindValue binds the first value of a row, of which SQLite's memory has a copy at an address. It returns the value's size in the row.
func (s *Statement) bindValue(i int32, row Row, address uintptr) (size int, code int32) {
	tls, bind := s.conn.tls, sqlite3.Xsqlite3_bind_blob
	switch Type(row[0]) {
	case Null:
		return 1, sqlite3.Xsqlite3_bind_null(tls, s.handle, i)
	case Integer:
		return 1 + numberSize, sqlite3.Xsqlite3_bind_int64(tls, s.handle, i, row.ID())
	case Real:
		return 1 + numberSize, sqlite3.Xsqlite3_bind_double(tls, s.handle, i, math.Float64frombits(binary.LittleEndian.Uint64(row[1:])))
	case Text:
		bind = sqlite3.Xsqlite3_bind_text
	case text16:
		bind = sqlite3.Xsqlite3_bind_text16
	case Blob:
	}
	length := int32(binary.LittleEndian.Uint32(row[1:]))
	return 1 + lengthSize + int(length), bind(tls, s.handle, i, address+1+lengthSize, length, sqlite3.SQLITE_STATIC)
}

// Type returns the type of a value of the current row. Call it before Text, which converts the value.
func (s *Statement) Type(column int) Type {
	return Type(sqlite3.Xsqlite3_column_type(s.conn.tls, s.handle, int32(column)))
}

// Text returns a value of the current row in UTF-8, or the bytes of a blob. The result is valid until the next row.
func (s *Statement) Text(column int) []byte {
	if s.Type(column) == Blob {
		return s.bytes(int32(column), sqlite3.Xsqlite3_column_blob)
	}
	return s.bytes(int32(column), sqlite3.Xsqlite3_column_text)
}

func (s *Statement) bytes(column int32, read func(*libc.TLS, uintptr, int32) uintptr) []byte {
	address := read(s.conn.tls, s.handle, column)
	if address == 0 {
		return nil
	}
	return libc.GoBytes(address, int(sqlite3.Xsqlite3_column_bytes(s.conn.tls, s.handle, column)))
}

// AppendRow appends the values of the current row, from a column on. Text stays in the encoding of the database.
func (s *Statement) AppendRow(row Row, first int) Row {
	tls := s.conn.tls
	for column := int32(first); int(column) < s.columns; column++ {
		var mark []byte
		kind := s.Type(int(column))
		if kind == Text && s.conn.mark != nil {
			kind, mark = text16, s.conn.mark
		}
		row = append(row, byte(kind))
		switch kind {
		case Integer:
			row = binary.LittleEndian.AppendUint64(row, uint64(sqlite3.Xsqlite3_column_int64(tls, s.handle, column)))
		case Real:
			row = binary.LittleEndian.AppendUint64(row, math.Float64bits(sqlite3.Xsqlite3_column_double(tls, s.handle, column)))
		case Text, text16, Blob:
			value := s.bytes(column, sqlite3.Xsqlite3_column_blob)
			row = binary.LittleEndian.AppendUint32(row, uint32(len(mark)+len(value)))
			row = append(append(row, mark...), value...)
		case Null:
		}
	}
	return row
}
