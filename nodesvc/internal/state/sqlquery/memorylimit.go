package sqlquery

import (
	"fmt"
	"os"
	"syscall"

	"github.com/stead-io/stead/api"
)

// memoryLimit has the kernel refuse what SQLite does not count: its allocator rounds sizes up to as much as twice, keeps freed blocks, and
// copies a block to enlarge it. SQLite reports such a refusal like its own limit.
type memoryLimit struct{ original, lowered syscall.Rlimit }

func newMemoryLimit() (limit memoryLimit, err error) {
	status, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return limit, err
	}
	var other, dataPages uint64
	if _, err := fmt.Sscan(string(status), &other, &other, &other, &other, &other, &dataPages); err != nil {
		return limit, err
	}
	err = syscall.Getrlimit(syscall.RLIMIT_DATA, &limit.original)
	limit.lowered = limit.original
	limit.lowered.Cur = min(limit.original.Cur, dataPages*uint64(os.Getpagesize())+api.QueryMemoryMax+memoryMargin)
	return limit, err
}

func (l memoryLimit) set() error { return syscall.Setrlimit(syscall.RLIMIT_DATA, &l.lowered) }

// lift is for a statement that has failed. Go's runtime crashes if the kernel refuses it the memory for reporting that.
func (l memoryLimit) lift() { _ = syscall.Setrlimit(syscall.RLIMIT_DATA, &l.original) }
