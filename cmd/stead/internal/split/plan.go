package split

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
)

// plan decides how each table is divided. It refuses the rules if a table remains.
func (s *schema) plan(conn *sqlconn.Conn, rules Rules) error {
	for _, text := range rules.By {
		if err := s.planBy(conn, text); err != nil {
			return fmt.Errorf("--by %s: %w", text, err)
		}
	}
	for _, text := range rules.Copy {
		if err := s.planCopy(text); err != nil {
			return fmt.Errorf("--copy %s: %w", text, err)
		}
	}
	for _, text := range rules.Follow {
		if err := s.planFollow(text); err != nil {
			return fmt.Errorf("--follow %s: %w", text, err)
		}
	}
	var problems []error
	reached := s.divided()
	for _, t := range s.tables {
		if !t.isCopied && !slices.Contains(reached, t) {
			problems = append(problems, fmt.Errorf("table %s has no key, and no foreign key to a table with one; add --by %[1]s.%s, or --copy %[1]s "+
				"to give it to all databases, or --follow %[1]s.COLUMN=PARENT.COLUMN", t.name, s.likelyKey(t)))
		}
	}
	return errors.Join(problems...)
}

func (s *schema) planBy(conn *sqlconn.Conn, text string) error {
	t, key, err := s.findColumn(text)
	if err != nil {
		return err
	}
	if t.key != nil && t.key != key {
		return fmt.Errorf("the table is split by %s already, and a row can have only one key", t.key.name)
	}
	t.key, t.collation = key, binaryCollation
	if !t.isVirtual {
		t.collation, err = conn.Collation(t.name, key.name)
	}
	return err
}

func (s *schema) planCopy(text string) error {
	t, err := s.findTable(text)
	if err != nil {
		return err
	}
	if t.key != nil {
		return errors.New("the table also has --by; give only one of the two")
	}
	t.isCopied = true
	return nil
}

func (s *schema) planFollow(text string) error {
	childText, parentText, hasBoth := strings.Cut(text, "=")
	if !hasBoth {
		return errors.New("the form is TABLE.COLUMN=PARENT.COLUMN")
	}
	child, from, err := s.findColumn(childText)
	if err != nil {
		return err
	}
	parent, to, err := s.findColumn(parentText)
	if err != nil {
		return err
	}
	child.links = append(child.links, link{parent, []string{from.name}, []string{to.name}})
	return nil
}

// findTable returns the table that a flag names, with or without quotes.
func (s *schema) findTable(text string) (*table, error) {
	for _, name := range []string{text, unquote(text)} {
		if t := s.table(name); t != nil {
			return t, nil
		}
		if slices.ContainsFunc(s.indexers, func(indexer string) bool { return isSameName(indexer, name) }) {
			return nil, fmt.Errorf("%s indexes the rows of another table, and follows them without a flag", name)
		}
	}
	names := make([]string, len(s.tables))
	for i, t := range s.tables {
		names[i] = t.name
	}
	return nil, fmt.Errorf("there is no table %s; the tables are: %s", text, strings.Join(names, ", "))
}

// findColumn returns the column that TABLE.COLUMN names. Both names may have dots.
func (s *schema) findColumn(text string) (*table, *column, error) {
	var noTable, noColumn error
	for i, char := range text {
		if char != '.' {
			continue
		}
		t, err := s.findTable(text[:i])
		if noTable = err; err != nil {
			continue
		}
		for _, name := range []string{text[i+1:], unquote(text[i+1:])} {
			if c := t.column(name); c != nil {
				return t, c, nil
			}
		}
		noColumn = fmt.Errorf("table %s has no column %s; its columns are: %s", t.name, text[i+1:], strings.Join(t.inserted, ", "))
	}
	switch {
	case noColumn != nil:
		return nil, nil, noColumn
	case noTable != nil:
		return nil, nil, noTable
	}
	return nil, nil, errors.New("the form is TABLE.COLUMN")
}

// divided returns the tables that have a key, and those whose foreign keys lead to one. Each of the latter comes after one of its parents.
func (s *schema) divided() []*table {
	reached := slices.DeleteFunc(slices.Clone(s.tables), func(t *table) bool { return t.key == nil })
	for i := 0; i < len(reached); i++ {
		for _, t := range s.tables {
			isChild := slices.ContainsFunc(t.links, func(l link) bool { return l.parent == reached[i] })
			if isChild && t.follows() && !slices.Contains(reached, t) {
				reached = append(reached, t)
			}
		}
	}
	return reached
}

// likelyKey returns the column of a table that another table's key refers to, or that has the same name. Otherwise it returns a placeholder.
func (s *schema) likelyKey(t *table) string {
	likely := "COLUMN"
	for _, other := range s.tables {
		if other.key == nil {
			continue
		}
		for _, l := range other.links {
			if l.parent == t && len(l.from) == 1 && isSameName(l.from[0], other.key.name) {
				return l.to[0]
			}
		}
		if isOwnID := slices.Equal(other.primaryKey, []string{other.key.name}); !isOwnID && t.column(other.key.name) != nil {
			likely = other.key.name
		}
	}
	return likely
}
