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
	t := p.members.(*tree)
	if chans.IsClosed(t.gone) {
		return t.cpuTime
	}
	for _, pid := range append([]int{t.reaper}, t.list()...) {
		text := readProc(pid, "stat")
		fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
		for i := 11; i <= 14 && i < len(fields); i++ { // utime, stime, cutime, cstime
			ticks, _ := strconv.ParseInt(fields[i], 10, 64)
			sum += time.Duration(ticks) * tick
		}
	}
	return sum
}
