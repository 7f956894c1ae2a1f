package process

import (
	"fmt"
	"log/slog"
	"os/exec"
	"slices"
	"strconv"
	"sync/atomic"
)

// markVariable is in the environment of each process of a Family. It is the last resort, after a reaper was killed.
const markVariable = "STEAD_PROCESS"

// Family starts processes that do not outlive this one, each below a reaper of its own. If a reaper is killed together with this process,
// the next Family of the same name kills what is left.
type Family struct {
	name    string
	started atomic.Uint64
}

// NewFamily kills what earlier families of that name have left.
func NewFamily(name string, logger *slog.Logger) (*Family, error) {
	if count := killMarked(name + "/"); count > 0 {
		logger.Warn("killed processes that an earlier sidecar had left", "count", count)
	}
	return &Family{name: name}, checkReaper()
}

// Start starts a command. Its paths are those that it sees. The Process is the command with all its descendants. The
// caller calls Kill.
func (f *Family) Start(child *exec.Cmd, isolation Isolation) (*Process, error) {
	name, mark := child.Args[0], f.name+"/"+strconv.FormatUint(f.started.Add(1), 10)+"/"
	child.Env = append(child.Env, markVariable+"="+mark) // last: programs that set their title overwrite the first variables
	if isolation.Root == nil {
		isolation.Shared = append(slices.Clip(isolation.Shared), child.Path)
	}
	p, err := startTree(child, isolation, mark)
	if err != nil {
		return nil, fmt.Errorf("cannot start command %s: %w", name, err)
	}
	return p, nil
}
