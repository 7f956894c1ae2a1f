package process

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Usage returns what all members use. To count memory once that several of them share, it reads their page tables: if their sum has
// changed, or is above limit.
func (p *Process) Usage(limit uint64) Usage {
	pids, temporary := p.members.List(), uint64(0)
	if t, isTree := p.members.(*tree); isTree && t.isolation.Sandbox {
		temporary = temporaryBytes(t.reaper, t.isolation.inMemory())
	}
	measure := func(isExact bool) (u Usage) {
		var shared uint64
		for _, pid := range pids {
			var text []byte
			if isExact && sharesMemoryWithParent(pid) {
				u.Processes++
				continue
			} else if isExact {
				text = readProc(pid, "smaps_rollup")
			}
			private, inMemory := "Pss_Anon", "Pss_Shmem"
			if fieldOf(text, private) == nil { // also if the process has made its page tables secret
				text, private, inMemory = readProc(pid, "status"), "RssAnon", "RssShmem"
			}
			if len(text) > 0 {
				u.Processes, u.Memory, shared = u.Processes+1, u.Memory+bytesOf(text, private), shared+bytesOf(text, inMemory)
			}
		}
		u.Memory += max(shared, temporary) // each may include the other
		return u
	}
	sum := measure(false)
	if sum.Processes <= 1 {
		return sum
	}
	last := p.measured.Load()
	if last == nil || last.sum != sum || sum.Memory > limit {
		last = &measurement{sum, measure(true)}
		p.measured.Store(last)
	}
	return last.exact
}

// MayMap reports whether a member has a shared mapping of a file, or does not say.
func (p *Process) MayMap(inode uint64, name string) bool { return p.mayMap(inode, name, "???s") }

// MayWriteMapped is MayMap for a mapping that can be written.
func (p *Process) MayWriteMapped(inode uint64, name string) bool {
	return p.mayMap(inode, name, "?w?s")
}

func (p *Process) mayMap(inode uint64, name, permissions string) bool {
	for _, pid := range p.members.List() {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
		if errors.Is(err, os.ErrPermission) {
			return true
		}
		for line := range strings.Lines(string(text)) {
			fields := strings.Fields(line) // addresses, permissions, offset, device, inode, path
			if len(fields) < 6 {
				continue
			}
			if isMatch, _ := path.Match(permissions, fields[1]); !isMatch {
				continue
			}
			if fields[4] == fmt.Sprint(inode) || strings.HasSuffix(line, "/"+name+"\n") { // some file systems show another inode
				return true
			}
		}
	}
	return false
}

// sharesMemoryWithParent reports whether a process is between vfork and exec. It then has all of its parent's memory as its own share.
func sharesMemoryWithParent(pid int) bool {
	const compareMemory = 1
	parent, _ := strconv.Atoi(append(fieldOf(readProc(pid, "status"), "PPid"), "")[0])
	order, _, errno := unix.Syscall6(unix.SYS_KCMP, uintptr(pid), uintptr(parent), compareMemory, 0, 0, 0)
	return errno == 0 && order == 0
}

// fieldOf returns the words that follow a name and a colon, in any line but the first.
func fieldOf(text []byte, name string) []string {
	_, rest, isFound := strings.Cut(string(text), "\n"+name+":")
	if line, _, _ := strings.Cut(rest, "\n"); isFound {
		return strings.Fields(line)
	}
	return nil
}

func bytesOf(text []byte, name string) uint64 {
	kibibytes, _ := strconv.ParseUint(append(fieldOf(text, name), "0")[0], 10, 64)
	return kibibytes << 10
}
