package keyops

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

const (
	keyQueryMax = 1 << 20 // bytes: all slots of the largest ring fit
	// confirmSlotsTimeout is how long a listing waits until the replicas have confirmed its slots. The member asks again for the rest.
	confirmSlotsTimeout = 2 * time.Second
	confirmsAtOnce      = 256
)

var (
	errNotServed    = errors.New("the node does not serve the slot now")
	errNotConfirmed = errors.New("the slot's replicas have not confirmed that the node still serves it")
)

// keyLister lists and describes the keys of the slots that the node serves.
type keyLister struct {
	*Operations
	// scans has an element for each slot that is being read. Listings leave half of a large machine to requests.
	scans chan struct{}
}

func newKeyLister(o *Operations) *keyLister {
	return &keyLister{Operations: o, scans: make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2))}
}

// list responds to a keylist.Query. It first has the replicas confirm all slots, and then reads them. So each state is at least as new
// as the request, and no result has to be kept until it is confirmed.
func (l *keyLister) list(w http.ResponseWriter, r *http.Request) error {
	opened, service, problem := l.Open()
	if problem != nil {
		return problem
	}
	s := &keyListing{keyLister: l, engine: opened.Engine, service: service}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, keyQueryMax)).Decode(&s.query); err != nil {
		return api.NewProblem(api.CodeInvalid, "the body is not a query in JSON: %v", err)
	}
	slices.Sort(s.query.Slots)
	slots := slices.Compact(s.query.Slots)
	if len(slots) == 0 || int(slots[len(slots)-1]) >= l.Node.View().Table.Bits.Slots() ||
		s.query.Limit < 1 || s.query.Limit > api.KeyPageMax+1 || !slices.Contains(api.KeyOrders, s.query.Order) {
		return api.NewProblem(api.CodeInvalid, "the slots, the order or the limit of the query are out of range")
	}
	s.first = keylist.NewFirst(s.query.Order, s.query.After, s.query.Limit)

	confirming, cancel := context.WithTimeout(r.Context(), confirmSlotsTimeout)
	defer cancel()
	slots = s.each(confirming, slots, make(chan struct{}, confirmsAtOnce), s.confirm)
	s.result.Slots = s.each(r.Context(), slots, l.scans, s.scan)
	s.result.Keys = s.first.Entries()
	if s.query.Order != api.KeysByRequests {
		for i, entry := range s.result.Keys {
			s.result.Keys[i].Requests = int64(l.Limiter.Requests(entry.Key))
		}
	}
	endpoint.WriteJSON(w, s.result)
	return nil
}

// keyListing is the work for one query.
type keyListing struct {
	*keyLister
	engine  Engine
	service Service
	query   keylist.Query

	mu     sync.Mutex
	first  *keylist.First
	result keylist.Result
}

// each calls do for as many slots at a time as places has room. It returns those for which it has succeeded; the others are missing.
func (s *keyListing) each(ctx context.Context, slots []api.Slot, places chan struct{}, do func(context.Context, api.Slot) error) (done []api.Slot) {
	var running sync.WaitGroup
	for _, slot := range slots {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			err := errNotServed
			if s.Node.Owns(slot) { // the engine would wait for a slot that moves
				err = do(ctx, slot)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if err == nil {
				done = append(done, slot)
			} else {
				s.result.Missing = keylist.AddMissing(s.result.Missing, api.MissingSlots{Slots: []api.Slot{slot}, Node: s.Node.ID(), Reason: err.Error()})
			}
		})
	}
	running.Wait()
	return done
}

func (s *keyListing) confirm(ctx context.Context, slot api.Slot) error {
	switch err := s.engine.Read(ctx, slot, func() error { return nil }, false); {
	case err == nil:
		return nil
	case api.CodeOf(err) == api.CodeNotConfirmed:
		return errNotConfirmed
	default:
		return errNotServed
	}
}

// scan adds the keys of a slot to the result: all of them or none.
func (s *keyListing) scan(ctx context.Context, slot api.Slot) error {
	first := keylist.NewFirst(s.query.Order, s.query.After, s.query.Limit)
	var total api.KeyTotal
	err := errNotServed
	_ = s.engine.Hold(ctx, slot, func(held context.Context) { // after an error, err is still set
		if total, err = s.read(ctx, slot, first); !s.engine.Holds(held, slot) {
			err = errNotServed // its state may have been dropped meanwhile
		}
	})
	if err != nil {
		return err
	}
	entries := first.Entries()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, entry := range entries {
		s.first.Add(entry)
	}
	s.result.Total.Keys += total.Keys
	s.result.Total.Bytes += total.Bytes
	return nil
}

func (s *keyListing) read(ctx context.Context, slot api.Slot, into *keylist.First) (total api.KeyTotal, err error) {
	done := ctx.Done()
	for state, err := range s.service.Keys(slot) {
		if err != nil {
			return total, fmt.Errorf("cannot read the keys: %w", err)
		}
		select {
		case <-done:
			return total, ctx.Err()
		default:
		}
		if !bytes.HasPrefix(state.Key, s.query.Prefix) || s.Restrictions.IsReserved(state.Key) {
			continue
		}
		total.Keys++
		total.Bytes += state.Bytes
		entry := keylist.Entry{Key: state.Key, Bytes: state.Bytes, Written: keylist.Milliseconds(state.Written), Slot: slot}
		if s.query.Order == api.KeysByRequests { // other orders need this only for the keys that are left
			entry.Requests = int64(s.Limiter.Requests(state.Key))
		}
		into.Add(entry)
	}
	if groups := s.Node.View().Settings.Groups; total.Keys == 0 && int(slot) < int(groups) { // a group exists before it has state
		if name := groups.AppendName(nil, int(slot)); bytes.HasPrefix(name, s.query.Prefix) {
			total.Keys++
			into.Add(keylist.Entry{Key: name, Slot: slot})
		}
	}
	return total, nil
}
