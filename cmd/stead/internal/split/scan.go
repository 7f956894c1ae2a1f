package split

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
)

// rowsPerReport is how many rows pass between two reports of progress.
const rowsPerReport = 4096

// reader reads one source.
type reader struct {
	*splitter
	conn   *sqlconn.Conn
	source int
	counts []int64 // of the rows of each table
}

// readSource checks a source, and adds its rows to the spool.
func (s *splitter) readSource(ctx context.Context, source int) error {
	conn, err := sqlconn.Open(ctx, s.Sources[source].Path)
	if err != nil {
		return err
	}
	defer conn.Close()
	r := &reader{splitter: s, conn: conn, source: source}
	if err := r.readSchema(ctx); err != nil {
		return err
	}
	for _, step := range []func() error{r.count, r.readCounters, r.checkIndexers, r.inheritKeys} {
		if err := errors.Join(ctx.Err(), step()); err != nil {
			return err
		}
	}
	for _, t := range s.schema.tables {
		if err := s.spellings.add(ctx, conn, t); err != nil {
			return err
		}
		if err := r.checkLinks(t); err != nil {
			return err
		}
		if err := r.scan(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// readSchema makes the plan and the template from the first source, and compares the other sources with it.
func (r *reader) readSchema(ctx context.Context) error {
	found, err := readObjects(r.conn)
	if err != nil {
		return err
	}
	if r.schema != nil {
		if what := r.schema.difference(found); what != "" {
			return fmt.Errorf("its %s differs from that of %s; all files need the same schema", what, r.Sources[0].Name)
		}
		return nil
	}
	if err := found.readTables(r.conn); err != nil {
		return err
	}
	if err := found.plan(r.conn, r.Rules); err != nil {
		return err
	}
	r.schema, r.tallies = found, make([]tally, len(found.tables))
	return r.createTemplate(ctx)
}

func (r *reader) count() error {
	for _, t := range r.schema.tables {
		text, err := r.conn.Value("SELECT count(*) FROM " + t.as("c"))
		if err != nil {
			return fmt.Errorf("cannot read table %s: %w", t.name, err)
		}
		count, _ := strconv.ParseInt(text, 10, 64) // SQLite has written the number
		r.counts = append(r.counts, count)
		r.read.Total += count
	}
	r.report(r.read)
	return nil
}

func (r *reader) readCounters() error {
	if !r.schema.hasCounters {
		return nil
	}
	rows, err := r.conn.Rows("SELECT name, CAST(seq AS INTEGER) FROM main.sqlite_sequence")
	for _, row := range rows {
		counter, _ := strconv.ParseInt(row[1], 10, 64) // NULL counts as 0
		r.counters[row[0]] = max(r.counters[row[0]], counter)
	}
	return err
}

// checkIndexers refuses a full-text index that differs from its table. Each database rebuilds the index, so searches would change.
func (r *reader) checkIndexers() error {
	for _, name := range r.schema.indexers {
		err := r.conn.Exec(fmt.Sprintf("INSERT INTO main.%s (%[1]s, rank) VALUES ('integrity-check', 1)", quote(name)))
		if sqlconn.IsCorrupt(err) {
			return fmt.Errorf("cannot carry the full-text table %s: it differs from the rows that it indexes; "+
				"if it should have them all, run INSERT INTO %[1]s(%[1]s) VALUES('rebuild')", name)
		} else if err != nil {
			return fmt.Errorf("cannot carry the full-text table %s: %w", name, err)
		}
	}
	return nil
}

// scan reads a table once. It adds the rows of a divided table to the spool, and checks that a copied one is the same in all sources.
func (r *reader) scan(ctx context.Context, t *table) error {
	var found tally
	var row sqlconn.Row
	err := r.conn.Each(t.selectSQL(t.keySQL("c")), func(current *sqlconn.Statement) error {
		row = current.AppendRow(row[:0], 1)
		found.add(r.seed, row)
		r.read.Done++
		if r.read.Done%rowsPerReport == 0 || r.read.Done == r.read.Total {
			r.report(r.read)
		}
		if err := ctx.Err(); err != nil || t.isCopied {
			return err
		}
		database, err := r.databaseOf(current, 0)
		if err != nil {
			return r.refuseRow(t, found.rows-1, err)
		}
		return r.spool.add(database, record{t.index, r.source, row})
	})
	total := &r.tallies[t.index]
	switch {
	case err != nil:
		return fmt.Errorf("table %s: %w", t.name, err)
	case found.rows != r.counts[t.index]:
		return fmt.Errorf("it is damaged: table %s has %d rows, and its index has %d; try .recover in the sqlite3 shell", t.name, found.rows, r.counts[t.index])
	case t.isCopied && r.source > 0 && found != *total:
		return fmt.Errorf("table %s has other rows than in %s, and --copy can give only one version to all; make them equal", t.name, r.Sources[0].Name)
	case t.isCopied:
		*total = found
	default:
		*total = tally{total.rows + found.rows, total.sum + found.sum}
	}
	return nil
}

// refuseRow names the row at a position of the scan, and says what would help.
func (r *reader) refuseRow(t *table, position int64, reason error) error {
	label, err := r.conn.Value(fmt.Sprintf("%s LIMIT 1 OFFSET %d", t.selectSQL(t.labelSQL("c")), position))
	if err != nil {
		return errors.Join(reason, err)
	}
	switch {
	case errors.Is(reason, errNoKey) && t.follows():
		reason = fmt.Errorf("%w, because its foreign keys lead to no row that has one", reason)
	case errors.Is(reason, errNoKey):
		reason = fmt.Errorf("%w, because its %s is NULL or empty", reason, t.key.name)
	}
	return fmt.Errorf("cannot place the row with %s: %w; change or delete such rows, name another column with --by %s.COLUMN, or use --copy %[3]s",
		label, reason, t.name)
}
