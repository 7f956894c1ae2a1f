//go:build e2e && linux

package ordinary

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// tick is the unit of times in /proc/PID/stat.
const tick = 10 * time.Millisecond

// Fields of /proc/PID/stat, numbered as in proc(5). The time in the kernel follows each time in user mode.
const (
	fieldAfterName    = 3
	fieldOwnTime      = 14
	fieldChildrenTime = 16
)

// cost is what Linux has counted for some processes.
type cost struct {
	readBytes    int64 // rchar: by read(2) and its kin, also from sockets and from the page cache
	writtenBytes int64 // wchar: the same for write(2)
	diskBytes    int64 // write_bytes: the pages of files that were made dirty
	cpu          time.Duration
}

func (c cost) plus(other cost) cost {
	return cost{
		readBytes:    c.readBytes + other.readBytes,
		writtenBytes: c.writtenBytes + other.writtenBytes,
		diskBytes:    c.diskBytes + other.diskBytes,
		cpu:          c.cpu + other.cpu,
	}
}

func (c cost) negated() cost {
	return cost{readBytes: -c.readBytes, writtenBytes: -c.writtenBytes, diskBytes: -c.diskBytes, cpu: -c.cpu}
}

// costOfProcess leaves out the children of a running process. It adds up the threads, because /proc/PID/io includes ended children.
func costOfProcess(t *testing.T, pid int) cost {
	dir := fmt.Sprint("/proc/", pid)
	total := cost{cpu: cpuTime(t, dir, fieldOwnTime)}
	threads, err := filepath.Glob(dir + "/task/*/io")
	must(t, err)
	for _, thread := range threads {
		counters, err := os.ReadFile(thread)
		if err != nil {
			continue // the thread has ended
		}
		total = total.plus(parseIO(t, string(counters)))
	}
	return total
}

// costOfChildren reads the files that meter has saved in a directory.
func costOfChildren(t *testing.T, dir string) cost {
	total := parseIO(t, readFile(t, dir+"/io"))
	total.cpu = cpuTime(t, dir, fieldChildrenTime)
	return total
}

func parseIO(t *testing.T, text string) cost {
	counters := make(map[string]int64)
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		counters[name] = parseNumber(t, value)
	}
	return cost{readBytes: counters["rchar"], writtenBytes: counters["wchar"], diskBytes: counters["write_bytes"]}
}

func cpuTime(t *testing.T, dir string, field int) time.Duration {
	_, afterName, _ := strings.Cut(readFile(t, dir+"/stat"), ") ")
	times := strings.Fields(afterName)[field-fieldAfterName:]
	return time.Duration(parseNumber(t, times[0])+parseNumber(t, times[1])) * tick
}

func parseNumber(t *testing.T, text string) int64 {
	number, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	must(t, err)
	return number
}
