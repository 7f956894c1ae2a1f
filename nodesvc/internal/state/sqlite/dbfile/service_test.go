//go:build linux

package dbfile

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/tests/cluster"
)

var transcript = flag.Bool("transcript", false, "log what the services do")

// service is another process with SQLite connections. SQLite's locks only work between processes.
type service struct {
	t       testing.TB
	command *exec.Cmd
	input   io.Writer
	output  *bufio.Reader
}

func startService(t testing.TB) *service {
	t.Helper()
	command := exec.Command(cluster.Python(t), "-S", "testdata/service.py")
	input, err := command.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		input.Close()
		_ = command.Wait()
	})
	return &service{t: t, command: command, input: input, output: bufio.NewReader(output)}
}

// kill ends the service as a crash does.
func (s *service) kill() error {
	if err := s.command.Process.Kill(); err != nil {
		return err
	}
	_, err := s.output.ReadByte() // its locks are gone when its output is closed
	if err != io.EOF {
		return fmt.Errorf("the service has not ended: %w", err)
	}
	_ = s.command.Wait()
	return nil
}

// call sends a line to the service and returns the result as JSON.
func (s *service) call(arguments map[string]any) (string, error) {
	s.t.Helper()
	line, err := json.Marshal(arguments)
	if err != nil {
		s.t.Fatal(err)
	}
	if *transcript {
		s.t.Logf("%d: %s", s.command.Process.Pid, line)
	}
	if _, err := fmt.Fprintf(s.input, "%s\n", line); err != nil {
		s.t.Fatal(err)
	}
	if line, err = s.output.ReadBytes('\n'); err != nil {
		s.t.Fatalf("the service has ended: %v", err)
	}
	var response struct {
		Result json.RawMessage
		Error  string
	}
	if err := json.Unmarshal(line, &response); err != nil {
		s.t.Fatal(err)
	}
	if response.Error != "" {
		return "", errors.New(response.Error)
	}
	return string(response.Result), nil
}

// connection is one of the service's connections to a database.
type connection struct {
	service *service
	name    string
}

var connectionCount int

func (s *service) connect(path string, busyTimeout time.Duration) connection {
	s.t.Helper()
	connectionCount++
	c := connection{s, fmt.Sprint(connectionCount)}
	if _, err := s.call(map[string]any{"name": c.name, "path": path, "timeout": busyTimeout.Seconds()}); err != nil {
		s.t.Fatal(err)
	}
	return c
}

func (c connection) try(sql string, parameters ...any) (string, error) {
	c.service.t.Helper()
	return c.service.call(map[string]any{"name": c.name, "sql": sql, "parameters": append([]any{}, parameters...)})
}

func (c connection) do(sql string, parameters ...any) string {
	c.service.t.Helper()
	result, err := c.try(sql, parameters...)
	if err != nil {
		c.service.t.Fatalf("%s: %v", sql, err)
	}
	return result
}

func (c connection) want(sql, result string) {
	c.service.t.Helper()
	if got := c.do(sql); got != result {
		c.service.t.Fatalf("%s returns %s, want %s", sql, got, result)
	}
}

func (c connection) close() {
	c.service.t.Helper()
	if _, err := c.service.call(map[string]any{"name": c.name}); err != nil {
		c.service.t.Fatal(err)
	}
}

// dump returns a digest of all that is in the database.
func (c connection) dump() string {
	c.service.t.Helper()
	digest, err := c.service.call(map[string]any{"name": c.name, "dump": true})
	if err != nil {
		c.service.t.Fatalf("cannot read the whole database: %v", err)
	}
	return digest
}

// copyOf is a database as replicas have it: built from changes alone.
type copyOf struct {
	pageSize int
	pages    [][]byte

	allowsDoubt bool
}

func (c *copyOf) PageSize() int     { return c.pageSize }
func (c *copyOf) PageCount() uint32 { return uint32(len(c.pages)) }
func (c *copyOf) ReadPage(number uint32, dst []byte) error {
	copy(dst, c.pages[number-1])
	return nil
}

func (c *copyOf) apply(changes *Changes) error {
	pages := make([][]byte, changes.PageCount())
	copy(pages, c.pages)
	for _, number := range changes.Numbers() {
		pages[number-1] = make([]byte, changes.PageSize())
		if err := changes.ReadPage(number, pages[number-1]); err != nil {
			return err
		}
	}
	if err := changes.Check(); err != nil {
		return err
	}
	c.pageSize, c.pages = changes.PageSize(), pages
	return nil
}

func (c *copyOf) clone() *copyOf {
	return &copyOf{pageSize: c.pageSize, pages: append([][]byte{}, c.pages...)}
}

func (c *copyOf) judge(changes *Changes, isRequested bool) (doubt string, err error) {
	if !changes.IsSuspect() || len(c.pages) == 0 {
		return "", nil
	}
	return changes.Judge(c, isRequested)
}

// follow applies what has changed, as often as it changes while it is read.
func (c *copyOf) follow(t testing.TB, f *File) (hasChanged bool) {
	t.Helper()
	for {
		changes, err := f.Changes(patientWait)
		if err != nil {
			t.Fatal(err)
		}
		if changes == nil {
			return false
		}
		if doubt, err := c.judge(changes, c.allowsDoubt); err != nil && !errors.Is(err, dbformat.ErrChanged) || doubt != "" && !c.allowsDoubt {
			t.Fatalf("a write counts as damage: %q, %v", doubt, err)
		}
		if err := c.apply(changes); errors.Is(err, dbformat.ErrChanged) {
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		f.Accept(changes)
		return true
	}
}

// check fails unless the copy is what the connection sees.
func (c *copyOf) check(t testing.TB, live connection) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "copy.db")
	if err := btree.Check(c); err != nil {
		t.Fatal(err)
	}
	if _, err := Create(path, 0, c); err != nil {
		t.Fatal(err)
	}
	read := live.service.connect(path, time.Second)
	defer read.close()
	read.want("PRAGMA integrity_check", `[["ok"]]`)
	if read.dump() != live.dump() {
		t.Fatal("the copy differs from the database")
	}
}
