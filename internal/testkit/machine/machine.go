// Package machine describes the machine on which a benchmark runs: its cores, its load, and how fast its disk syncs.
package machine

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
)

const (
	// quietLoadMax is the highest load average of a machine that does nothing else. It allows for the build of the benchmarks.
	quietLoadMax = 1.0
	// loadBeforeVariable has the load average from before the benchmarks. Those that run again in namespaces of their own
	// inherit it, so that their own preparations do not count.
	loadBeforeVariable = "BENCH_LOAD_BEFORE"
)

// NoteLoadBefore notes the load average, and warns if the machine is busy: figures mean little then.
func NoteLoadBefore() {
	if os.Getenv(loadBeforeVariable) != "" {
		return
	}
	_ = os.Setenv(loadBeforeVariable, loadAverage()) // fails only for an invalid name
	if warning := busyWarning(); warning != "" {
		fmt.Fprintln(os.Stderr, warning)
	}
}

// Describe returns the lines that go with every table.
func Describe() string {
	return strings.TrimSpace(fmt.Sprintf("%d cores, load average %s before the benchmarks and %s now\n%s",
		runtime.NumCPU(), os.Getenv(loadBeforeVariable), loadAverage(), busyWarning()))
}

// busyWarning returns "" unless the machine was busy before the benchmarks.
func busyWarning() string {
	before, err := strconv.ParseFloat(os.Getenv(loadBeforeVariable), 64)
	if err != nil || before <= quietLoadMax {
		return ""
	}
	return fmt.Sprintf("WARNING: the machine was busy before the benchmarks began (load average %.2f). Measure again when it is below %g.",
		before, quietLoadMax)
}

// loadAverage returns that of the last minute. It is known only on Linux.
func loadAverage() string {
	text, _ := os.ReadFile("/proc/loadavg")
	minute, _, _ := strings.Cut(string(text), " ")
	return cmp.Or(minute, "unknown")
}
