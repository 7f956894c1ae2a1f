package sqlquery

import (
	"slices"
	"strings"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

var (
	// readingPragmas only read, with any argument.
	readingPragmas = []string{
		"foreign_key_check", "foreign_key_list", "index_info", "index_list", "index_xinfo", "integrity_check", "quick_check",
		"table_info", "table_list", "table_xinfo",
	}
	// valuePragmas read if they have no argument. Those that describe a connection are not among them, such as journal_mode: they would
	// describe this one, not that of the service.
	valuePragmas = []string{
		"application_id", "auto_vacuum", "collation_list", "compile_options", "data_version", "database_list", "encoding", "freelist_count",
		"function_list", "module_list", "page_count", "page_size", "pragma_list", "schema_version", "user_version",
	}
)

// authorize is SQLite's authorizer (https://sqlite.org/c3ref/set_authorizer.html). Pragmas act while they are prepared, so only it can
// stop them. It allows changes of rows and transactions, because virtual tables prepare such statements for themselves when they open.
// connection.prepare refuses those of the operator.
func authorize(_ *libc.TLS, _ uintptr, action int32, first, second, _, _ uintptr) int32 {
	isAllowed := false
	switch action {
	case sqlite3.SQLITE_SELECT, sqlite3.SQLITE_READ, sqlite3.SQLITE_RECURSIVE,
		sqlite3.SQLITE_INSERT, sqlite3.SQLITE_UPDATE, sqlite3.SQLITE_DELETE, sqlite3.SQLITE_TRANSACTION:
		isAllowed = true
	case sqlite3.SQLITE_FUNCTION:
		isAllowed = !strings.EqualFold(libc.GoString(second), "load_extension")
	case sqlite3.SQLITE_PRAGMA:
		name := strings.ToLower(libc.GoString(first))
		isAllowed = slices.Contains(readingPragmas, name) || second == 0 && slices.Contains(valuePragmas, name)
	}
	if isAllowed {
		return sqlite3.SQLITE_OK
	}
	return sqlite3.SQLITE_DENY
}
