package perkey

import (
	"cmp"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/node/loadmeter"
)

const (
	// measureInterval is the time between two measurements of a program. It is busyInterval while one with limits is in use, unless these
	// measurements would take more than one part in measureShare of the time. It is reportInterval if no limit depends on them.
	reportInterval  = 10 * time.Second
	measureInterval = 2 * time.Second
	busyInterval    = 250 * time.Millisecond
	measureShare    = 20
)

// monitor measures the programs that run, and stops those that take too much of the memory, the processes or the disk.
type monitor struct {
	config   *Config
	life     *lifetime
	roster   *roster
	programs *program.Host
	disk     disk
	margins  *margins
	large    *largeKeys

	isGuarding atomic.Bool // guardDisk runs; only that uses the next fields
	guardedAt  time.Time
	guardTook  time.Duration
	shortLooks int // since the disk last had room
}

// measure keeps each program within its limits, and all within MemoryMax. It does nothing while none runs.
func (m *monitor) measure() {
	var yieldedAt time.Time
	for {
		select {
		case <-m.life.open.Done():
			return
		case <-m.roster.measuring:
		}
		for delay, hasPrograms := busyInterval, true; hasPrograms && pace.Sleep(m.life.open, pace.Align(delay)) == nil; {
			began := time.Now()
			for a, running := range m.roster.dueForMeasuring() {
				m.enforceLimits(a, running)
			}
			delay, hasPrograms = min(max(busyInterval, measureShare*time.Since(began)), measureInterval), m.roster.limitMemory()
			if m.config.Idle > IdleDefault && time.Since(yieldedAt) >= yieldInterval {
				m.roster.yieldMemory(loadmeter.Memory())
				yieldedAt = time.Now()
			}
			m.roster.followResolver(m.programs.Resolver())
			if m.isGuarding.CompareAndSwap(false, true) { // it may take long
				m.life.running.Go(func() { defer m.isGuarding.Store(false); m.guardDisk() })
			}
		}
	}
}

// enforceLimits kills a program that has more memory or processes than the limits of its key allow.
func (m *monitor) enforceLimits(a *activation, running *program.Program) {
	limits := a.limits()
	memoryMax := uint64(cmp.Or(limits.Memory, math.MaxInt64))
	used := running.Usage(memoryMax)
	if used.Memory > memoryMax { // processes that come and go meanwhile can have their shares counted twice
		used.Memory = min(used.Memory, running.Usage(memoryMax).Memory)
	}
	m.roster.noteMemory(a, used.Memory)
	var cause aboveLimit
	var advice string
	switch {
	case limits.Processes > 0 && int64(used.Processes) > limits.Processes:
		cause = aboveLimit{"processes", fmt.Sprint(used.Processes, " processes"), fmt.Sprint(limits.Processes)}
		advice = running.ProcessAdvice(used.Processes, int(limits.Processes))
	case used.Memory > memoryMax:
		cause = aboveLimit{"memory", humanize.IBytes(used.Memory), humanize.IBytes(memoryMax)}
		advice = running.MemoryAdvice(memoryMax)
	default:
		return
	}
	if running.Abort(cause) {
		a.note(api.KeyLogCrashed, "the program has ended: %v", cause)
		if advice != "" {
			a.note(api.KeyLogWarning, "%s", advice)
		}
		a.config.Logger.Warn("a key's program is above its limit", "key", string(a.key), "reason", cause, "remedy", "stead keys limit raises it")
	}
}
