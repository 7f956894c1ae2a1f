package split

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
)

// The pragmas that a database's file stores. Sources must agree in those that a program depends on.
var (
	meaningPragmas = []string{"encoding", "user_version", "application_id"}
	layoutPragmas  = []string{"page_size", "auto_vacuum"}
)

// schema is all of a database except its rows.
type schema struct {
	pragmas       map[string]string
	objects       []object // in the order of their creation, without those that SQLite makes itself
	tables        []*table // whose rows are copied
	indexers      []string // the full-text tables that only index the rows of another table
	fullText      []string // all full-text tables
	hasCounters   bool     // of AUTOINCREMENT
	hasStatistics bool     // of ANALYZE
}

// object is a row of sqlite_schema.
type object struct{ kind, name, table, sql string }

// readObjects reads as much of a schema as is needed to compare it with another.
func readObjects(conn *sqlconn.Conn) (s *schema, err error) {
	s = &schema{pragmas: make(map[string]string)}
	for _, name := range slices.Concat(meaningPragmas, layoutPragmas) {
		if s.pragmas[name], err = conn.Value("PRAGMA " + name); err != nil {
			return nil, err
		}
	}
	rows, err := conn.Rows(`SELECT type, name, tbl_name, sql FROM main.sqlite_schema WHERE sql IS NOT NULL
		AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow') ORDER BY rowid`)
	for _, row := range rows {
		switch o := (object{row[0], row[1], row[2], row[3]}); {
		case o.name == "sqlite_sequence":
			s.hasCounters = true
		case strings.HasPrefix(o.name, "sqlite_stat"):
			s.hasStatistics = true
		default:
			s.objects = append(s.objects, o)
		}
	}
	return s, err
}

// difference names something in which two schemas differ. It is empty if there is nothing.
func (s *schema) difference(other *schema) string {
	for _, name := range meaningPragmas {
		if s.pragmas[name] != other.pragmas[name] {
			return name
		}
	}
	for _, o := range slices.Concat(s.objects, other.objects) {
		if !slices.Contains(s.objects, o) || !slices.Contains(other.objects, o) {
			return o.kind + " " + o.name
		}
	}
	return ""
}

// readTables reads the columns and foreign keys of all tables. It names each table that cannot be carried.
func (s *schema) readTables(conn *sqlconn.Conn) error {
	var problems []error
	for _, o := range s.objects {
		if o.kind != "table" {
			continue
		}
		if err := s.addTable(conn, o); err != nil {
			problems = append(problems, fmt.Errorf("cannot carry table %s: %w", o.name, err))
		}
	}
	if len(problems) > 0 {
		return errors.Join(problems...)
	}
	for _, t := range s.tables {
		if err := s.readForeignKeys(conn, t); err != nil {
			return err
		}
	}
	return nil
}

func (s *schema) addTable(conn *sqlconn.Conn, o object) error {
	module, options := parseVirtual(o.sql)
	content, hasContent := options["content"]
	switch module {
	case "", "rtree", "rtree_i32":
	case "fts5vocab":
		return nil // it has no rows of its own
	case "fts5":
		s.fullText = append(s.fullText, o.name)
		if hasContent && content == "" {
			return errors.New("this full-text table does not store its text; drop it in a copy of the file, and fill it again after the import")
		}
		if hasContent {
			s.indexers = append(s.indexers, o.name)
			return nil
		}
	default:
		return fmt.Errorf("it needs the module %s, and Stead has only fts5 and rtree; drop it in a copy of the file, and make it again after the import", module)
	}
	t, err := readTable(conn, o.name, module)
	if err == nil {
		t.index = len(s.tables)
		s.tables = append(s.tables, t)
	}
	return err
}

// readForeignKeys leaves out those that name no existing table or column. They link no rows.
func (s *schema) readForeignKeys(conn *sqlconn.Conn, t *table) error {
	rows, err := conn.Rows(`SELECT seq, "table", "from", "to" FROM pragma_foreign_key_list(?) ORDER BY id DESC, seq`, t.name)
	for _, row := range rows {
		if row[0] == "0" {
			t.links = append(t.links, link{parent: s.table(row[1])})
		}
		l := &t.links[len(t.links)-1]
		l.from = append(l.from, row[2])
		if row[3] != "" {
			l.to = append(l.to, row[3])
		} else if l.parent != nil {
			l.to = l.parent.primaryKey
		}
	}
	t.links = slices.DeleteFunc(t.links, func(l link) bool {
		return l.parent == nil || len(l.to) != len(l.from) || slices.ContainsFunc(l.to, func(name string) bool { return l.parent.column(name) == nil })
	})
	return err
}

// table returns the table with a name, or nil.
func (s *schema) table(name string) *table {
	if i := slices.IndexFunc(s.tables, func(t *table) bool { return isSameName(t.name, name) }); i >= 0 {
		return s.tables[i]
	}
	return nil
}

// notes returns what the user must know about the keys, and what is left out.
func (s *schema) notes() (notes []string) {
	for _, t := range s.tables {
		if t.key != nil && t.key.isMadeUp {
			notes = append(notes, fmt.Sprintf("the database generates the values of %s.%s: a new row would be made in one database, and sought in another. "+
				"From now on, clients must choose that value, and send it as the key", t.name, t.key.name))
		}
		if collation := cmp.Or(t.collation, binaryCollation); collation != binaryCollation {
			notes = append(notes, fmt.Sprintf("%s.%s has the collation %s, but keys are compared byte by byte: requests must spell each key as it is stored",
				t.name, t.key.name, collation))
		}
	}
	if s.hasStatistics {
		notes = append(notes, "the statistics of ANALYZE are not carried, because they describe the whole source")
	}
	return notes
}
