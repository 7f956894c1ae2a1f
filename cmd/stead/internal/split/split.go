// Package split divides SQLite databases into many, by a key that each row has or inherits. It knows nothing of clusters.
//
// A split reads the schema, and decides how each table is divided (plan.go). For each source, it finds the keys of the rows that follow a
// parent, and checks that no foreign key crosses databases (follow.go). It then reads each table once, and sorts the rows by database
// into one file (scan.go, spool.go). So the number of databases changes neither how often a source is read, nor how many files are open.
// Each database starts as a copy of a template with the schema and the copied tables (template.go), and gets its rows (write.go).
//
// Invariant: Run succeeds only if it has read each database back, and their rows add up to those of the sources, by counts and checksums.
// The same sources give the same bytes, so an import can skip the databases that an earlier run has sent.
package split

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
)

// DatabasesMax keeps the list of databases in memory.
// Limit (sqlite): the databases that one `stead import --split` makes.
const DatabasesMax = 250_000

// Source is a database to split.
type Source struct {
	Name string // for messages
	Path string // of a copy that nothing else uses: a split opens it for writing, and without a journal
}

// Rules say how the tables are divided.
type Rules struct {
	By     []string // TABLE.COLUMN: the column has the key of each row
	Copy   []string // TABLE: each database gets all rows
	Follow []string // TABLE.COLUMN=PARENT.COLUMN: a foreign key that the schema does not declare
}

// Config configures Run.
type Config struct {
	Sources []Source // at least one; all have the same schema
	Rules
	DatabaseOf func(key []byte) (string, error) // names the database of a key, or refuses the key
	Always     []string                         // databases that are made even if they get no rows
	Dir        string                           // exists, and gets the databases and temporary files; the caller removes it
	Progress   func(Progress)                   // may be nil; it must not block, and is called by one goroutine at a time
}

// Progress says how far a step is.
type Progress struct {
	Step        Step
	Done, Total int64
}

// Step is a part of a split, which counts its progress in its own unit.
type Step int

// The steps of a split.
const (
	Reading Step = iota // counts rows; the total grows with each source
	Writing             // counts databases
)

// Result describes the databases.
type Result struct {
	Tables    []Table    `json:"tables"`
	Databases []Database `json:"databases"`       // sorted by name
	Notes     []string   `json:"notes,omitempty"` // what the user must know, or what was not carried
}

// Table says what became of a table.
type Table struct {
	Name string `json:"name"`
	Rule string `json:"rule"` // such as "by tenant", "follows projects" or "copied to all"
	Rows int64  `json:"rows"`
}

// Database is one of the results.
type Database struct {
	Name  string `json:"name"`
	Path  string `json:"-"`    // the only file in its directory
	Rows  int64  `json:"rows"` // without those of copied tables
	Bytes int64  `json:"bytes"`
}

// splitter has the state of a split.
type splitter struct {
	Config
	schema    *schema // of the first source, with the plan
	spool     *spool
	spellings spellings
	seed      maphash.Seed
	tallies   []tally          // for each table, what the sources have; of a copied table, what each has
	counters  map[string]int64 // the highest of AUTOINCREMENT, by table
	read      Progress
}

// tally is the number and the checksum of rows, in any order.
type tally struct {
	rows int64
	sum  uint64
}

func (t *tally) add(seed maphash.Seed, row sqlconn.Row) {
	t.rows++
	t.sum += maphash.Bytes(seed, row)
}

// Run splits the sources. If it refuses them, the error says which flag of stead import would help.
func Run(ctx context.Context, config Config) (_ Result, err error) {
	defer func() { err = cmp.Or(context.Cause(ctx), err) }() // SQLite only says that it was interrupted
	s := &splitter{Config: config, seed: maphash.MakeSeed(), counters: make(map[string]int64), spellings: make(spellings)}
	defer s.spellings.close()
	if s.spool, err = newSpool(filepath.Join(config.Dir, "rows"), config.Always); err != nil {
		return Result{}, err
	}
	defer s.spool.close()
	for i, source := range config.Sources {
		if err := s.readSource(ctx, i); err != nil {
			return Result{}, fmt.Errorf("cannot split %s: %w", source.Name, err)
		}
	}
	if err := s.spool.flush(); err != nil {
		return Result{}, err
	}
	result, err := s.writeAll(ctx)
	if err != nil {
		return Result{}, err
	}
	for _, t := range s.schema.tables {
		result.Tables = append(result.Tables, Table{t.name, t.describe(), s.tallies[t.index].rows})
	}
	result.Notes = append(s.schema.notes(), result.Notes...)
	slices.SortFunc(result.Databases, func(a, b Database) int { return strings.Compare(a.Name, b.Name) })
	return result, nil
}

func (s *splitter) report(progress Progress) {
	if s.Progress != nil {
		s.Progress(progress)
	}
}
