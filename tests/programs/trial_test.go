//go:build e2e && linux

package programs

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"
)

// trial takes a site through all faults under load, and then looks for every acknowledged write.
type trial struct {
	*site
	users users
	// writesBeforeKill is how many writes each client makes at least before the first fault.
	writesBeforeKill int
	// acknowledgesEarly says that the program acknowledges writes that are only in its memory, so that a kill may lose them.
	acknowledgesEarly bool
	// pauses adds SIGSTOP of a sidecar to the faults.
	pauses bool

	load       *load
	killed     time.Time
	killedKeys []string // that the killed node served
}

func (r *trial) run() {
	r.load = startLoad(r.t, r.users)
	var lost []write
	checked := false
	defer func() { r.report(lost, checked) }()
	for began, round := time.Now(), 0; round == 0 || time.Since(began) < *timeFlag && !r.acknowledgesEarly; round++ {
		r.injectFaults()
	}
	r.load.stop()
	r.stead("slots", "check") // a difference that an audit finds fails the test
	lost, checked = r.findLost(), true
	if unexplained := slices.DeleteFunc(slices.Clone(lost), r.killMayLose); len(unexplained) > 0 {
		first := unexplained[0]
		r.t.Errorf("%d acknowledged writes are lost; the first is %s of key %s, sent at %s",
			len(unexplained), first.word, first.key, first.sent.Format(time.StampMilli))
	}
}

// injectFaults aims each fault at the node that serves most of the writes.
func (r *trial) injectFaults() {
	r.awaitWrites("the start", max(r.writesBeforeKill, *writesFlag))

	node, keys := r.busiest(r.load.writesSoFar())
	kill(node)
	r.killed, r.killedKeys = time.Now(), keys
	r.awaitWrites("kill -9 of "+node.Name, *writesFlag)
	node.Start()
	r.stead("nodes", "wait", node.Name)
	r.Settle()
	r.awaitWrites("its return", *writesFlag)

	if r.pauses {
		node, _ = r.busiest(r.load.writesSoFar())
		node.Pause()
		r.awaitWrites("SIGSTOP of "+node.Name, *writesFlag)
		r.await("its slots to leave", func() bool { return !r.serves(node) })
		node.Signal(syscall.SIGCONT)
		r.Settle()
		r.awaitWrites("its return", *writesFlag)
	}

	node, _ = r.busiest(r.load.writesSoFar())
	r.stead("nodes", "drain", node.Name)
	r.awaitWrites("the drain of "+node.Name, *writesFlag)
	r.stead("nodes", "undrain", node.Name)
	r.Settle()
	r.awaitWrites("its return", *writesFlag)

	node, _ = r.busiest(r.load.writesSoFar())
	node.StopOrKill()
	node.Start()
	r.stead("nodes", "wait", node.Name)
	r.Settle()
	r.awaitWrites("a restart of "+node.Name, *writesFlag)
}

// awaitWrites waits until each client has got count more acknowledgements.
func (r *trial) awaitWrites(after string, count int) {
	r.t.Helper()
	r.t.Logf("%s: %s", time.Now().Format(time.StampMilli), after)
	before := r.load.acknowledgements()
	r.await("writes after "+after, func() bool {
		if r.load.wasRefused() {
			r.t.FailNow() // the report says why
		}
		for client, now := range r.load.acknowledgements() {
			if now < before[client]+count {
				return false
			}
		}
		return true
	})
}

// findLost reads every key, and returns the writes that are missing. A key that is refused has lost all of them.
func (r *trial) findLost() (lost []write) {
	words := make(map[string][]string) // by key
	for _, w := range r.load.writesSoFar() {
		if _, isRead := words[w.key]; !isRead {
			r.await("a response for key "+w.key, func() bool {
				text, err := r.users.read(w.key)
				if err != nil {
					r.t.Logf("cannot read key %s: %v", w.key, err)
				}
				words[w.key] = strings.Fields(text)
				return err == nil || errors.As(err, new(refusal))
			})
		}
		if !slices.Contains(words[w.key], w.word) {
			lost = append(lost, w)
		}
	}
	return lost
}

func (r *trial) killMayLose(w write) bool {
	return r.acknowledgesEarly && w.sent.Before(r.killed) && slices.Contains(r.killedKeys, w.key)
}

// report logs what clients and the operator were told, and adds the row of the test to the results.
func (r *trial) report(lost []write, checked bool) {
	r.load.stop()
	r.logWarnings()
	r.load.failures.log(r.t, "failed")
	r.load.refusals.log(r.t, "refused")
	if r.load.refusals.total > 0 {
		r.t.Errorf("%d writes got an error that no fault explains", r.load.refusals.total)
	}
	lostCount, result := fmt.Sprint(len(lost)), "ok"
	switch {
	case !checked:
		lostCount, result = "?", "FAIL"
	case r.t.Failed():
		result = "FAIL"
	case len(lost) > 0:
		oldest := slices.MinFunc(lost, func(a, b write) int { return a.sent.Compare(b.sent) })
		result = fmt.Sprintf("ok: the kill lost the last %.1f s, which the program had not saved", r.killed.Sub(oldest.sent).Seconds())
	}
	results = append(results, fmt.Sprintf("%s\t%d\t%d\t%s\t%d\t%.1f\t%s", strings.TrimPrefix(r.t.Name(), "Test"), len(r.load.writes),
		r.load.failures.total+r.load.refusals.total, lostCount, r.setAside(), r.load.pauseMax.Seconds(), result))
}
