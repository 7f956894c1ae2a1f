//go:build e2e && linux

package baddays

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

var faults = []struct {
	name  string
	begin func(*machine)
}{
	{"hung-disk", (*machine).hangDisk},
	{"full-disk", (*machine).fillDisk},
	{"pause", (*machine).pause},
	{"replacement", (*machine).lose},
}

// machine is a member and a node on one disk.
type machine struct {
	t            *testing.T
	disk         string
	member, node *cluster.Process

	thaw      func() error // nil: the disk does not hang
	isLost    bool
	wasPaused bool
}

func (m *machine) hangDisk() {
	thaw, err := hosts.FreezeDisk(m.disk)
	must(m.t, err)
	m.thaw = thaw
	m.t.Cleanup(m.repairDisk)
}

func (m *machine) repairDisk() {
	if m.thaw != nil {
		must(m.t, m.thaw())
		m.thaw = nil
	}
}

// fillDisk takes all free space, as another program on the machine may.
func (m *machine) fillDisk() {
	file, err := os.Create(m.disk + "/filler")
	must(m.t, err)
	defer file.Close()
	const moreThanTheDisk = 1 << 36
	for !errors.Is(err, syscall.ENOSPC) { // ext4 leaves the file what it has got by then
		err = syscall.Fallocate(int(file.Fd()), 0, 0, moreThanTheDisk)
		if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EINTR) {
			m.t.Fatalf("cannot fill the disk: %v", err)
		}
	}
}

// takeSpace stands for the data of other tenants.
func (m *machine) takeSpace(bytes int64) {
	file, err := os.Create(m.disk + "/filler")
	must(m.t, err)
	must(m.t, errors.Join(syscall.Fallocate(int(file.Fd()), 0, 0, bytes), file.Close()))
}

func (m *machine) freeSpace() { must(m.t, os.RemoveAll(m.disk+"/filler")) }

func (m *machine) pause() {
	m.wasPaused = true
	m.member.Pause()
	m.node.Pause()
}

func (m *machine) resume(process *cluster.Process) {
	if m.wasPaused {
		process.Signal(syscall.SIGCONT)
	}
}

func (m *machine) lose() {
	m.isLost = true
	m.member.Kill()
	m.node.Kill()
}

func (m *machine) supervise() {
	for _, process := range []*cluster.Process{m.member, m.node} {
		if _, hasEnded := process.Exited(); hasEnded && !m.isLost {
			process.Start()
		}
	}
}
