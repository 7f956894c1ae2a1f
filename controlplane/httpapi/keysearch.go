package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	// slotPatience is how long a member asks again for a slot that moves or fails over.
	slotPatience = 4 * time.Second
	// searchesAtOnce is how many nodes a member asks at a time for one page.
	searchesAtOnce = 32
)

// keySearch collects the first keys of a query from the nodes. A slot counts once: it is asked for again only if no response has
// covered it.
type keySearch struct {
	client    *slotclient.Client
	query     keylist.Query // without slots
	hasWaited bool          // without success; slots get only one attempt from then on
	missing   []api.MissingSlots

	mu          sync.Mutex
	first       *keylist.First
	total       api.KeyTotal
	covered     int                   // slots
	failed      []api.MissingSlots    // in this round
	isHopeless  bool                  // no later round can cover one of them
	unsupported *api.Problem          // of a node that cannot list keys
	unreachable map[api.NodeID]string // why, in the last attempt
}

func newKeySearch(client *slotclient.Client, query keylist.Query, hasWaited bool) *keySearch {
	return &keySearch{
		client: client, query: query, hasWaited: hasWaited,
		first: keylist.NewFirst(query.Order, query.After, query.Limit), unreachable: make(map[api.NodeID]string),
	}
}

// ask covers slots, or adds them to the missing ones.
func (s *keySearch) ask(ctx context.Context, slots []api.Slot) {
	view := s.client.View()
	s.round(ctx, view, slots)
	for end := time.Now().Add(slotPatience); len(s.failed) > 0 && !s.isHopeless && !s.hasWaited; {
		if time.Now().After(end) || s.client.Renew(ctx, view) != nil {
			s.hasWaited = true
			break
		}
		slots = nil
		for _, failed := range s.failed {
			slots = append(slots, failed.Slots...)
		}
		view = s.client.View()
		s.round(ctx, view, slots)
	}
	for _, failed := range s.failed {
		s.missing = keylist.AddMissing(s.missing, failed)
	}
}

// round asks the primary of each slot once.
func (s *keySearch) round(ctx context.Context, view *ring.View, slots []api.Slot) {
	s.failed, s.isHopeless = nil, true
	byNode := make(map[ring.NodeIndex][]api.Slot)
	for _, slot := range slots {
		primary := view.Table.Primary(slot)
		byNode[primary] = append(byNode[primary], slot)
	}
	var running sync.WaitGroup
	places := make(chan struct{}, searchesAtOnce)
	for index, slots := range byNode {
		node, isListed := view.Table.Node(index)
		s.mu.Lock()
		switch reason := s.unreachable[node.ID]; {
		case !isListed:
			s.fail(api.MissingSlots{Slots: slots, Reason: "no node serves the slot"})
		case node.Status == ring.StatusDown:
			s.fail(api.MissingSlots{Slots: slots, Node: node.ID, Reason: "the node is down"})
		case s.hasWaited && reason != "":
			s.fail(api.MissingSlots{Slots: slots, Node: node.ID, Reason: reason})
		default:
			running.Go(func() {
				places <- struct{}{}
				defer func() { <-places }()
				s.askNode(ctx, node, slots)
			})
		}
		s.mu.Unlock()
	}
	running.Wait()
}

// fail notes slots for which a later round may succeed. The search is locked.
func (s *keySearch) fail(missing api.MissingSlots) {
	s.failed, s.isHopeless = append(s.failed, missing), false
}

func (s *keySearch) askNode(ctx context.Context, node ring.Node, slots []api.Slot) {
	query := s.query
	query.Slots = slots
	var result keylist.Result
	err := s.client.Call(ctx, node, slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + keylist.ListName, Body: query}, &result)
	if err == nil && !accountsFor(result, len(slots)) {
		err = api.NewProblem(api.CodeUnsupported, "the response of node %s is not a list of keys", node.ID)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.unreachable, node.ID)
	if err != nil {
		missing := api.MissingSlots{Slots: slots, Node: node.ID, Reason: withoutAgain(err)}
		s.failed, s.unreachable[node.ID] = append(s.failed, missing), missing.Reason
		s.isHopeless = s.isHopeless && !errors.Is(err, slotclient.ErrAgain)
		if api.CodeOf(err) == api.CodeUnsupported {
			s.unsupported, _ = errors.AsType[*api.Problem](err)
		}
		return
	}
	for _, entry := range result.Keys {
		entry.Node = node.ID
		s.first.Add(entry)
	}
	s.total.Keys += result.Total.Keys
	s.total.Bytes += result.Total.Bytes
	s.covered += len(result.Slots)
	for _, missing := range result.Missing {
		s.fail(missing)
	}
}

// accountsFor reports whether a result names as many slots as were asked for.
func accountsFor(result keylist.Result, slots int) bool {
	for _, missing := range result.Missing {
		slots -= len(missing.Slots)
	}
	return slots == len(result.Slots)
}

// withoutAgain returns the text of an error of package slotclient, for someone who gets it after the last attempt.
func withoutAgain(err error) string {
	return strings.TrimPrefix(err.Error(), fmt.Sprintf("%v: ", slotclient.ErrAgain))
}
