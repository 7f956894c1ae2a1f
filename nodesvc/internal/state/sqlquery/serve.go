package sqlquery

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"syscall"
	"unicode/utf8"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlvalue"
)

const (
	// helperName is the name in argv by which the binary knows that it is a helper.
	helperName = "stead-sql"
	// niceness gives a helper a tenth of the CPU time of a busy thread of the service. With less, statements would starve.
	niceness = 10
	stackMax = 64 << 20 // bytes
	// memoryMargin is how many bytes a helper may take besides api.QueryMemoryMax, so that SQLite usually meets its own limit first.
	memoryMargin = 16 << 20
)

// canHelp says that the binary would be a helper if it was started as one, instead of doing its own work again.
var canHelp atomic.Bool

// RunHelper does not return if a Runner has started this process. A program that uses one calls it first in main.
func RunHelper() {
	canHelp.Store(true)
	if os.Args[0] != helperName {
		return
	}
	// Queries work without these two. The process is alone in its group, which names all its threads.
	_ = syscall.Setpriority(syscall.PRIO_PGRP, os.Getpid(), niceness)
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)
	debug.SetMaxStack(stackMax)
	if err := serve(newLink(os.Stdin, os.Stdout)); !errors.Is(err, io.EOF) {
		os.Exit(1)
	}
	os.Exit(0)
}

// serve runs one statement after another.
func serve(l link) error {
	tls := libc.NewTLS()
	if err := initialize(tls); err != nil {
		return err
	}
	limit, err := newMemoryLimit()
	if err != nil {
		return err
	}
	l.send(frameReady, nil)
	for {
		_, query, err := l.receive(nil)
		if err != nil {
			return err
		}
		database = remoteFile{link: l, size: int64(binary.BigEndian.Uint64(query)), window: database.window}
		if _, database.window, err = l.receive(database.window); err != nil {
			return err
		}
		if err := limit.set(); err != nil {
			return err
		}
		var end []byte
		if problem := execute(tls, string(query[8:]), l, limit); problem != nil {
			end, _ = json.Marshal(problem) // cannot fail
		}
		l.send(frameEnd, end)
	}
}

// initialize prepares SQLite for this process. Its limit of memory works only if it counts allocations.
func initialize(tls *libc.TLS) error {
	arguments := libc.NewVaList(int32(1))
	defer libc.Xfree(tls, arguments)
	if sqlite3.Xsqlite3_config(tls, sqlite3.SQLITE_CONFIG_SINGLETHREAD, 0) != sqlite3.SQLITE_OK ||
		sqlite3.Xsqlite3_config(tls, sqlite3.SQLITE_CONFIG_MEMSTATUS, arguments) != sqlite3.SQLITE_OK ||
		sqlite3.Xsqlite3_initialize(tls) != sqlite3.SQLITE_OK {
		return errors.New("cannot initialize SQLite")
	}
	sqlite3.Xsqlite3_hard_heap_limit64(tls, api.QueryMemoryMax)
	replaceFileSystems(tls)
	return nil
}

// execute runs a statement on the database, and sends its result.
func execute(tls *libc.TLS, sql string, l link, limit memoryLimit) *api.Problem {
	c := &connection{tls: tls, limit: limit}
	defer c.close()
	if problem := c.open(); problem != nil {
		return problem
	}
	if problem := c.prepare(sql); problem != nil {
		return problem
	}
	columns, problem := c.columns()
	if problem != nil {
		return problem
	}
	names, _ := json.Marshal(columns) // cannot fail
	if len(names) > frameMax {
		return tooLarge("the names of the columns have more than %d KiB", frameMax>>10)
	}
	l.send(frameColumns, names)
	return sendRows(c, len(columns), &rowWriter{link: l})
}

func sendRows(c *connection, columns int, w *rowWriter) *api.Problem {
	for rows := 0; ; rows++ {
		hasRow, problem := c.step()
		switch {
		case problem != nil:
			return problem
		case !hasRow && rows == 0:
			return nil
		case !hasRow:
			w.pending = append(w.pending, "]]"...)
			return w.flush()
		case rows == api.QueryRowsMax:
			return tooLarge("the result has more than %d rows", api.QueryRowsMax)
		case rows == 0:
			w.pending = append(w.pending, "[["...)
		default:
			w.pending = append(w.pending, "],["...)
		}
		if problem := sendRow(c, columns, w); problem != nil {
			return problem
		}
	}
}

func sendRow(c *connection, columns int, w *rowWriter) (problem *api.Problem) {
	for column := 0; column < columns && problem == nil; column++ {
		if column > 0 {
			w.pending = append(w.pending, ',')
		}
		if problem = c.writeValue(w, int32(column)); problem == nil {
			problem = w.flushIfLarge()
		}
	}
	return problem
}

// rowWriter sends the JSON of the rows in frames.
type rowWriter struct {
	link    link
	pending []byte
	sent    int
}

// writeInParts writes a text or blob. Its JSON can be six times as large, and is never in memory as a whole.
func (w *rowWriter) writeInParts(form sqlvalue.Form, value []byte) *api.Problem {
	const partSize = 16 << 10
	w.pending = append(w.pending, form.Begin...)
	for len(value) > 0 {
		end := min(partSize, len(value))
		for end < min(partSize+utf8.UTFMax, len(value)) && !utf8.RuneStart(value[end]) {
			end++
		}
		w.pending, value = form.AppendPart(w.pending, value[:end]), value[end:]
		if problem := w.flushIfLarge(); problem != nil {
			return problem
		}
	}
	w.pending = append(w.pending, form.End...)
	return nil
}

func (w *rowWriter) flushIfLarge() *api.Problem {
	if len(w.pending) < frameMax/2 {
		return nil
	}
	return w.flush()
}

func (w *rowWriter) flush() *api.Problem {
	if w.sent += len(w.pending); w.sent > api.QueryResultMax {
		return tooLarge("the result has more than %d MiB as JSON", api.QueryResultMax>>20)
	}
	for part := range slices.Chunk(w.pending, frameMax) {
		w.link.send(frameRows, part)
	}
	w.pending = w.pending[:0]
	return nil
}

func tooLarge(format string, args ...any) *api.Problem {
	return api.NewProblem(api.CodeQueryTooLarge, format, args...).WithNext("select less, or work on a copy: stead export KEY")
}
