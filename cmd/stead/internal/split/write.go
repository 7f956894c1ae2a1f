package split

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
	"github.com/stead-io/stead/internal/pace"
)

// writersMax is how many databases are written at once. Each has its own cache in memory.
const writersMax = 4

// writeAll writes and verifies all databases.
func (s *splitter) writeAll(ctx context.Context) (result Result, err error) {
	if err := s.setCounters(ctx); err != nil {
		return Result{}, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var mu sync.Mutex
	totals := make([]filling, len(s.schema.tables))
	result.Databases = []Database{}
	pace.ForEach(ctx, min(runtime.GOMAXPROCS(0), writersMax), s.spool.parts, func(p *part) {
		w := &writer{splitter: s, tables: make([]filling, len(totals))}
		database, err := w.write(ctx, p)
		if err != nil {
			cancel(fmt.Errorf("cannot make the database of %q: %w", p.name, err))
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for i, f := range w.tables {
			totals[i].received = tally{totals[i].received.rows + f.received.rows, totals[i].received.sum + f.received.sum}
			totals[i].renumbered += f.renumbered
		}
		result.Databases = append(result.Databases, database)
		s.report(Progress{Writing, int64(len(result.Databases)), int64(len(s.spool.parts))})
	})
	if err := context.Cause(ctx); err != nil {
		return Result{}, err
	}
	result.Notes, err = s.checkTotals(totals)
	return result, err
}

// checkTotals compares the rows of all databases with those of the sources.
func (s *splitter) checkTotals(totals []filling) (notes []string, err error) {
	for i, t := range s.schema.tables {
		if !t.isCopied && totals[i].received != s.tallies[i] {
			return nil, fmt.Errorf("the databases have %d rows of table %s, which differ from the %d of the source", totals[i].received.rows, t.name, s.tallies[i].rows)
		}
		if count := totals[i].renumbered; count > 0 {
			notes = append(notes, fmt.Sprintf("the hidden row ids of table %s collide between the files, so %d of its rows got new ones; no column has changed",
				t.name, count))
		}
	}
	return notes, nil
}

// writer writes one database.
type writer struct {
	*splitter
	conn   *sqlconn.Conn
	tables []filling
}

// filling is the state of one table of a database.
type filling struct {
	insert     *sqlconn.Statement
	received   tally // the rows as the sources have them
	inserted   tally // the same rows, with any new row ids
	highestID  int64
	renumbered int64
}

func (w *writer) write(ctx context.Context, p *part) (database Database, err error) {
	database = Database{Name: p.name, Path: filepath.Join(w.Dir, strconv.Itoa(p.number), "database")}
	if err := copyToNewDirectory(w.templatePath(), database.Path); err != nil {
		return database, err
	}
	if w.conn, err = sqlconn.Open(ctx, database.Path); err != nil {
		return database, err
	}
	defer w.conn.Close()
	if err := w.fill(ctx, p); err != nil {
		return database, err
	}
	for _, t := range w.schema.tables {
		if err := w.verify(t); err != nil {
			return database, err
		}
		database.Rows += w.tables[t.index].inserted.rows
	}
	info, err := os.Stat(database.Path)
	if err == nil {
		database.Bytes = info.Size()
	}
	return database, err
}

func (w *writer) fill(ctx context.Context, p *part) error {
	if err := w.conn.Exec("BEGIN"); err != nil {
		return err
	}
	err := w.spool.each(p, func(r record) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return w.explain(r, w.insert(w.schema.tables[r.table], r.row))
	})
	if err != nil {
		return err
	}
	for _, name := range w.schema.indexers {
		if err := w.conn.Exec(fmt.Sprintf("INSERT INTO main.%s (%[1]s) VALUES ('rebuild')", quote(name))); err != nil {
			return fmt.Errorf("cannot carry the full-text table %s: %w", name, err)
		}
	}
	return w.conn.Exec("COMMIT", "PRAGMA shrink_memory") // so that verify reads the file, not the cache
}

// insert inserts a row. If a spare row id is taken, that row and all later ones get new ids, so the rows keep their order.
// VACUUM may change such ids too, and without this no table with a text as its primary key could be merged from several files.
func (w *writer) insert(t *table, row sqlconn.Row) (err error) {
	f := &w.tables[t.index]
	if f.insert == nil {
		if f.insert, err = w.conn.Prepare(t.insertSQL()); err != nil {
			return err
		}
	}
	f.received.add(w.seed, row)
	if f.renumbered == 0 {
		err = f.insert.Run(row, nil)
	}
	if f.renumbered > 0 || sqlconn.IsSameRowID(err) && w.schema.mayRenumber(t) {
		f.renumbered++
		row.SetID(f.highestID + 1)
		err = f.insert.Run(row, nil)
	}
	if t.hasSpareRowID {
		f.highestID = max(f.highestID, row.ID())
	}
	f.inserted.add(w.seed, row)
	return err
}

// mayRenumber reports whether nothing in the schema depends on a table's row ids.
func (s *schema) mayRenumber(t *table) bool {
	isRowID := func(name string) bool { return isSameName(name, t.identity[0]) }
	for _, other := range s.tables {
		for _, l := range other.links {
			if l.parent == t && isRowID(l.to[0]) || other == t && isRowID(l.from[0]) {
				return false
			}
		}
	}
	return t.hasSpareRowID && (t.key == nil || !isRowID(t.key.name))
}

// explain says why a row could not be inserted.
func (w *writer) explain(r record, err error) error {
	if err == nil {
		return nil
	}
	name := w.schema.tables[r.table].name
	if sqlconn.IsConstraint(err) && r.source > 0 {
		return fmt.Errorf("ids collide: a row of table %s in %s has the same id or unique value as a row of an earlier file (%w); "+
			"give the rows of one file other ids, and change the rows that refer to them", name, w.Sources[r.source].Name, err)
	}
	return fmt.Errorf("cannot carry a row of table %s: %w", name, err)
}

// verify reads a table back.
func (w *writer) verify(t *table) error {
	var found tally
	var row sqlconn.Row
	err := w.conn.Each(t.selectSQL("NULL"), func(current *sqlconn.Statement) error {
		row = current.AppendRow(row[:0], 1)
		found.add(w.seed, row)
		return nil
	})
	expected := w.tables[t.index].inserted
	if t.isCopied {
		expected = w.tallies[t.index]
	}
	if err == nil && found != expected {
		err = fmt.Errorf("cannot carry table %s: SQLite has stored other values than the source has; check the source with PRAGMA integrity_check", t.name)
	}
	return err
}

func copyToNewDirectory(from, to string) error {
	if err := os.Mkdir(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	copied, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(copied, source)
	return errors.Join(err, copied.Close())
}
