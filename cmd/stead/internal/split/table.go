package split

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
)

// constant matches a column's default if that is absent or a literal.
var constant = regexp.MustCompile(`(?is)^(|null|true|false|[-+]?[0-9.][\w.+-]*|x?'([^']|'')*'|"[^"]*")$`)

// Values of the column "hidden" of PRAGMA table_xinfo.
const (
	ordinaryColumn = "0"
	moduleColumn   = "1" // such as the rank of a full-text table
	storedColumn   = "3" // generated, and stored
)

// table is a table whose rows are copied.
type table struct {
	index      int
	name       string
	isVirtual  bool
	columns    []column // with the hidden row id, if there is one
	primaryKey []string
	identity   []string // the columns that tell the rows apart: the row id, or else the primary key
	hasRowID   bool     // identity is the row id
	inserted   []string // the columns that a copy sets; a hidden row id is the first
	computed   []string // the generated columns that are stored
	// hasSpareRowID says that the row id is hidden, and that the table has a unique index, by which programs can name a row.
	hasSpareRowID bool
	links         []link

	// The plan sets the rest. A table with neither a key nor isCopied follows its parents.
	key       *column
	collation string // of key
	isCopied  bool
}

type column struct {
	name     string
	isMadeUp bool // the database can choose the value
}

// link is a foreign key.
type link struct {
	parent   *table
	from, to []string
}

func readTable(conn *sqlconn.Conn, name, module string) (*table, error) {
	t := &table{name: name, isVirtual: module != ""}
	if err := t.readColumns(conn); err != nil {
		return nil, err
	}
	facts, err := conn.Rows(`SELECT wr, (SELECT count(*) FROM pragma_index_list(?1) WHERE origin = 'pk'),
		(SELECT count(*) FROM pragma_index_list(?1) WHERE "unique" AND NOT partial) FROM pragma_table_list(?1) WHERE schema = 'main'`, name)
	if err != nil {
		return nil, err
	}
	hasKeyIndex, hasUniqueIndex := facts[0][1] != "0", facts[0][2] != "0"
	switch t.hasRowID = facts[0][0] == "0"; {
	case !t.hasRowID:
		t.identity = t.primaryKey
	case strings.HasPrefix(module, "rtree"):
		t.identity = t.inserted[:1]
	case len(t.primaryKey) == 1 && !hasKeyIndex: // INTEGER PRIMARY KEY
		t.identity = t.primaryKey
		t.column(t.primaryKey[0]).isMadeUp = true
	default:
		t.hasSpareRowID = hasUniqueIndex
		return t, t.addHiddenRowID()
	}
	return t, nil
}

func (t *table) readColumns(conn *sqlconn.Conn) error {
	rows, err := conn.Rows("SELECT name, hidden, dflt_value FROM pragma_table_xinfo(?) WHERE hidden <> "+moduleColumn, t.name)
	if err != nil {
		return err
	}
	for _, row := range rows {
		name, hidden := row[0], row[1]
		t.columns = append(t.columns, column{name, hidden != ordinaryColumn || !constant.MatchString(row[2])})
		switch hidden {
		case ordinaryColumn:
			t.inserted = append(t.inserted, name)
		case storedColumn:
			t.computed = append(t.computed, name)
		}
	}
	rows, err = conn.Rows("SELECT name FROM pragma_table_xinfo(?) WHERE pk > 0 ORDER BY pk", t.name)
	t.primaryKey = slices.Concat(rows...)
	return err
}

func (t *table) addHiddenRowID() error {
	for _, name := range []string{"rowid", "_rowid_", "oid"} {
		if t.column(name) == nil {
			t.identity, t.inserted = []string{name}, slices.Insert(t.inserted, 0, name)
			t.columns = append(t.columns, column{name, true})
			return nil
		}
	}
	return errors.New("its columns rowid, _rowid_ and oid hide the row ids; rename one of them")
}

// column returns the column with a name, or nil.
func (t *table) column(name string) *column {
	if i := slices.IndexFunc(t.columns, func(c column) bool { return isSameName(c.name, name) }); i >= 0 {
		return &t.columns[i]
	}
	return nil
}

func (t *table) follows() bool { return t.key == nil && !t.isCopied }

// dividedLinks returns the foreign keys to tables that are divided.
func (t *table) dividedLinks() []link {
	return slices.DeleteFunc(slices.Clone(t.links), func(l link) bool { return l.parent.isCopied })
}

// describe says how the table is divided.
func (t *table) describe() string {
	switch {
	case t.key != nil:
		return "by " + t.key.name
	case t.isCopied:
		return "copied to all"
	}
	var parents []string
	for _, l := range t.dividedLinks() {
		if l.parent != t && !slices.Contains(parents, l.parent.name) {
			parents = append(parents, l.parent.name)
		}
	}
	return "follows " + strings.Join(parents, ", ")
}

// as returns the table with an alias, for a FROM clause.
func (t *table) as(alias string) string { return "main." + quote(t.name) + " AS " + alias }

// selectSQL returns the query for all rows, which have the alias c. The first column is an expression, and the row follows it.
func (t *table) selectSQL(first string) string {
	columns := strings.Join(qualified("c", slices.Concat(t.inserted, t.computed)), ", ")
	return fmt.Sprintf("SELECT %s, %s FROM %s NOT INDEXED", first, columns, t.as("c"))
}

// insertSQL returns the statement that inserts a row of selectSQL. It overrides the table's ON CONFLICT, which could drop a row.
// A failed statement with OR FAIL needs no journal: SQLite checks all constraints of the row before it writes.
func (t *table) insertSQL() string {
	names := make([]string, len(t.inserted))
	for i, name := range t.inserted {
		names[i] = quote(name)
	}
	return fmt.Sprintf("INSERT OR FAIL INTO main.%s (%s) VALUES (?%s)", quote(t.name), strings.Join(names, ", "), strings.Repeat(", ?", len(names)-1))
}

// labelSQL returns an expression that names the row with an alias, such as "id = 7".
func (t *table) labelSQL(alias string) string {
	parts := make([]string, len(t.identity))
	for i, value := range qualified(alias, t.identity) {
		parts[i] = fmt.Sprintf("'%s = ' || substr(quote(%s), 1, 100)", strings.ReplaceAll(t.identity[i], "'", "''"), value)
	}
	return strings.Join(parts, " || ', ' || ")
}
