package process

import (
	"bytes"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/chans"
)

// CPUTime returns what a command of a Family and all its descendants have used, also those that have ended. It reads parents first, so
// it never counts a process twice. It may miss one that ends meanwhile, until the next call.
func (p *Process) CPUTime() (sum time.Duration) {
	const tick = 10 * time.Millisecond // USER_HZ
	t, isTree := p.members.(*tree)
	if !isTree {
		return 0
	}
	if chans.IsClosed(t.gone) {
		return t.cpuTime
	}
	for _, pid := range append([]int{t.reaper}, t.List()...) {
		text := readProc(pid, "stat")
		fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
		for i := 11; i <= 14 && i < len(fields); i++ { // utime, stime, cutime, cstime
			ticks, _ := strconv.ParseInt(fields[i], 10, 64)
			sum += time.Duration(ticks) * tick
		}
	}
	return sum
}

// IsWorking reports whether a thread of a member runs, or waits for a core or a disk. CPUTime cannot tell that on a busy machine.
func (p *Process) IsWorking() bool {
	for _, pid := range p.members.List() {
		threads, _ := namesIn("/proc/" + strconv.Itoa(pid) + "/task") // fails if the process has ended
		for _, thread := range threads {
			text := readProc(pid, "task/"+thread+"/stat")
			state := text[bytes.LastIndexByte(text, ')')+1:]
			if bytes.HasPrefix(state, []byte(" R")) || bytes.HasPrefix(state, []byte(" D")) {
				return true
			}
		}
	}
	return false
}
