package perkey

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/loadmeter"
)

const (
	// measureInterval is the time between two measurements of a program. It is busyInterval while one with limits is in use, unless these
	// measurements would take more than one part in measureShare of the time. It is reportInterval if no limit depends on them.
	reportInterval  = 10 * time.Second
	measureInterval = 2 * time.Second
	busyInterval    = 250 * time.Millisecond
	measureShare    = 20
)

// measure keeps each program within its limits, and all within MemoryMax. It does nothing while none runs.
func (k *Keeper) measure() {
	var yieldedAt time.Time
	for {
		select {
		case <-k.life.open.Done():
			return
		case <-k.roster.measuring:
		}
		for delay, hasPrograms := busyInterval, true; hasPrograms && pace.Sleep(k.life.open, delay) == nil; {
			began := time.Now()
			for a, running := range k.roster.dueForMeasuring() {
				a.enforceLimits(running)
			}
			delay, hasPrograms = min(max(busyInterval, measureShare*time.Since(began)), measureInterval), k.roster.limitMemory()
			if k.config.Idle > IdleDefault && time.Since(yieldedAt) >= yieldInterval {
				k.roster.yieldMemory(loadmeter.Memory())
				yieldedAt = time.Now()
			}
			k.roster.followResolver(k.programs.Resolver())
			if k.isGuarding.CompareAndSwap(false, true) { // it may take long
				k.life.running.Go(func() { defer k.isGuarding.Store(false); k.guardDisk() })
			}
		}
	}
}

// limits returns those of the key. They do not hold for an operator's command.
func (a *activation) limits() (limits api.Limits) {
	if a.serves() {
		limits = a.config.Node.LimitsOf(a.key)
	}
	return limits
}

func (a *activation) enforceLimits(running *program.Program) {
	limits := a.limits()
	memoryMax := uint64(cmp.Or(limits.Memory, math.MaxInt64))
	used := running.Usage(memoryMax)
	if used.Memory > memoryMax { // processes that come and go meanwhile can have their shares counted twice
		used.Memory = min(used.Memory, running.Usage(memoryMax).Memory)
	}
	a.keeper.roster.noteMemory(a, used.Memory)
	var cause aboveLimit
	switch {
	case limits.Processes > 0 && int64(used.Processes) > limits.Processes:
		cause = aboveLimit{"processes", fmt.Sprint(used.Processes, " processes"), fmt.Sprint(limits.Processes)}
	case used.Memory > memoryMax:
		cause = aboveLimit{"memory", humanize.IBytes(used.Memory), humanize.IBytes(memoryMax)}
	default:
		return
	}
	if running.Abort(cause) {
		a.note(api.KeyLogCrashed, "the program has ended: %v", cause)
		a.config.Logger.Warn("a key's program is above its limit", "key", string(a.key), "reason", cause, "remedy", "stead keys limit raises it")
	}
}
