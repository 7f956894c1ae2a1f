// Package hugepages has Linux back the memory of the process with huge pages, where it does not do so by itself. That saves a busy node
// CPU time.
//
// It merges pages in the background (MADV_COLLAPSE), and only where most are resident. MADV_HUGEPAGE would fill sparse mappings, and let
// page faults wait until the kernel has compacted memory.
//
// A server asks for huge pages after each second of CPU time, and at most every 3 s. Huge pages may add up to half to its resident memory.
package hugepages

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

const (
	settings = "/sys/kernel/mm/transparent_hugepage/"
	pageSize = 4 << 10
	hugeSize = 2 << 20 // threads would wait too long while a larger one is copied

	// Between two passes are pause, and pauseFactor times as long as the first has searched.
	pause       = 3 * time.Second
	pauseFactor = 100
	// workMin is the CPU time that a process uses before each pass. With less work, a pass costs more than it could save.
	workMin = time.Second
	// scarcePause follows if the kernel has no huge page. Each attempt may cost it a part of its cache.
	scarcePause = 15 * time.Minute

	// The pagemap has an entry for each page, see proc_pid_pagemap(5).
	entrySize = 8
	present   = 1 << 63
)

// Keep merges pages until the process ends. It returns at once unless the system leaves huge pages to each program, and Go's own switch
// for them is on.
func Keep() {
	mode, _ := os.ReadFile(settings + "enabled") // without the files there are no huge pages
	size, _ := os.ReadFile(settings + "hpage_pmd_size")
	isWanted := strings.Contains(string(mode), "[madvise]") && !strings.Contains(os.Getenv("GODEBUG"), "disablethp=1")
	if !isWanted || string(size) != fmt.Sprintln(hugeSize) || collapse(0, 0) != 0 { // Linux can since 6.1
		return
	}
	merged := make(map[int64]bool)
	for took := time.Duration(0); ; {
		awaitWork(cpuTime, pause+pauseFactor*took)
		began := time.Now()
		pieces := duePieces(merged)
		took = time.Since(began)
		for _, at := range pieces {
			failed := collapse(at, hugeSize)
			if failed == 0 {
				merged[at] = true
			} else if failed == unix.ENOMEM || failed == unix.EBUSY {
				if slices.Contains(duePieces(merged), at) { // otherwise the mapping is gone
					time.Sleep(scarcePause)
				}
				break
			}
		}
	}
}

// awaitWork pauses until the process has used workMin of CPU time, and at least once.
func awaitWork(used func() time.Duration, interval time.Duration) {
	due := used() + workMin
	time.Sleep(interval)
	for used() < due {
		time.Sleep(interval)
	}
}

func cpuTime() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used) // Linux always has this clock
	return time.Duration(used.Nano())
}

func collapse(at, size int64) unix.Errno {
	_, _, failed := unix.Syscall(unix.SYS_MADVISE, uintptr(at), uintptr(size), unix.MADV_COLLAPSE)
	return failed
}

// duePieces returns the addresses of the aligned pieces of anonymous memory of hugeSize of which three quarters are resident. One that was
// merged before must be resident as a whole: otherwise each pass would take back what Go has released since the last.
func duePieces(merged map[int64]bool) (pieces []int64) {
	pagemap, err := os.Open("/proc/self/pagemap") // mincore(2) would tell the same, but systemd's filters refuse it
	if err != nil {
		return nil
	}
	defer pagemap.Close()
	self, err := procfs.Self()
	if err != nil {
		return nil
	}
	mappings, _ := self.ProcMaps() // without them, nothing is merged
	entries := make([]byte, hugeSize/pageSize*entrySize)
	for _, mapping := range mappings {
		if *mapping.Perms != (procfs.ProcMapPermissions{Read: true, Write: true, Private: true}) || mapping.Inode != 0 {
			continue
		}
		from, to := int64(mapping.StartAddr), int64(mapping.EndAddr)
		for at := (from + hugeSize - 1) / hugeSize * hugeSize; at+hugeSize <= to; at += hugeSize {
			if bytes := resident(pagemap, at, entries); bytes == hugeSize || bytes >= hugeSize*3/4 && !merged[at] {
				pieces = append(pieces, at)
			}
		}
	}
	return pieces
}

// resident returns how many bytes are resident of as many pages as entries has room for, from an address on.
func resident(pagemap io.ReaderAt, at int64, entries []byte) (bytes int) {
	n, _ := pagemap.ReadAt(entries, at/pageSize*entrySize)
	for entry := range slices.Chunk(entries[:n], entrySize) {
		if binary.NativeEndian.Uint64(entry)&present != 0 {
			bytes += pageSize
		}
	}
	return bytes
}
