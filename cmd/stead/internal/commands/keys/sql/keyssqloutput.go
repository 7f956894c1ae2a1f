package sql

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"unique"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/sqlvalue"
)

// rowPrinter prints the result of stead keys sql in one format.
type rowPrinter interface {
	columns(names []string) error
	rows(key string, rows api.QueryRows) error
	failure(api.QueryEvent)
	// end prints the rest. incomplete says why the result is not whole, if so.
	end(progress api.QueryProgress, incomplete error) error
	// printsToTerminal reports whether rows appear on the terminal as they come, where a progress bar would get between them.
	printsToTerminal() bool
}

func newRowPrinter(format string, s *connection.Session, out *bufio.Writer, withKey bool) (rowPrinter, error) {
	to := rowOutput{out, withKey, output.NewProgressLine(s.Out.Stdout()).Width() > 0}
	switch format {
	case output.AsKeys:
		return &keysPrinter{print: s.Out.PrintKeys}, nil
	case output.AsTable:
		return &tablePrinter{rowOutput: to}, nil
	case output.AsCSV:
		return &csvPrinter{to}, nil
	case output.AsJSON:
		return &jsonPrinter{rowOutput: to}, nil
	default:
		return nil, exit.Usage("--output is table, json, csv or keys, not %q", format)
	}
}

// rowOutput is what the formats share.
type rowOutput struct {
	out        *bufio.Writer // keeps its first error, so only the last write of each method is checked
	withKey    bool          // as the first column
	isTerminal bool
}

func (o rowOutput) printsToTerminal() bool { return o.isTerminal }
func (o rowOutput) failure(api.QueryEvent) {}

func (o rowOutput) header(names []string) (row []sqlvalue.Value) {
	if o.withKey {
		names = append([]string{"key"}, names...)
	}
	for _, name := range names {
		row = append(row, sqlvalue.Value{Kind: sqlvalue.Text, Data: name})
	}
	return row
}

// eachRow calls use with each row of a key, which is valid until use returns.
func (o rowOutput) eachRow(key string, rows api.QueryRows, use func([]sqlvalue.Value) error) error {
	var first, values, row []sqlvalue.Value
	if o.withKey {
		first = append(first, keyValue(key))
	}
	return decodeRows(rows, &values, func() error {
		row = append(append(row[:0], first...), values...)
		return use(row)
	})
}

// decodeRows decodes one row after another into target, and calls use after each.
func decodeRows(rows api.QueryRows, target any, use func() error) error {
	decoder := json.NewDecoder(bytes.NewReader(rows))
	_, err := decoder.Token()
	for err == nil && decoder.More() {
		if err = decoder.Decode(target); err == nil {
			err = use()
		}
	}
	return err
}

func keyValue(encoded string) sqlvalue.Value {
	key, _ := api.DecodeKey(encoded) // a node has encoded it
	return sqlvalue.Value{Kind: sqlvalue.Text, Data: string(key)}
}

// tableBytesMax is about how much memory a table takes. A longer result is printed as several tables, with one header.
const tableBytesMax = 32 << 20

// tablePrinter aligns the rows, and sorts them by their key.
type tablePrinter struct {
	rowOutput
	table output.Table
	bytes int
}

func (p *tablePrinter) printsToTerminal() bool { return false }

func (p *tablePrinter) columns(names []string) error {
	p.table.Header = p.cells(p.header(names))
	return nil
}

func (p *tablePrinter) cells(row []sqlvalue.Value) []string {
	const overhead = 64 // bytes of memory for a cell, also while the table is aligned
	cells := make([]string, len(row))
	for i, value := range row {
		cells[i] = value.Cell()
		p.bytes += len(cells[i]) + overhead
	}
	return cells
}

func (p *tablePrinter) rows(key string, rows api.QueryRows) error {
	return p.eachRow(key, rows, func(row []sqlvalue.Value) error {
		if p.table.Rows = append(p.table.Rows, p.cells(row)); p.bytes > tableBytesMax {
			return p.flush()
		}
		return nil
	})
}

func (p *tablePrinter) flush() error {
	full := p.table
	if p.table, p.bytes = (output.Table{}), 0; p.withKey {
		slices.SortStableFunc(full.Rows, func(a, b []string) int { return cmp.Compare(a[0], b[0]) })
	}
	return full.Write(p.out)
}

func (p *tablePrinter) end(api.QueryProgress, error) error { return p.flush() }

// keysPrinter prints the keys that have a row, at the end.
type keysPrinter struct {
	rowOutput
	print func([]string) error
	keys  []string
}

func (p *keysPrinter) columns([]string) error { return nil }

func (p *keysPrinter) rows(key string, rows api.QueryRows) error {
	if bytes.Count(rows, []byte("[")) > 1 { // the list, and a row in it
		p.keys = append(p.keys, key)
	}
	return nil
}

func (p *keysPrinter) end(api.QueryProgress, error) error {
	return p.print(slices.Sorted(slices.Values(p.keys)))
}

// csvPrinter prints each row as it comes.
type csvPrinter struct{ rowOutput }

func (p *csvPrinter) columns(names []string) error { return p.row(p.header(names)) }

func (p *csvPrinter) rows(key string, rows api.QueryRows) error { return p.eachRow(key, rows, p.row) }

func (p *csvPrinter) row(row []sqlvalue.Value) error {
	line := sqlvalue.AppendCSVRow(p.out.AvailableBuffer(), row)
	if p.isTerminal {
		line = []byte(sqlvalue.Escape(string(line)))
	}
	_, err := p.out.Write(append(line, '\n'))
	return err
}

func (p *csvPrinter) end(api.QueryProgress, error) error { return nil }

// jsonPrinter prints one object, with each row on a line of its own as it comes. Only the failures wait in memory.
type jsonPrinter struct {
	rowOutput
	hasColumns, hasRows bool
	failures            []queryFailure
}

// queryFailure is a key that has failed, or slots that could not be asked.
type queryFailure struct {
	Key   string     `json:"key,omitempty"`
	Slots []api.Slot `json:"slots,omitempty"`
	Code  api.Code   `json:"code"`
	Error string     `json:"error"`
}

func (p *jsonPrinter) columns(names []string) error {
	p.hasColumns = true
	line := []byte(`{"columns":[`)
	for i, name := range p.header(names) {
		if i > 0 {
			line = append(line, ',')
		}
		line = sqlvalue.AppendText(line, []byte(name.Data))
	}
	_, err := p.out.Write(append(line, `],"rows":[`...))
	return err
}

func (p *jsonPrinter) rows(key string, rows api.QueryRows) error {
	var row json.RawMessage
	return decodeRows(rows, &row, func() error {
		line := p.out.AvailableBuffer()
		if p.hasRows {
			line = append(line, ',')
		}
		if line, p.hasRows = append(line, "\n["...), true; p.withKey {
			line = append(sqlvalue.AppendText(line, []byte(key)), ',')
		}
		_, err := p.out.Write(append(line, row[1:]...))
		return err
	})
}

func (p *jsonPrinter) failure(event api.QueryEvent) {
	detail := unique.Make(event.Error.Detail).Value() // many keys fail for the same reason
	p.failures = append(p.failures, queryFailure{event.Key, event.Slots, event.Error.Code, detail})
}

func (p *jsonPrinter) end(progress api.QueryProgress, incomplete error) error {
	if !p.hasColumns {
		_ = p.columns(nil)
	}
	summary := struct {
		Keys            int            `json:"keys"`
		WithoutDatabase int            `json:"without_database"`
		Failures        []queryFailure `json:"failures"`
		Complete        bool           `json:"complete"`
		Error           string         `json:"error,omitempty"`
	}{Keys: progress.Keys, WithoutDatabase: progress.WithoutDatabase, Failures: append([]queryFailure{}, p.failures...), Complete: incomplete == nil}
	if incomplete != nil {
		summary.Error = incomplete.Error()
	}
	fields, err := json.Marshal(summary)
	if err == nil {
		_, err = fmt.Fprintf(p.out, "\n],%s\n", sqlvalue.Escape(string(fields[1:])))
	}
	return err
}
