package sqlquery

import (
	"regexp"
	"strconv"
	"strings"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlvalue"
)

const (
	fileName = "database"
	// settings keep sorts and temporary tables in memory, and have SQLite check the pages that it reads. They do not read the database.
	settings = "PRAGMA temp_store = MEMORY; PRAGMA query_only = ON; PRAGMA cell_size_check = ON"
	// largeCache is for databases that exceed SQLite's default cache. The number is in KiB.
	largeCache, defaultCacheSize = "PRAGMA cache_size = -32768", 2 << 20
	messageMax                   = 1000 // bytes
)

// syntaxError matches SQLite's messages for a statement that it cannot parse.
var syntaxError = regexp.MustCompile(`(?s)^(near ".*": syntax error$|incomplete input$|unrecognized token: )`)

// connection is a connection to the database, for one statement. See https://sqlite.org/c3ref/funclist.html.
type connection struct {
	limit         memoryLimit
	tls           *libc.TLS
	db, statement uintptr
}

func (c *connection) open() *api.Problem {
	out := c.tls.Alloc(8)
	defer c.tls.Free(8)
	code := c.withString(fileName, func(name uintptr) int32 {
		return sqlite3.Xsqlite3_open_v2(c.tls, name, out, sqlite3.SQLITE_OPEN_READONLY, 0)
	})
	if c.db = *pointee[uintptr](out); code == sqlite3.SQLITE_OK {
		code = c.exec(settings)
	}
	if code != sqlite3.SQLITE_OK {
		return c.problem(code)
	}
	if database.size > defaultCacheSize {
		c.exec(largeCache) // it fails if the schema is damaged, which not every statement needs
	}
	sqlite3.Xsqlite3_limit(c.tls, c.db, sqlite3.SQLITE_LIMIT_ATTACHED, 0)
	sqlite3.Xsqlite3_set_authorizer(c.tls, c.db, callback(authorize), 0)
	return nil
}

func (c *connection) exec(sql string) int32 {
	return c.withString(sql, func(text uintptr) int32 { return sqlite3.Xsqlite3_exec(c.tls, c.db, text, 0, 0, 0) })
}

func (c *connection) withString(text string, use func(uintptr) int32) int32 {
	address, err := libc.CString(text)
	if err != nil {
		return sqlite3.SQLITE_NOMEM
	}
	defer libc.Xfree(c.tls, address)
	return use(address)
}

// close also works if open or prepare have failed.
func (c *connection) close() {
	sqlite3.Xsqlite3_finalize(c.tls, c.statement)
	sqlite3.Xsqlite3_close_v2(c.tls, c.db)
}

// prepare compiles a statement, and refuses all but one that only reads.
func (c *connection) prepare(sql string) *api.Problem {
	var rest string
	var code int32
	c.statement, rest, code = c.compile(sql)
	switch {
	case code == sqlite3.SQLITE_AUTH:
		return errNotReading()
	case code == sqlite3.SQLITE_ERROR && syntaxError.MatchString(c.message()):
		return invalid(c.problem(code).Detail)
	case code != sqlite3.SQLITE_OK:
		return c.problem(code)
	case c.statement == 0:
		return invalid("it has no statement")
	case sqlite3.Xsqlite3_stmt_readonly(c.tls, c.statement) == 0 || sqlite3.Xsqlite3_column_count(c.tls, c.statement) == 0: // BEGIN counts as reading
		return errNotReading()
	case sqlite3.Xsqlite3_bind_parameter_count(c.tls, c.statement) > 0:
		return invalid("the statement has parameters, which would all be NULL")
	}
	second, _, code := c.compile(rest)
	if sqlite3.Xsqlite3_finalize(c.tls, second); second != 0 || code != sqlite3.SQLITE_OK {
		return invalid("it has more than one statement")
	}
	return nil
}

// compile returns the first statement of a text, or 0 if that has only comments and semicolons.
func (c *connection) compile(sql string) (statement uintptr, rest string, code int32) {
	out := c.tls.Alloc(16)
	defer c.tls.Free(16)
	code = c.withString(sql, func(text uintptr) int32 {
		code := sqlite3.Xsqlite3_prepare_v3(c.tls, c.db, text, -1, 0, out, out+8)
		if code == sqlite3.SQLITE_OK {
			statement, rest = *pointee[uintptr](out), sql[*pointee[uintptr](out + 8)-text:]
		}
		return code
	})
	return statement, rest, code
}

func invalid(why string) *api.Problem {
	return api.NewProblem(api.CodeInvalid, "%s", why).InField("sql")
}

func errNotReading() *api.Problem {
	return invalid("only statements that read the database are allowed: SELECT, VALUES, EXPLAIN, and pragmas such as user_version, table_info and integrity_check").
		WithNext("to change data, send a request to the service: stead keys each --help")
}

func (c *connection) columns() ([]string, *api.Problem) {
	names := make([]string, sqlite3.Xsqlite3_column_count(c.tls, c.statement))
	for i := range names {
		name := sqlite3.Xsqlite3_column_name(c.tls, c.statement, int32(i))
		if name == 0 {
			return nil, c.problem(sqlite3.SQLITE_NOMEM)
		}
		names[i] = libc.GoString(name)
	}
	return names, nil
}

func (c *connection) step() (hasRow bool, problem *api.Problem) {
	code := sqlite3.Xsqlite3_step(c.tls, c.statement)
	if code != sqlite3.SQLITE_ROW && code != sqlite3.SQLITE_DONE {
		return false, c.problem(code)
	}
	return code == sqlite3.SQLITE_ROW, nil
}

// writeValue writes a value of the current row as JSON.
func (c *connection) writeValue(w *rowWriter, column int32) *api.Problem {
	switch sqlite3.Xsqlite3_column_type(c.tls, c.statement, column) {
	case sqlite3.SQLITE_NULL:
		w.pending = append(w.pending, "null"...)
	case sqlite3.SQLITE_INTEGER:
		w.pending = strconv.AppendInt(w.pending, sqlite3.Xsqlite3_column_int64(c.tls, c.statement, column), 10)
	case sqlite3.SQLITE_FLOAT:
		w.pending = sqlvalue.AppendReal(w.pending, sqlite3.Xsqlite3_column_double(c.tls, c.statement, column))
	case sqlite3.SQLITE_TEXT: // in UTF-8, whatever the database has
		return c.writeBytes(w, column, sqlite3.Xsqlite3_column_text(c.tls, c.statement, column), sqlvalue.TextForm)
	default:
		return c.writeBytes(w, column, sqlite3.Xsqlite3_column_blob(c.tls, c.statement, column), sqlvalue.BlobForm)
	}
	return nil
}

// writeBytes writes the text or blob of a column, which SQLite has just returned at an address.
func (c *connection) writeBytes(w *rowWriter, column int32, address uintptr, formOf func([]byte) sqlvalue.Form) *api.Problem {
	if address == 0 && sqlite3.Xsqlite3_errcode(c.tls, c.db) == sqlite3.SQLITE_NOMEM { // otherwise the blob is empty
		return c.problem(sqlite3.SQLITE_NOMEM)
	}
	size := int(sqlite3.Xsqlite3_column_bytes(c.tls, c.statement, column))
	if size > api.QueryValueMax {
		return tooLarge("a value of the result has %d bytes, more than %d MiB", size, api.QueryValueMax>>20)
	}
	value := libc.GoBytes(address, size)
	return w.writeInParts(formOf(value), value)
}

func (c *connection) message() string { return libc.GoString(sqlite3.Xsqlite3_errmsg(c.tls, c.db)) }

// problem describes the last error. SQLite's message may quote the database, so it is escaped.
func (c *connection) problem(code int32) *api.Problem {
	c.limit.lift()
	message := c.message()
	if len(message) > messageMax {
		message = strings.ToValidUTF8(message[:messageMax], "") + "…"
	}
	switch code & 0xff {
	case sqlite3.SQLITE_NOMEM:
		return tooLarge("the statement needs more than %d MiB of memory", api.QueryMemoryMax>>20)
	case sqlite3.SQLITE_TOOBIG:
		return tooLarge("%s", sqlvalue.Escape(message))
	default:
		return api.NewProblem(api.CodeQueryFailed, "%s", sqlvalue.Escape(message))
	}
}
