package replication

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// The primary compares the replicas of a slot while the slot takes writes. It names the last record of its log, and each replica in sync
// takes its state when it has applied that record (statedigest.go). The digests lead to a verdict (verdict.go).

const (
	// A follower may take answerTimeout for its digest, plus answerFactor times as long as the primary has taken.
	answerTimeout = time.Minute
	answerFactor  = 10
	// answerPoll is how often the primary looks whether the followers can still answer.
	answerPoll = 250 * time.Millisecond
)

var (
	errComparing = errors.New("another check of the slot is in progress")
	errChanged   = errors.New("the slot's replicas have changed during the check")
)

// comparison is a comparison in progress. The slot's lock guards answers.
type comparison struct {
	primary   *primary
	request   Compare
	own       *capture
	followers []api.Replica
	answers   map[api.Replica]Compared // with the primary's own
	answered  chan struct{}            // holds one
}

// Compare compares the replicas of a slot of which this store is the primary. If it can tell which of them are sound, it has the others
// replaced. If keep names a node, the replica of that node is the sound one. Its errors are *api.Problem; not_owner says that this store
// is not the primary.
func (e *Engine) Compare(ctx context.Context, number api.Slot, keep api.NodeID, pace Pace) (result api.SlotCheck, err error) {
	err = e.copies.whileOpen(ctx, func(ctx context.Context) error {
		c, err := e.slots.get(number).beginComparison(keep, pace)
		if err != nil {
			return err
		}
		defer c.end()
		if err := c.collect(ctx); err != nil {
			return err
		}
		result, err = c.conclude(keep)
		return err
	})
	if api.CodeOf(err) != "" {
		return result, err
	}
	if err != nil {
		result = api.SlotCheck{Slot: number, Outcome: api.CheckIncomplete, Detail: err.Error()}
	}
	return result, nil
}

func (s *slot) beginComparison(keep api.NodeID, pace Pace) (*comparison, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkComparable(keep); err != nil {
		return nil, err
	}
	p := s.primary
	c := &comparison{
		primary: p, request: Compare{SlotEpoch: p.slotEpoch(), ID: rand.Uint64(), Seq: s.log.last, Pace: pace},
		own: s.requestCapture(s.log.last), followers: s.config.Others(),
		answers: make(map[api.Replica]Compared), answered: make(chan struct{}, 1),
	}
	s.check.running = c
	for _, replica := range c.followers {
		s.engine.peers.send(replica.Node, c.request)
	}
	return c, nil
}

// checkComparable returns why the replicas cannot be compared now, or nil.
func (s *slot) checkComparable(keep api.NodeID) error {
	switch {
	case s.engine.options.WithoutLog:
		return api.NewProblem(api.CodeUnsupported, "with state hooks, a slot has no replicas to compare")
	case s.primary == nil:
		return s.notOwner()
	case s.primary.state() != primaryServing:
		return errors.New("the slot is changing hands")
	case s.check.running != nil:
		return errComparing
	case keep != "" && !slices.ContainsFunc(s.config.ISR, func(r api.Replica) bool { return r.Node == keep }):
		return api.NewProblem(api.CodeInvalid, "node %s has no replica in sync of slot %d", keep, s.number).InField("keep")
	}
	for _, replica := range s.config.Others() {
		_, connected := s.engine.peers.hello(replica.Node)
		if !connected || !s.primary.replicas.follows(replica) {
			return fmt.Errorf("node %s is not connected", replica.Node)
		}
	}
	return nil
}

func (c *comparison) end() {
	s := c.primary.slot
	s.mu.Lock()
	defer s.mu.Unlock()
	s.check.running = nil
}

// onCompared handles a follower's digest.
func (s *slot) onCompared(from api.Replica, m Compared) {
	if c := s.check.running; c != nil && c.request.ID == m.ID && slices.Contains(c.followers, from) {
		c.answers[from] = m
		trySend(c.answered, struct{}{})
	}
}

// collect returns when there is a digest of each replica.
func (c *comparison) collect(ctx context.Context) error {
	s, began := c.primary.slot, time.Now()
	digest, err := s.digestOf(ctx, c.own, c.request.Pace)
	if err != nil {
		return fmt.Errorf("node %s: %v", s.engine.options.Self.Node, err)
	}
	s.mu.Lock()
	c.answers[s.engine.options.Self] = Compared{Digest: digest, Witness: s.isWitness()}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, answerTimeout+answerFactor*time.Since(began))
	defer cancel()
	for {
		awaited, err := c.awaited()
		if awaited == "" || err != nil {
			return err
		}
		if _, _ = receiveWithin(ctx, c.answered, answerPoll); ctx.Err() != nil {
			return fmt.Errorf("node %s has not answered in time", awaited)
		}
	}
}

// awaited returns a node that has yet to answer, if there is one, or why there will be no digest of some replica.
func (c *comparison) awaited() (node api.NodeID, err error) {
	c.primary.slot.mu.Lock()
	defer c.primary.slot.mu.Unlock()
	for _, replica := range c.followers {
		answer, has := c.answers[replica]
		switch {
		case answer.Refusal != "":
			return "", fmt.Errorf("node %s: %s", replica.Node, answer.Refusal)
		case has:
		case !c.isCurrent() || !c.primary.replicas.follows(replica):
			return "", errChanged
		default:
			node = replica.Node
		}
	}
	return node, nil
}

// isCurrent reports whether the slot still has the configuration with which the comparison began. The slot is locked.
func (c *comparison) isCurrent() bool {
	return c.primary.slot.primary == c.primary && c.primary.epoch == c.request.Epoch
}

// conclude tells each replica what the digests show.
func (c *comparison) conclude(keep api.NodeID) (api.SlotCheck, error) {
	p, s := c.primary, c.primary.slot
	s.mu.Lock()
	defer s.mu.Unlock()
	if !c.isCurrent() {
		return api.SlotCheck{}, errChanged
	}
	result, standings := judge(c.answers, keep, p.engine.cluster.replicaCount())
	result.Slot, result.Seq = s.number, uint64(c.request.Seq)
	for replica, is := range standings {
		c.announce(replica, is)
	}
	return result, nil
}
