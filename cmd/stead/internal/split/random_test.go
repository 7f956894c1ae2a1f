package split

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

var seeds = flag.Uint64("seeds", 150, "number of random databases")

// TestRandomDatabases checks that the union of the parts equals the source, and that no foreign key is broken. Only a source with a flaw may be refused.
func TestRandomDatabases(t *testing.T) {
	var refused uint64
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			m := newModel(seed)
			config := configOf(t, strings.Join(m.flags, "; "), strings.Join(m.script, "\n"))
			groups := 1 + m.Uint32N(5)
			groupOf := func(key string) string { return fmt.Sprint(crc32.ChecksumIEEE([]byte(key)) % groups) }
			config.DatabaseOf = func(key []byte) (string, error) { return groupOf(string(key)), nil }
			result, err := Run(t.Context(), config)
			if err != nil {
				if refused++; !m.hasFlaw || !strings.Contains(err.Error(), "--copy") {
					t.Fatalf("%v\n%s", err, strings.Join(m.script, "\n"))
				}
				return
			}
			m.check(t, config.Sources[0].Path, result, groupOf)
		})
	}
	if t.Logf("%d of %d were refused", refused, *seeds); refused > *seeds/2 {
		t.Error("that is too many for the test to mean much")
	}
}

// model makes a random database, and knows the key of each row.
type model struct {
	*rand.Rand
	script, flags []string
	tables        []modelTable
	hasFlaw       bool // a row may have no key, or two
}

type modelTable struct {
	name, columns string
	isCopied      bool
	keys          []string // of the rows, whose ids count from 1
}

func (m *model) pick(choices ...string) string { return choices[m.IntN(len(choices))] }

func (m *model) add(format string, args ...any) {
	m.script = append(m.script, fmt.Sprintf(format, args...))
}

func newModel(seed uint64) *model {
	m := &model{Rand: rand.New(rand.NewPCG(seed, 0))}
	m.add("PRAGMA encoding = '%s'", m.pick("UTF-8", "UTF-8", "UTF-16le", "UTF-16be"))
	m.add("PRAGMA page_size = %d", 512<<m.IntN(8))
	m.add("BEGIN")
	for i := range 1 + m.IntN(6) {
		m.addTable(quote(fmt.Sprint(m.pick("t", "order ", "a.b", `q"`, "ü"), i)))
	}
	m.add("COMMIT")
	return m
}

func (m *model) addTable(name string) {
	t := modelTable{name: name, columns: "id, quote(k), quote(up), typeof(v), hex(v), quote(g)"}
	parent := t
	if divided := slices.DeleteFunc(slices.Clone(m.tables), func(t modelTable) bool { return t.isCopied }); len(divided) > 0 {
		parent = divided[m.IntN(len(divided))]
	}
	rule := m.pick("by", "follow", "follow", "copy")
	if len(m.tables) == 0 {
		rule = "by"
	}
	switch t.isCopied = rule == "copy"; rule {
	case "by":
		m.flags = append(m.flags, "by "+name+".k")
	case "copy":
		m.flags = append(m.flags, "copy "+name)
	}
	id, options, _ := strings.Cut(m.pick("INTEGER PRIMARY KEY", "INTEGER PRIMARY KEY AUTOINCREMENT", "TEXT PRIMARY KEY", "INT UNIQUE",
		"INT PRIMARY KEY/WITHOUT ROWID", "TEXT PRIMARY KEY DESC/WITHOUT ROWID"), "/")
	if options == "" {
		t.columns += ", rowid"
	}
	m.add("CREATE TABLE %s (id %s, k %s, up %s REFERENCES %s (id), v %s, g AS (length(hex(v))) %s) %s", name, id, m.pick("", "TEXT", "INT"),
		m.pick("", "TEXT", "INT"), parent.name, m.pick("", "TEXT", "REAL", "NUMERIC", "BLOB", "DATETIME"), m.pick("STORED", "VIRTUAL"), options)
	m.add("CREATE INDEX i%d ON %s (%s)", len(m.tables), name, m.pick("k", "v DESC, up", "g", "typeof(v)"))
	m.add("CREATE TRIGGER d%d AFTER INSERT ON %s BEGIN DELETE FROM %[2]s; END", len(m.tables), name)
	for range 1 + m.IntN(20) {
		m.addRow(&t, parent)
	}
	m.tables = append(m.tables, t)
}

func (m *model) addRow(t *modelTable, parent modelTable) {
	key, up := m.pick("1", "42", "-7", "ann", "Ann", "é/x"), "NULL"
	if len(parent.keys) > 0 && !t.isCopied {
		i := m.IntN(len(parent.keys))
		key, up = parent.keys[i], fmt.Sprintf(m.pick("%d", "'%d'"), i+1)
	}
	stored := "'" + key + "'"
	if key == "42" {
		stored = m.pick("42", stored)
	}
	switch m.IntN(80) {
	case 0:
		m.hasFlaw, stored = true, "NULL"
	case 1:
		m.hasFlaw, up = true, m.pick("NULL", "999")
	case 2:
		if m.hasFlaw = true; slices.Contains(m.flags, "by "+t.name+".k") {
			key, stored = "stranger", "'stranger'"
		}
	}
	t.keys = append(t.keys, key)
	m.add("INSERT INTO %s (id, k, up, v) VALUES (%d, %s, %s, %s)", t.name, len(t.keys), stored, up, m.pick("NULL", "''", "x''", "-9223372036854775808",
		"9e999", "-0.0", "1e-320", fmt.Sprint(m.Float64()), "'1.50'", "'2020-01-01T00:00:00Z'", "char(65279, 0, 128512)", "CAST(x'ffd8c328' AS TEXT)",
		fmt.Sprintf("x'%016x'", m.Uint64()), fmt.Sprintf("zeroblob(%d)", m.IntN(3000))))
}

func (m *model) check(t *testing.T, source string, result Result, groupOf func(string) string) {
	const schemaSQL, brokenSQL = "SELECT type, name, sql FROM sqlite_schema", "SELECT count(*) FROM pragma_foreign_key_check"
	broken, rows := 0, int64(0)
	for _, d := range result.Databases {
		same := func(inPart, inSource string) {
			if got, want := query(t, d.Path, inPart), query(t, source, inSource); got != want {
				t.Fatalf("%s in database %s:\ngot  %.500s\nwant %.500s", inPart, d.Name, got, want)
			}
		}
		same(schemaSQL+"\nPRAGMA integrity_check", schemaSQL+"\nSELECT 'ok'")
		for _, table := range m.tables {
			var ids []string
			for i, key := range table.keys {
				if table.isCopied || groupOf(key) == d.Name {
					ids = append(ids, fmt.Sprint(i+1))
				}
			}
			all := fmt.Sprintf("SELECT %s FROM %s", table.columns, table.name)
			same(all+" ORDER BY id", all+" WHERE CAST(id AS INT) IN ("+strings.Join(ids, ", ")+") ORDER BY id")
		}
		var count int
		_, err := fmt.Sscan(query(t, d.Path, brokenSQL), &count)
		must(t, err)
		broken, rows = broken+count, rows+d.Rows
	}
	hasCopies := false
	for _, table := range m.tables {
		if hasCopies = hasCopies || table.isCopied; !table.isCopied {
			rows -= int64(len(table.keys))
		}
	}
	// A copied row that had no parent counts in each database.
	if before := query(t, source, brokenSQL); rows != 0 || fmt.Sprint(broken) != before && (!hasCopies || before == "0") {
		t.Errorf("%d rows too many; %d broken foreign keys, and %s before", rows, broken, before)
	}
}
