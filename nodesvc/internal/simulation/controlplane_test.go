package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/pace"
)

const (
	memberCount     = 3
	catchUpMax      = 20 * time.Millisecond // how long a follower takes at most to apply committed entries
	electionTimeout = 400 * time.Millisecond
	resignAfter     = 3 * time.Second // as in package consensus
)

// controlPlane simulates Raft: one log, of which members have applied different parts. An entry is committed once its
// leader reaches a majority. If it does not, the entry may or may not survive. State machine, planner and failure
// detection are the real ones.
type controlPlane struct {
	network   *network
	onCommit  func(index uint64, entry []byte, state *fsm.State, result fsm.Result)
	onFailure func(string, ...any)
	// keepsUnsteady has no node become steady.
	keepsUnsteady atomic.Bool

	mu            sync.Mutex
	random        *rand.Rand
	states        []*fsm.State // states[i] is the state after i entries
	changed       chan struct{}
	members       []*raftMember
	leader        *raftMember // nil if there is none
	noMajorityFor time.Duration
	undecided     []*uncommitted
	elected       int
}

// uncommitted is an entry of a leader that has lost its majority.
type uncommitted struct {
	entry   []byte
	decided chan struct{}
	applied bool
	result  fsm.Result
}

func newControlPlane(network *network, random *rand.Rand) *controlPlane {
	c := &controlPlane{network: network, random: random, states: []*fsm.State{fsm.New()}, changed: make(chan struct{})}
	for i := range memberCount {
		c.members = append(c.members, &raftMember{controlPlane: c, host: host(fmt.Sprint("c", i+1)), rate: 1})
	}
	return c
}

// run runs elections, lets followers catch up and runs the leader's tasks, until ctx ends.
func (c *controlPlane) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, s := range c.members {
		running.Go(func() { every(ctx, taskInterval, s.runTasks) })
		running.Go(func() {
			for ctx.Err() == nil {
				c.catchUp(s)
				_ = pace.Sleep(ctx, c.randomDuration(catchUpMax))
			}
		})
	}
	every(ctx, taskInterval, c.elect)
}

func (c *controlPlane) randomDuration(atMost time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Duration(1 + c.random.Int64N(int64(atMost)))
}

func (c *controlPlane) catchUp(s *raftMember) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader == nil || s.diskHangs || s.applied == len(c.states)-1 || s != c.leader && !c.network.connected(s.host, c.leader.host) {
		return
	}
	s.applied = len(c.states) - 1
	c.notify()
}

func (c *controlPlane) notify() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// majority reports whether a member reaches a majority that can store entries, and can store them itself.
func (c *controlPlane) majority(s *raftMember) bool {
	reached := 0
	for _, other := range c.members {
		if other.diskHangs {
			continue
		}
		if other == s || c.network.connected(s.host, other.host) {
			reached++
		}
	}
	return reached > memberCount/2 && !s.diskHangs && !c.network.isPaused(s.host)
}

func (n *network) isPaused(at host) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paused[at]
}

// elect replaces a leader that has had no majority for electionTimeout. One whose disk hangs has to resign first.
func (c *controlPlane) elect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader != nil && c.majority(c.leader) {
		c.noMajorityFor = 0
		return
	}
	timeout := electionTimeout
	if c.leader != nil && c.leader.diskHangs {
		timeout += resignAfter
	}
	c.noMajorityFor += taskInterval
	if c.noMajorityFor < timeout && c.elected > 0 {
		return
	}
	for _, i := range c.random.Perm(memberCount) {
		if s := c.members[i]; s != c.leader && c.majority(s) {
			c.makeLeader(s)
			return
		}
	}
}

// makeLeader makes a member the leader. It commits a random number of entries that the previous leader could not.
func (c *controlPlane) makeLeader(s *raftMember) {
	kept := c.random.IntN(len(c.undecided) + 1)
	for i, u := range c.undecided {
		if i < kept {
			u.applied, u.result = true, c.append(u.entry)
		}
		close(u.decided)
	}
	c.undecided, c.noMajorityFor = nil, 0
	c.leader = s
	c.elected++
	s.applied = len(c.states) - 1
	s.startLeading(c.random)
	c.notify()
}

// dropLeader makes the leader lose its leadership.
func (c *controlPlane) dropLeader() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leader, c.noMajorityFor = nil, electionTimeout/2
}

// append commits an entry.
func (c *controlPlane) append(entry []byte) fsm.Result {
	index := uint64(len(c.states))
	next, result, err := fsm.Apply(c.states[index-1], index, entry)
	if err != nil {
		c.onFailure("entry %d cannot be applied: %v", index, err)
		return fsm.Result{Problem: api.NewProblem(api.CodeInternal, "%v", err)}
	}
	c.states = append(c.states, next)
	if c.leader != nil {
		c.leader.applied = int(index)
	}
	c.onCommit(index, entry, next, result)
	c.notify()
	return result
}

// newest returns the state after the last committed entry.
func (c *controlPlane) newest() *fsm.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.states[len(c.states)-1]
}

// asError avoids an error that holds a nil *api.Problem.
func asError(problem *api.Problem) error {
	if problem == nil {
		return nil
	}
	return problem
}

func noLeader() *api.Problem { return api.NewProblem(api.CodeNoLeader, "this member does not lead") }

// propose has a member commit a command, if it leads. After an error that is not an api.Problem, the command may have
// taken effect.
func (c *controlPlane) propose(ctx context.Context, s *raftMember, actor string, command fsm.Command) (fsm.Result, error) {
	_ = pace.Sleep(ctx, c.network.delay())
	c.mu.Lock()
	if c.leader != s {
		c.mu.Unlock()
		return fsm.Result{}, noLeader()
	}
	entry, err := fsm.Encode(fsm.At(s.wallClock(), fsm.By(actor)), command)
	if err != nil {
		c.mu.Unlock()
		return fsm.Result{}, err
	}
	if c.majority(s) {
		result := c.append(entry)
		c.mu.Unlock()
		return result, asError(result.Problem)
	}
	u := &uncommitted{entry: entry, decided: make(chan struct{})}
	c.undecided = append(c.undecided, u)
	c.mu.Unlock()
	select {
	case <-u.decided:
		return u.result, context.Canceled // the proposer lost leadership, so it does not learn the result
	case <-ctx.Done():
		return fsm.Result{}, ctx.Err()
	}
}

// restore has the leader restore the present state. It returns false if that is not possible now.
func (c *controlPlane) restore() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.states[len(c.states)-1]
	if c.leader == nil || !c.majority(c.leader) || now.Ring().InRecovery() {
		return false
	}
	command, err := fsm.NewRestore(now, false)
	if err != nil {
		c.onFailure("a state cannot be restored: %v", err)
		return false
	}
	entry, err := fsm.Encode(fsm.At(c.leader.wallClock(), fsm.By("operator")), command)
	return err == nil && c.append(entry).Problem == nil
}

// every calls f at each interval until ctx ends.
func every(ctx context.Context, interval time.Duration, f func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			f()
		}
	}
}
