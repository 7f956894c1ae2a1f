//go:build linux && !race

package sqlquery

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
)

// peakOf returns the most memory that a process has had resident, in MiB.
func peakOf(t *testing.T, pid int) (size int) {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	if _, scanErr := fmt.Sscan(rest, &size); scanErr != nil {
		t.Fatal(err, scanErr)
	}
	return size >> 10
}

func TestMemoryIsBounded(t *testing.T) {
	tier.Long(t)
	_, content := written(t, "CREATE TABLE t (a)")
	run := func(t *testing.T, sql, want string) {
		h, err := startHelper(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer h.stop()
		_ = syscall.Setpriority(syscall.PRIO_PGRP, h.process.PID(), 0) // only root may; a nice helper needs minutes on a busy machine
		before := peakOf(t, h.process.PID())
		problem, err := h.exchange(queryOf(content, sql), &Result{})
		if err != nil || problem == nil || problem.Code != api.CodeQueryTooLarge || !strings.Contains(problem.Detail, want) {
			t.Fatalf("%.100s: %v, %v; want %q", sql, problem, err, want)
		}
		if grown := peakOf(t, h.process.PID()) - before; grown > (api.QueryMemoryMax+2*memoryMargin)>>20 {
			t.Errorf("%.100s has taken %d MiB", sql, grown)
		}
	}
	f := func(name, sql, want string) { t.Run(name, func(t *testing.T) { run(t, sql, want) }) }
	const memory = "256 MiB of memory"
	f("sort", endless+"SELECT zeroblob(2100) || n FROM c ORDER BY n % 7", memory) // the allocator doubles these
	f("distinct", endless+"SELECT count(DISTINCT zeroblob(500) || n) FROM c", memory)
	f("concat", endless+"SELECT group_concat(zeroblob(1e6)) FROM (SELECT n FROM c LIMIT 600)", memory)
	f("row", "SELECT "+strings.Repeat("CAST(zeroblob(16e6) AS TEXT), ", 12)+"1", "more than 64 MiB")
}

// With the race detector, a nice helper on a busy machine needs minutes to reach these limits.
func TestTooLarge(t *testing.T) {
	tier.Long(t)
	_, content := written(t, schema)
	r := newRunner(t)
	f := func(message string, statements ...string) {
		t.Helper()
		for _, sql := range statements {
			result, err := r.Run(t.Context(), queryOf(content, sql))
			if api.CodeOf(err) != api.CodeQueryTooLarge || !strings.Contains(err.Error(), message) || result.Rows != nil {
				t.Errorf("%s: %.100s, %v; want %q", sql, result.Rows, err, message)
			}
		}
	}
	f("256 MiB of memory", "SELECT randomblob(1e9)", "SELECT zeroblob(1e9)", "SELECT length(printf('%.*c', 9e8, 'x'))",
		endless+"SELECT n, zeroblob(1e6) || n FROM c ORDER BY n % 7")
	f("more than 16 MiB", "SELECT zeroblob(17e6)")
	f("more than 64 MiB", endless+"SELECT zeroblob(1e6) FROM c")
	f("more than 1000000 rows", endless+"SELECT n FROM c CROSS JOIN notes")
	if result, err := r.Run(t.Context(), queryOf(content, "SELECT count(*) FROM notes")); err != nil || string(result.Rows) != "[[1500]]" {
		t.Errorf("afterwards: %s, %v", result.Rows, err)
	}
}

func TestLargeValues(t *testing.T) {
	tier.Long(t)
	_, content := written(t, "CREATE TABLE t (a)")
	const count = 700_000
	result, err := newRunner(t).Run(t.Context(), queryOf(content, fmt.Sprintf(
		"SELECT a, CAST(a AS BLOB), a || x'ff' FROM (SELECT replace(hex(zeroblob(%d)), '00', 'a€😀ß') a)", count)))
	inHex := strings.Repeat("61e282acf09f9880c39f", count)
	want := `[["` + strings.Repeat("a€😀ß", count) + `",{"blob_hex":"` + inHex + `"},{"text_hex":"` + inHex + `ff"}]]`
	if err != nil || string(result.Rows) != want {
		t.Errorf("%d bytes, %v; want %d", len(result.Rows), err, len(want))
	}
}
