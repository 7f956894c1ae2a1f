package keyusage

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

const (
	queryMax = 1 << 20 // bytes
	// slotsAtOnce is how many slots are read at a time. Most of that time, the node waits for replicas.
	slotsAtOnce = 16
	// reportTimeout is how long a report takes at most. The member asks again for the slots that it lacks.
	reportTimeout = 20 * time.Second
	// clocksApartMax is how much the clock of the member may differ.
	clocksApartMax = 24 * time.Hour
)

// ServeReport responds to a keylist.UsageQuery, for the slots that the node serves, as their replicas confirm. It wakes no key.
func (b *Book) ServeReport(w http.ResponseWriter, r *http.Request) error {
	var query keylist.UsageQuery
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, queryMax)).Decode(&query)
	if days := dayOf(query.To) - dayOf(query.From); err != nil || days < 0 || days >= api.UsageDaysMax || len(query.Key) > api.KeyLengthMax {
		return api.NewProblem(api.CodeInvalid, "the body is not a query of usage")
	} else if apart := time.Since(query.Now).Abs(); !query.Now.IsZero() && apart > clocksApartMax { // days would be missing, or expire early
		return api.NewProblem(api.CodeConflict, "the clocks of the node and the member differ by %v", apart.Round(time.Minute))
	}
	ctx, cancel := context.WithTimeout(r.Context(), reportTimeout)
	defer cancel()
	var mu sync.Mutex
	result := keylist.UsageResult{}
	pace.ForEach(ctx, slotsAtOnce, query.Slots, func(slot api.Slot) {
		var keys []json.RawMessage
		var expired [][]byte
		err := b.node.ReadSlot(ctx, slot, func() (err error) {
			keys, expired, err = b.report(slot, query, time.Now())
			return err
		})
		if err == nil {
			b.expire(ctx, slot, expired)
			mu.Lock()
			defer mu.Unlock()
			result[slot] = keys
		}
	})
	endpoint.WriteJSON(w, result)
	return nil
}

// report returns the usage of a slot's keys and their lives in their order, and the deleted keys whose usage has expired.
func (b *Book) report(slot api.Slot, query keylist.UsageQuery, now time.Time) (keys []json.RawMessage, expired [][]byte, err error) {
	states, err := b.statesOf(slot, query.Key)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(states)) {
		state := states[name]
		floor := b.floorOf(slot, state.Key)
		data, err := b.Read(slot, state.Key)
		if err != nil {
			return nil, nil, err
		}
		if hasExpired(data, now) && hasExpired(data, query.To) && state.Bytes == 0 { // the member may share a wrong clock
			expired = append(expired, state.Key)
		}
		used := ledgerOf(data)
		used.complete(lifeOf(b.Store, slot, state), state, floor)
		for _, life := range used.lives() {
			usage, hasUsed := used[life].report(dayOf(query.From), dayOf(query.To), now)
			if !hasUsed {
				continue
			}
			usage.Key = api.EncodeKey(state.Key)
			if life != api.LifeUnnamed {
				usage.Life = life
			}
			encoded, _ := json.Marshal(usage) // its types cannot fail
			keys = append(keys, encoded)
		}
	}
	return keys, expired, nil
}

// complete adds what the store shows of a key: its floor, the size of its present life, if it has one, and that the other lives have none.
func (l ledger) complete(present api.Life, state nodesvc.KeyState, floor rows) {
	newest := cmp.Or(present, api.LifeUnnamed)
	l.settle(newest)
	for _, lost := range l.lacking(floor, newest) {
		l[newest] = l[newest].add(lost)
	}
	for life, all := range l {
		if life != present {
			l[life] = all.add(found(nodesvc.KeyState{}))
		}
	}
	if present != "" {
		l[present] = l[present].add(found(state))
	}
}

// statesOf returns the keys that have state or usage, or only one, by the keys of their annexes.
func (b *Book) statesOf(slot api.Slot, only []byte) (map[string]nodesvc.KeyState, error) {
	if only != nil {
		state, err := stateOf(b.Store, slot, only)
		state.Key = only
		return map[string]nodesvc.KeyState{"": state}, err
	}
	states := make(map[string]nodesvc.KeyState)
	for state, err := range b.Store.Keys(slot) {
		if err != nil {
			return nil, err
		}
		if state.Key = slices.Clone(state.Key); !annexkey.Usage.Has(state.Key) && !releasecall.IsPieceKey(state.Key) {
			states[string(annexkey.Usage.Of(state.Key))] = state
		} else if annexkey.Usage.Has(state.Key) && states[string(state.Key)].Key == nil {
			states[string(state.Key)] = nodesvc.KeyState{Key: annexkey.Owner(state.Key)}
		}
	}
	return states, nil
}

func hasExpired(data []byte, now time.Time) bool {
	all := sum(data)
	return len(all) > 0 && all[len(all)-1].day < firstKept(now)
}

// expire deletes the annexes of deleted keys. Only reports do that, so sleeping keys cost nothing. The next one repeats what fails.
func (b *Book) expire(ctx context.Context, slot api.Slot, keys [][]byte) {
	for _, key := range keys {
		_ = b.DeleteIf(ctx, slot, key, func(data []byte) bool { return hasExpired(data, time.Now()) })
	}
}
