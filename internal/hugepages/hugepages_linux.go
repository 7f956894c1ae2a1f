// Package hugepages has Linux back the memory of the process with huge pages, where it does not do so by itself. That saves a busy node
// about a tenth of its CPU time.
//
// It merges only memory that is in use, in the background (MADV_COLLAPSE, since Linux 6.1). MADV_HUGEPAGE would let page faults wait until
// the kernel has compacted memory, and would fill the gaps of sparse mappings.
package hugepages

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	settings = "/sys/kernel/mm/transparent_hugepage/"
	// Between two passes are pause, and pauseFactor times as long as the first has searched.
	pause       = 3 * time.Second
	pauseFactor = 100
)

// The pagemap has an entry for each page, see proc_pid_pagemap(5).
const (
	entrySize  = 8
	presentBit = 63
)

var pageSize = int64(os.Getpagesize())

// Keep merges pages until the process ends. It returns at once unless the system leaves huge pages to each program, and Go's own switch
// for them is on.
func Keep() {
	mode, _ := os.ReadFile(settings + "enabled") // without the files there are no huge pages
	text, _ := os.ReadFile(settings + "hpage_pmd_size")
	size, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil || !strings.Contains(string(mode), "[madvise]") || strings.Contains(os.Getenv("GODEBUG"), "disablethp=1") {
		return
	}
	for took := time.Duration(0); ; {
		time.Sleep(pause + pauseFactor*took)
		began := time.Now()
		pieces := densePieces(size)
		took = time.Since(began)
		for _, at := range pieces { // after an error, the mapping is gone, or the kernel has no huge page
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, uintptr(at), uintptr(size), unix.MADV_COLLAPSE)
		}
	}
}

// densePieces returns the addresses of the aligned pieces of anonymous memory of which three quarters are resident.
func densePieces(size int64) (pieces []int64) {
	pagemap, err := os.Open("/proc/self/pagemap") // mincore(2) would tell the same, but systemd's filters refuse it
	if err != nil {
		return nil
	}
	defer pagemap.Close()
	mappings, _ := os.ReadFile("/proc/self/maps")
	entries := make([]byte, size/pageSize*entrySize)
	for line := range strings.Lines(string(mappings)) {
		var from, to int64
		fields := strings.Fields(line) // addresses, permissions, offset, device, inode
		if len(fields) < 5 || fields[1] != "rw-p" || fields[4] != "0" {
			continue
		}
		_, _ = fmt.Sscanf(fields[0], "%x-%x", &from, &to)
		for at := (from + size - 1) / size * size; at+size <= to; at += size {
			if 4*resident(pagemap, at, entries) >= 3*size {
				pieces = append(pieces, at)
			}
		}
	}
	return pieces
}

// resident returns how many bytes are resident of as many pages as entries has room for, from an address on.
func resident(pagemap io.ReaderAt, at int64, entries []byte) (bytes int64) {
	n, _ := pagemap.ReadAt(entries, at/pageSize*entrySize)
	for entry := range slices.Chunk(entries[:n], entrySize) {
		bytes += int64(binary.NativeEndian.Uint64(entry)>>presentBit) * pageSize
	}
	return bytes
}
