package perkey

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
)

// Report returns the numbers of the node's programs.
func (k *Keeper) Report() api.ProgramReport {
	failed := k.failedStarts.report(k.config.Node.Owns)
	report := k.roster.report()
	report.Starts, report.Crashes, report.Failed = k.programs.Starts(), k.runner.crashes.Load(), failed
	report.Large, report.SaveWaits = k.large.report(), k.cutters.habits.known()
	return report
}

// report returns the roster's part of Keeper.Report.
func (r *roster) report() api.ProgramReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	report := api.ProgramReport{MemoryBytes: r.memoryOfAll, Unresponsive: unresponsive(r.activations)}
	for _, a := range r.activations {
		if a.serves() {
			report.Awake++
		}
	}
	return report
}

// unresponsive returns the keys whose requests keep timing out, or nil.
func unresponsive(activations map[string]*activation) *api.FailedKeys {
	var keys []api.FailedKey
	for _, a := range activations {
		if !a.serves() || !chans.IsClosed(a.ready) {
			continue
		}
		if lasted := a.run.stalls.Unresponsive(); lasted > 0 {
			reason := fmt.Sprintf("its requests have timed out for %v, and its program has sent nothing", lasted.Round(time.Second))
			keys = append(keys, api.FailedKey{Key: api.EncodeKey(a.key), Reason: reason})
		}
	}
	if len(keys) == 0 {
		return nil
	}
	slices.SortFunc(keys, func(a, b api.FailedKey) int { return strings.Compare(a.Key, b.Key) })
	return &api.FailedKeys{Count: len(keys), Examples: keys[:min(len(keys), api.FailedKeysNamed)]}
}

// Cuts returns how often changes of a directory were replicated, and how often they were undone.
func (k *Keeper) Cuts() (replicated, undone uint64) {
	return k.cutters.cuts.Load(), k.cutters.undone.Load()
}

// CheckStops returns an error if a program had to be killed since a time, because it did not end after SIGTERM.
func (k *Keeper) CheckStops(since time.Time) error {
	if killed := k.runner.lastKilled.Load(); killed != nil && killed.After(since) {
		return errors.New("a key's program was killed while it stopped; the log names the key")
	}
	return nil
}

// Awake returns the keys whose programs run or have crashed, in their order.
func (k *Keeper) Awake() []string { return k.roster.awake() }

func (r *roster) awake() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	keys := slices.Collect(maps.Keys(r.backoffs))
	for key, a := range r.activations {
		if a.serves() {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Condition returns the state of an existing key's program, and the reason if that is a bad one. It does not wake the key.
func (k *Keeper) Condition(key []byte) (state api.ProgramState, reason string) {
	if reason, hasFailed := k.failedStarts.reasonOf(key); hasFailed {
		return api.ProgramFailing, reason
	}
	a, running, b := k.roster.status(key)
	switch {
	case time.Now().Before(b.until):
		return api.ProgramFailing, b.problem().Detail
	case running == nil:
		return api.ProgramAsleep, ""
	case chans.IsClosed(a.ready) && a.run.stalls.Unresponsive() > 0:
		return api.ProgramUnresponsive, "its requests time out, and its program sends nothing"
	default:
		return api.ProgramAwake, ""
	}
}

// Process describes a key's program. It does not wake the key.
func (k *Keeper) Process(key []byte) api.KeyProcess {
	p := api.KeyProcess{Crashes: k.recent.crashesOf(key)}
	_, running, _ := k.roster.status(key)
	if running != nil {
		used := running.Usage(0)
		p.Awake, p.Started, p.PID, p.MemoryBytes, p.Processes = true, running.Started.UTC(), running.PID(), used.Memory, used.Processes
	}
	return p
}

// status returns a key's activation or nil, its program if that runs, and its last backoff. An operator's command is no program.
func (r *roster) status(key []byte) (a *activation, running *program.Program, b backoff) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a = r.activations[string(key)]
	if a != nil && a.serves() {
		running = a.entry.alive
	}
	return a, running, r.backoffs[string(key)]
}
