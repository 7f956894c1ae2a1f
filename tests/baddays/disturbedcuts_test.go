//go:build e2e && linux

package baddays

import (
	"fmt"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/internal/hosts"
)

// servedWithin is how long a key may wait during a cut that meets a second fault.
const servedWithin = 20 * time.Second

// disturbances take away the leader's evidence about a cut.
var disturbances = []struct {
	name string
	do   func(*network)
}{
	{"election", func(n *network) {
		n.await("an election", func() error { return n.command("cluster", "transfer").Run() })
	}},
	{"pause", func(n *network) { // n2 follows slots of both other nodes
		n.processes["n2"].Pause()
		time.Sleep(1200 * time.Millisecond)
		n.processes["n2"].Signal(syscall.SIGCONT)
	}},
}

// moments are the times from a cut to its disturbance.
var moments = []time.Duration{0, 700 * time.Millisecond, 1500 * time.Millisecond, 2700 * time.Millisecond, 3500 * time.Millisecond, 5 * time.Second}

// disturbCuts runs the rows of TestCuts with a disturbance. Slots have two replicas, so a follower that is dropped leaves none to take over.
func disturbCuts(t *testing.T, segment *hosts.Segment, table io.Writer) {
	for i, c := range cutTable {
		for j, disturbance := range disturbances {
			for k, moment := range moments {
				name := fmt.Sprintf("%s/%s/%v", c.name, disturbance.name, moment)
				if !isChosen(name, k == (i+3*j)%len(moments)) {
					continue
				}
				t.Run(name, func(t *testing.T) {
					o := c.runDisturbed(startNetwork(t, segment, false, "--replicas", "2"), moment, disturbance.do)
					fmt.Fprintf(table, "%s\t\t%.1f\t%d\t%d\t%d\n", name, o.longestWait.Seconds(), o.requests, o.failedWrites, o.failedReads)
				})
			}
		}
	}
}

func (c cut) runDisturbed(n *network, moment time.Duration, disturb func(*network)) outcome {
	served, others := n.startLoad("p2"), n.startLoad("p1")
	n.await("all keys to respond", served.allRespondAfter(time.Now()))
	n.await("all keys to respond", others.allRespondAfter(time.Now()))

	served.beginCounting()
	n.block(verdicts["dropped"], c.rules("n1", "p1"))
	time.Sleep(moment)
	disturb(n)
	n.await("the leader to notice the cut", func() error { return n.checkNoticed(c.named) })
	n.await("all keys to respond during the cut", served.allRespondAfter(time.Now()))
	n.repair()
	others.finish()
	seen := served.finish()
	if seen.longestWait > servedWithin {
		n.t.Errorf("a key has waited for %v: %v", seen.longestWait, served.lastFailure)
	}
	return seen
}
