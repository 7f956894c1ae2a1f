//go:build bench && linux

package bench

import (
	"bufio"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/tests/cluster"
)

// pids returns the system's processes, and their descendants.
func (s system) pids() (all []int) {
	for _, process := range s.processes {
		all = append(all, process.PID())
	}
	for i := 0; i < len(all); i++ {
		all = append(all, cluster.ChildrenOf(all[i])...)
	}
	return all
}

// cpu returns the time that the system's processes have used. The ticks of cpuOf are too coarse for short turns.
func (s system) cpu(t *testing.T) (sum time.Duration) {
	for _, pid := range s.pids() {
		var used unix.Timespec
		if err := unix.ClockGettime(int32(^pid<<3|2), &used); err != nil { // see clock_getcpuclockid(3)
			t.Fatal(err)
		}
		sum += time.Duration(used.Nano())
	}
	return sum
}

// counted has system calls, context switches and allocations for each request; "-": they are not known.
type counted struct{ calls, switches, allocations string }

// count counts what the system does during a load, which returns its number of requests. Counting slows the system, so no time is taken.
func (s system) count(t *testing.T, load func() int) counted {
	c := counted{"-", "-", "-"}
	stopAllocations, stopEvents := cluster.CountAllocations(t, s.metrics), startPerf(t, s.pids(), "raw_syscalls:sys_enter", "context-switches")
	requests := float64(load())
	if events := stopEvents(); len(events) == 2 {
		c.calls, c.switches = fmt.Sprintf("%.1f", events[0]/requests), fmt.Sprintf("%.2f", events[1]/requests)
	}
	if allocations := stopAllocations(); allocations > 0 {
		c.allocations = fmt.Sprintf("%.0f", allocations/requests)
	}
	return c
}

// startPerf counts events of the kernel. stop returns none if perf is not installed, or if the user may not count them.
func startPerf(t *testing.T, pids []int, events ...string) (stop func() []float64) {
	list := strings.ReplaceAll(strings.Trim(fmt.Sprint(pids), "[]"), " ", ",")
	perf := exec.CommandContext(t.Context(), "perf", "stat", "-x,", "-e", strings.Join(events, ","), "-p", list, "--", "sh", "-c", "echo; cat")
	var report strings.Builder
	perf.Stderr = &report
	input, _ := perf.StdinPipe() // Start has the errors
	output, _ := perf.StdoutPipe()
	if perf.Start() != nil {
		return func() []float64 { return nil }
	}
	_, _ = bufio.NewReader(output).ReadString('\n') // perf counts from the start of its command
	return func() (counts []float64) {
		_, _ = input.Close(), perf.Wait() // after an error, the report has no counts
		for line := range strings.Lines(report.String()) {
			first, _, _ := strings.Cut(line, ",")
			if count, err := strconv.ParseFloat(first, 64); err == nil {
				counts = append(counts, count)
			}
		}
		return counts
	}
}
