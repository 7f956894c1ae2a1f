package split

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
)

// roundsMax keeps the number of reads fixed.
// Limit (sqlite): the rows in a chain of foreign keys within one table, if only the chain leads to a key in `stead import --split`.
const roundsMax = 100

// inheritKeys finds the key of each row that follows a parent, and stores it in a temporary table. A row takes the key of its first parent
// that has one. Most schemas need one round. More are needed if some rows have a key only through a table that comes later, or their own.
func (r *reader) inheritKeys() error {
	open := slices.DeleteFunc(r.schema.divided(), func(t *table) bool { return !t.follows() })
	left := slices.Clone(r.counts)
	if err := r.conn.Exec("PRAGMA temp.journal_mode = OFF", "PRAGMA temp.cache_size = -24576"); err != nil { // by default it has no cache
		return err
	}
	for _, t := range open {
		if err := r.conn.Exec(t.createKeysSQL()); err != nil {
			return err
		}
	}
	for round, hasFound := 0, true; hasFound && round < roundsMax; round++ {
		hasFound = false
		for _, t := range open {
			for _, l := range t.dividedLinks() {
				if left[t.index] == 0 {
					break
				}
				if err := r.conn.Exec(t.inheritSQL(l)); err != nil {
					return fmt.Errorf("cannot follow %s: %w", t.describeLink(l), err)
				}
				left[t.index] -= r.conn.Changes()
				hasFound = hasFound || r.conn.Changes() > 0
			}
		}
	}
	return nil
}

// keysTable names the temporary table with the keys of a table that follows. Its columns are id0, id1 and so on, and key.
func (t *table) keysTable() string { return fmt.Sprint("temp.stead_keys_", t.index) }

func (t *table) createKeysSQL() string {
	if t.hasRowID {
		return fmt.Sprintf("CREATE TABLE %s (id0 INTEGER PRIMARY KEY, key NOT NULL)", t.keysTable())
	}
	ids := make([]string, len(t.identity))
	for i := range ids {
		ids[i] = fmt.Sprint("id", i)
	}
	return fmt.Sprintf("CREATE TABLE %s (%s, key NOT NULL, PRIMARY KEY (%[2]s)) WITHOUT ROWID", t.keysTable(), strings.Join(ids, ", "))
}

// keySQL returns an expression for the key of the row with an alias. It is NULL if the row has none.
func (t *table) keySQL(alias string) string {
	switch {
	case t.isCopied:
		return "NULL"
	case t.key != nil:
		return alias + "." + quote(t.key.name)
	}
	terms := qualified(alias, t.identity)
	for i, id := range terms {
		terms[i] = fmt.Sprintf("k.id%d = +%s", i, id)
	}
	return fmt.Sprintf("(SELECT k.key FROM %s AS k WHERE %s)", t.keysTable(), strings.Join(terms, " AND "))
}

// inheritSQL returns the statement that gives rows the keys of their parents. NOT NULL makes it skip the parents without a key.
func (t *table) inheritSQL(l link) string {
	return fmt.Sprintf("INSERT OR IGNORE INTO %s SELECT %s, %s FROM %s", t.keysTable(),
		strings.Join(qualified("c", t.identity), ", "), l.parent.keySQL("p"), t.joinSQL(l))
}

// joinSQL joins the rows, as c, with their parents, as p. As in a foreign key, the parent's collation and affinity decide: the parent
// stands on the left, and the plus takes the child's affinity away.
func (t *table) joinSQL(l link) string {
	terms := qualified("p", l.to)
	for i, from := range qualified("c", l.from) {
		terms[i] += " = +" + from
	}
	return fmt.Sprintf("%s NOT INDEXED CROSS JOIN %s ON %s", t.as("c"), l.parent.as("p"), strings.Join(terms, " AND "))
}

func (t *table) describeLink(l link) string {
	return fmt.Sprintf("the foreign key from %s(%s) to %s", t.name, strings.Join(l.from, ", "), l.parent.name)
}

// checkLinks refuses a table if one of its rows would be in another database than a row that it refers to.
func (r *reader) checkLinks(t *table) error {
	links := t.dividedLinks()
	if t.follows() && len(links) == 1 && slices.Equal(links[0].to, links[0].parent.identity) {
		return nil // each row has one parent, and has its key
	}
	for _, l := range links {
		query := fmt.Sprintf("SELECT %s, %s, %s, %s FROM %s WHERE +%[1]s IS NOT +%[2]s COLLATE BINARY",
			t.keySQL("c"), l.parent.keySQL("p"), t.labelSQL("c"), l.parent.labelSQL("p"), t.joinSQL(l))
		if err := r.conn.Each(query, func(row *sqlconn.Statement) error { return r.checkPair(t, l, row) }); err != nil {
			return err
		}
	}
	return nil
}

// checkPair checks a row and its parent, whose keys differ at least in their types. It leaves invalid keys to the scan, which says more.
func (r *reader) checkPair(t *table, l link, row *sqlconn.Statement) error {
	if t.isCopied {
		return fmt.Errorf("%s would cross databases: all would get the row with %s, but only one gets its parent; use --by for %s instead of --copy, "+
			"or also --copy %s", t.describeLink(l), row.Text(2), t.name, l.parent.name)
	}
	child, childErr := r.databaseOf(row, 0)
	parent, parentErr := r.databaseOf(row, 1)
	if isCrossing := childErr == nil && parentErr == nil && child != parent; !isCrossing {
		return nil
	}
	advice := fmt.Sprintf("if all need the rows of %s, give it to them with --copy %[1]s; otherwise change the row, or choose other columns for --by",
		l.parent.name)
	if l.parent == t {
		advice = "change the row, or choose another column for --by"
	}
	return fmt.Errorf("%s would cross databases: the row with %s has the key %q, and its parent with %s has the key %q; %s",
		t.describeLink(l), row.Text(2), row.Text(0), row.Text(3), row.Text(1), advice)
}
