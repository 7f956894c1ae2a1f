// Package sql has stead keys sql, and the formats in which it prints rows.
package sql

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/sqlvalue"
	"github.com/stead-io/stead/internal/terminal"
)

const keysSQLLong = `Run one SQL statement on the SQLite database of a key, or with --all on that of each key. Then the key is the first column.
The statement reads the replicated state, and can only read. It does not use the service or wake a program.

For each key a statement may take 10 s and 256 MiB of memory, and return 1,000,000 rows, 64 MiB, and values of 16 MiB. A key that
exceeds a limit fails, and none of its rows is printed. With --all, the keys that fail and the slots that cannot be asked are named on
stderr, the other keys are printed, and the exit code is 1.

In CSV, a text that a spreadsheet would take for a formula gets an apostrophe in front. JSON has the exact values.

  value              CSV       JSON
  NULL               empty     null
  empty text         ""        ""
  infinity           Inf       {"real":"Inf"}
  blob               x'00ff'   {"blob_hex":"00ff"}
  text, not UTF-8    as it is  {"text_hex":"61ff"}

In CSV, a NULL in the only column is "". In JSON, keys are percent-encoded, and integers can use all 64 bits. The field "complete" says
whether all keys have succeeded, and "failures" lists the others.

With --all, keys come in no order, and are read at different moments. A key also fails if its result has other columns than most results.
The node logs who has sent a statement, but not its text.

SQLite runs in separate processes of low priority, named stead-sql, each of which uses less than 350 MiB. A node serves four queries at
once, and further ones wait for up to a minute. To buffer results, the sidecar uses up to about 100 MiB for each query, and a member up to
128 MiB for all queries together.

Stead's SQLite has FTS5, R-trees and JSON. It lacks FTS3, FTS4, and the functions and collations that your service defines. If you need
one of these, get the database with "stead export KEY".`

const keysSQLExample = `  stead keys sql acme 'SELECT * FROM notes LIMIT 10'
  stead keys sql --all 'PRAGMA user_version'
  stead keys sql --all -o csv 'SELECT count(*) AS notes FROM notes' > notes.csv`

// sqlFlags are the flags of stead keys sql.
type sqlFlags struct {
	all, isHex               bool
	prefix, database, output string
	timeout                  time.Duration
}

// Command returns stead keys sql.
func Command(o *connection.Flags) *cobra.Command {
	var f sqlFlags
	command := &cobra.Command{
		Use: "sql {KEY | --all} STATEMENT", Short: "Query the SQLite database of a key, or those of all keys", Long: keysSQLLong,
		Example: keysSQLExample, Args: cobra.RangeArgs(1, 2), ValidArgsFunction: cobra.NoFileCompletions,
	}
	command.RunE = o.Run(func(s *connection.Session, args []string) error {
		query, err := f.query(args)
		if err != nil {
			return err
		}
		out := bufio.NewWriter(s.Out.Stdout())
		if f.output == output.AsCSV {
			out.Reset(terminal.ForData(s.Out.Stdout()))
		}
		printer, err := newRowPrinter(f.output, s, out, f.all)
		if err != nil {
			return err
		}
		return (&sqlRun{session: s, out: out, printer: printer, line: s.Out.Progress()}).run(query)
	})
	flags := command.Flags()
	flags.BoolVar(&f.all, "all", false, "query each key")
	flags.StringVar(&f.prefix, "prefix", "", "with --all, only the keys that begin with this `text`")
	flags.BoolVar(&f.isHex, "hex", false, "the key or prefix is in hex")
	flags.StringVar(&f.database, "database", "", "`name` of the database, if a key has several; the error without it lists them")
	flags.DurationVar(&f.timeout, "timeout", api.QueryTimeoutDefault, "how long the statement may take for each key; at most 5m")
	flags.StringVarP(&f.output, "output", "o", output.AsTable, "table, json, csv, or keys: those that have a row, as --file reads them")
	cli.CompleteWords(command, "output", output.AsTable, output.AsJSON, output.AsCSV, output.AsKeys)
	return command
}

func (f sqlFlags) query(args []string) (query api.KeyQuery, err error) {
	sql, keyText := args[len(args)-1], f.prefix
	switch {
	case f.all != (len(args) == 1):
		return query, exit.Usage("give either a KEY or --all, and one statement in quotes")
	case f.prefix != "" && !f.all:
		return query, exit.Usage("--prefix needs --all")
	case f.timeout <= 0 || f.timeout > api.QueryTimeoutMax:
		return query, exit.Usage("--timeout must be positive, and at most %v", api.QueryTimeoutMax)
	case !utf8.ValidString(sql):
		return query, exit.Usage("the statement is not UTF-8; write other bytes as x'ff'")
	case !f.all:
		keyText = args[0]
	}
	key, err := cli.ParseKey(keyText, f.isHex)
	if err != nil {
		return query, err
	}
	if len(key) == 0 && !f.all || len(key) > api.KeyLengthMax {
		return query, exit.Usage("a key has 1 to %d bytes", api.KeyLengthMax)
	}
	query = api.KeyQuery{SQL: sql, Key: api.EncodeKey(key), All: f.all, Database: f.database, Timeout: api.Duration(f.timeout)}
	if f.all {
		query.Key, query.Prefix = "", query.Key
	}
	if problem := query.Validate(); problem != nil {
		return query, exit.AsUsage(problem)
	}
	return query, nil
}

// sqlRun is a query in progress.
type sqlRun struct {
	session *connection.Session
	out     *bufio.Writer
	printer rowPrinter
	line    *output.ProgressLine

	hasEvents    bool
	progress     api.QueryProgress
	missingSlots int
	next         string // the advice of the first failure that has one
}

func (r *sqlRun) run(query api.KeyQuery) error {
	ctx := r.session.Context()
	err := r.session.Client.QueryKeys(ctx, query, r.handle)
	if err != nil && ctx.Err() != nil { // not the fault of the members
		err = fmt.Errorf("the query was stopped: %w", context.Cause(ctx))
	}
	r.line.End()
	if !r.hasEvents {
		return err
	}
	if err == nil {
		err = r.verdict()
	}
	if failed := errors.Join(r.printer.end(r.progress, err), r.out.Flush()); failed != nil {
		return fmt.Errorf("cannot print the result: %w", failed)
	}
	return err
}

func (r *sqlRun) handle(event api.QueryEvent) error {
	r.hasEvents = true
	switch {
	case event.Columns != nil:
		return r.printer.columns(event.Columns)
	case event.Rows != nil:
		return r.printer.rows(event.Key, event.Rows)
	case event.Error != nil:
		r.failure(event)
	case event.Progress != nil:
		if r.progress = *event.Progress; !r.progress.Done && !r.printer.printsToTerminal() {
			r.line.Show(r.progress.SlotsDone, r.progress.Slots, ", "+output.Plural(r.progress.Keys+r.progress.FailedKeys, "key"))
		}
		return r.out.Flush()
	}
	return nil
}

func (r *sqlRun) failure(event api.QueryEvent) {
	r.printer.failure(event)
	r.line.End()
	if r.next == "" {
		r.next = event.Error.Next
	}
	why := sqlvalue.Escape(event.Error.Error())
	if r.missingSlots += len(event.Slots); event.Key != "" {
		r.session.Out.Say("key %s: %s", keyValue(event.Key).Cell(), why)
	} else {
		r.session.Out.Say("cannot ask %s (%s): %s", output.Plural(len(event.Slots), "slot"), slotRanges(event.Slots), why)
	}
}

// verdict returns an error unless each key has a result.
func (r *sqlRun) verdict() error {
	p := r.progress
	if p.WithoutDatabase > 0 {
		r.session.Out.Say("left out %s without a database", output.Plural(p.WithoutDatabase, "key"))
	}
	failed := fmt.Sprintf("the query has failed for %d of %s", p.FailedKeys, output.Plural(p.Keys+p.FailedKeys, "key"))
	missing := fmt.Sprintf("the keys of %s may be missing", output.Plural(r.missingSlots, "slot"))
	switch {
	case p.FailedKeys > 0 && r.missingSlots > 0:
		return exit.WithAdvice(errors.New(failed+", and "+missing), "see what is wrong: stead doctor")
	case r.missingSlots > 0:
		return exit.WithAdvice(errors.New(missing), "see what is wrong: stead doctor")
	case p.FailedKeys > 0:
		return exit.WithAdvice(errors.New(failed), r.next)
	case p.Keys == 0:
		r.session.Out.Say("found no key with a database")
	}
	return nil
}

// slotRanges returns slots, which are in order, as in "1-3, 7".
func slotRanges(slots []api.Slot) string {
	var text []byte
	for i, slot := range slots {
		follows, isFollowed := i > 0 && slots[i-1]+1 == slot, i+1 < len(slots) && slots[i+1] == slot+1
		switch {
		case i == 0:
			text = fmt.Appendf(text, "%d", slot)
		case !follows:
			text = fmt.Appendf(text, ", %d", slot)
		case !isFollowed:
			text = fmt.Appendf(text, "-%d", slot)
		}
	}
	return string(text)
}
