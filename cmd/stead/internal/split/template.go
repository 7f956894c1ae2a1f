package split

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
)

func (s *splitter) templatePath() string { return filepath.Join(s.Dir, "template") }

// createTemplate writes the file from which each database starts: the schema, and the rows of the copied tables.
func (r *reader) createTemplate(ctx context.Context) error {
	template, err := sqlconn.Open(ctx, r.templatePath())
	if err != nil {
		return err
	}
	defer template.Close()
	for _, name := range []string{"encoding", "page_size", "auto_vacuum", "user_version", "application_id"} { // the first write fixes the first three
		if err := template.Exec(fmt.Sprintf("PRAGMA %s = '%s'", name, r.schema.pragmas[name])); err != nil {
			return err
		}
	}
	if err := template.Exec("BEGIN"); err != nil {
		return err
	}
	for _, o := range r.schema.objects {
		if err := r.create(template, o); err != nil {
			return fmt.Errorf("cannot carry %s %s: %w", o.kind, o.name, err)
		}
	}
	for _, t := range r.schema.tables {
		if !t.isCopied {
			continue
		}
		if err := r.copyRows(template, t.selectSQL("NULL"), t.insertSQL()); err != nil {
			return fmt.Errorf("cannot copy table %s: %w", t.name, err)
		}
	}
	return template.Exec("COMMIT")
}

// create adds an object to the template. A full-text table also gets its settings, such as its ranking function.
func (r *reader) create(template *sqlconn.Conn, o object) error {
	if err := template.Exec(o.sql); err != nil || o.kind != "table" || !slices.Contains(r.schema.fullText, o.name) {
		return err
	}
	return r.copyRows(template, fmt.Sprintf("SELECT NULL, k, v FROM main.%s WHERE k <> 'version'", quote(o.name+"_config")),
		fmt.Sprintf("INSERT INTO main.%s (%[1]s, rank) VALUES (?, ?)", quote(o.name)))
}

// copyRows inserts the rows of a query, without their first column.
func (r *reader) copyRows(template *sqlconn.Conn, selectSQL, insertSQL string) error {
	insert, err := template.Prepare(insertSQL)
	if err != nil {
		return err
	}
	defer insert.Close()
	var row sqlconn.Row
	return r.conn.Each(selectSQL, func(current *sqlconn.Statement) error {
		row = current.AppendRow(row[:0], 1)
		return insert.Run(row, nil)
	})
}

// setCounters gives the template the counters of AUTOINCREMENT, so that no database uses an id that a source has ever used.
func (s *splitter) setCounters(ctx context.Context) error {
	template, err := sqlconn.Open(ctx, s.templatePath())
	if err != nil {
		return err
	}
	defer template.Close()
	// A source keeps sqlite_sequence after its last table with a counter was dropped. The template then has none.
	if found, err := template.Value("SELECT name FROM sqlite_schema WHERE name = 'sqlite_sequence'"); err != nil || found == "" {
		return err
	}
	if err := template.Exec("DELETE FROM sqlite_sequence"); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(s.counters)) {
		if _, err := template.Rows("INSERT INTO sqlite_sequence VALUES (?, CAST(? AS INTEGER))", name, strconv.FormatInt(s.counters[name], 10)); err != nil {
			return err
		}
	}
	return nil
}
