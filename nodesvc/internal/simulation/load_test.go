package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/testkit/history"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

const (
	lanes          = 12 // keys in use at a time; each lane replaces its key from time to time
	clientsPerLane = 3
	attemptTimeout = 3 * time.Second
	operationTime  = 6 * time.Second
	thinkMax       = 120 * time.Millisecond // between two operations of a client
)

// slotOf distributes lanes over the ring. Two lanes share each slot.
func slotOf(lane int) api.Slot { return api.Slot(lane / 2 * 37 % (1 << slotBits)) }

// load is the running clients.
type load struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (c *cluster) startLoad() *load {
	ctx, cancel := context.WithCancel(context.Background())
	l := &load{cancel: cancel}
	for lane := range lanes {
		for client := range clientsPerLane {
			number := lane*clientsPerLane + client
			random := rand.New(rand.NewPCG(c.scenario.Seed, uint64(100+number)))
			l.running.Go(func() { c.useLane(ctx, lane, number, random) })
		}
	}
	for number := range alarmKeys {
		random := rand.New(rand.NewPCG(c.scenario.Seed, uint64(500+number)))
		l.running.Go(func() { c.useAlarms(ctx, number, random) })
	}
	return l
}

func (l *load) stop() {
	l.cancel()
	l.running.Wait()
}

func (c *cluster) useLane(ctx context.Context, lane, client int, random *rand.Rand) {
	seen := ""
	for ctx.Err() == nil && c.checker.ok() {
		key := c.history.key(lane)
		o := history.Operation{Client: client, Key: key}
		switch n := random.IntN(10); {
		case n < 4:
			o.Kind = history.Get
		case n < 7:
			o.Kind = history.Put
		case n < 9:
			o.Kind, o.Expect = history.Swap, seen
		default:
			o.Kind = history.Delete
		}
		if response := c.do(slotOf(lane), c.history.begin(o), random); response != nil && o.Kind == history.Get {
			seen = response.Value
		}
		_ = pace.Sleep(ctx, time.Duration(random.Int64N(int64(thinkMax))))
	}
}

// readAll reads every key once more, at the end.
func (c *cluster) readAll() {
	var reading sync.WaitGroup
	for lane := range lanes {
		for _, key := range c.history.keysOf(lane) {
			reading.Go(func() {
				o := c.history.begin(history.Operation{Client: lanes * clientsPerLane, Key: key, Kind: history.Get})
				if c.do(slotOf(lane), o, nil) == nil {
					c.checker.violation("%s in slot %d cannot be read at the end", key, slotOf(lane))
				}
			})
		}
	}
	reading.Wait()
}

// do sends an operation to the node that serves the slot.
func (c *cluster) do(slot api.Slot, o history.Operation, random *rand.Rand) *history.Response {
	response, outcome := send(c, slot, random, func(ctx context.Context, p *process) (history.Response, error) { return p.serve(ctx, slot, o) })
	switch outcome {
	case answered:
		c.end(o, &response)
		return &response
	case unknown:
		c.end(o, nil)
	default:
		c.history.refused(o)
		c.checker.count(func(c *counts) { c.Refused++ })
	}
	return nil
}

// outcome is what a client knows of a request.
type outcome uint8

const (
	refusedByAll outcome = iota // it had no effect
	answered
	unknown // it may have an effect, or get one
)

// send sends a request to the node that serves the slot, and retries elsewhere if that refuses it, as a proxy does.
func send[A any](c *cluster, slot api.Slot, random *rand.Rand, serve func(context.Context, *process) (A, error)) (response A, is outcome) {
	ctx, cancel := context.WithTimeout(context.Background(), operationTime)
	defer cancel()
	for ctx.Err() == nil {
		p := c.ownerOf(slot, random)
		if p == nil {
			_ = pace.Sleep(ctx, 20*time.Millisecond)
			continue
		}
		attempt, done := context.WithTimeout(ctx, attemptTimeout)
		response, err := call(attempt, c.network, clients, host(p.id), func(late context.Context) (none A, err error) {
			if !p.alive() {
				return none, errRefused
			}
			bounded, cancel := context.WithTimeout(late, attemptTimeout)
			defer cancel()
			return serve(bounded, p)
		})
		done()
		switch {
		case refused(err):
		case err != nil || !p.alive():
			return response, unknown
		default:
			return response, answered
		}
		_ = pace.Sleep(ctx, 10*time.Millisecond)
	}
	return response, refusedByAll
}

func (c *cluster) end(o history.Operation, response *history.Response) {
	if response == nil && o.Kind == history.Get {
		c.history.refused(o)
		return
	}
	c.history.ended(o, response)
	c.checker.count(func(c *counts) {
		switch {
		case response == nil:
			c.Unknown++
		case o.Kind == history.Get:
			c.Read++
		}
	})
}

// ownerOf returns the process of the slot's primary, or occasionally any other.
func (c *cluster) ownerOf(slot api.Slot, random *rand.Rand) *process {
	if random != nil && random.IntN(20) == 0 {
		return c.nodes[random.IntN(len(c.nodes))].process()
	}
	owner := c.controlPlane.newest().Ring().SlotConfig(slot).Primary
	for _, n := range c.nodes {
		if n.id == owner {
			return n.process()
		}
	}
	return nil
}

// refusals are responses after which the operation had no effect.
var refusals = map[api.Code]bool{
	api.CodeNotOwner: true, api.CodeSlotMoving: true, api.CodeNotConfirmed: true, api.CodeTooFewInSync: true, api.CodeStorageFull: true,
}

func refused(err error) bool { return refusals[api.CodeOf(err)] || errors.Is(err, errRefused) }

var errDiffers = errors.New("the key holds something else")

// serve is what a service's handler does.
func (p *process) serve(ctx context.Context, slot api.Slot, o history.Operation) (response history.Response, err error) {
	if p.engine.SlotStatus(slot).State == replication.NotServedHere {
		return response, p.notOwner(slot)
	}
	if o.Kind == history.Get {
		err = p.engine.Read(ctx, slot, func() error { response.Value = p.entries.get(slot, o.Key); return nil }, false)
		return response, err
	}
	var record []byte
	id := strconv.Itoa(o.ID)
	ctx = context.WithValue(ctx, requestIDKey{}, id)
	_, err = p.engine.Update(ctx, slot, []byte(o.Key), func() (_ []byte, err error) {
		record, err = p.propose(slot, o, &response)
		return record, err
	})
	switch {
	case errors.Is(err, errDiffers):
		return history.Response{}, nil
	case err != nil:
		return response, err
	}
	p.acknowledge(slot, record)
	if p.shipper != nil && p.alive() {
		p.archive.noteAcked(slot, o.Key, ackedWrite{id, time.Now()})
	}
	return response, nil
}

func (p *process) notOwner(slot api.Slot) error {
	return api.NewProblem(api.CodeNotOwner, "node %s does not hold slot %d", p.id, slot)
}

func (p *process) propose(slot api.Slot, o history.Operation, response *history.Response) ([]byte, error) {
	held := p.entries.get(slot, o.Key)
	switch o.Kind {
	case history.Swap:
		if held != o.Expect {
			return nil, errDiffers
		}
		response.Held = true
	case history.Delete:
		if held == "" {
			return nil, errDiffers
		}
		response.Held = true
	}
	return json.Marshal(change{ID: o.ID, Key: o.Key, Value: o.Value, Fill: strings.Repeat("x", o.ID%7*200)})
}

// acknowledge has the checker look for a record before its client gets the response.
func (p *process) acknowledge(slot api.Slot, record []byte) {
	seq, digest, found := p.log.find(slot, record)
	if !p.alive() {
		return
	}
	if !found {
		p.checker.violation("3: %s acknowledged record %s of slot %d, which is not durable there", p.id, record, slot)
		return
	}
	p.checker.checkAcked(slot, ackedRecord{seq, digest}, p.cluster.observerOf)
}

func laneKey(lane, n int) string { return fmt.Sprintf("k%d-%d", lane, n) }
