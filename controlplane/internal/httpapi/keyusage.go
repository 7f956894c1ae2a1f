package httpapi

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	// A page of usage has the ring in parts of 1/usageParts, until it has usageDays of all its keys together.
	usageParts = 128
	usageDays  = 100_000
)

// usagePage is an api.UsagePage whose keys stay as the nodes have encoded them.
type usagePage struct {
	api.UsagePage
	Keys []json.RawMessage `json:"keys"`
}

// usage answers GET /v1/keys/usage. A page has all keys of its slots, or the request fails.
func (g *keyListRoutes) usage(w http.ResponseWriter, r *http.Request) error {
	query, first, problem := g.parseUsage(r)
	if problem != nil {
		return problem
	}
	ctx, client, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, keyPageTimeout)
	defer cancel()
	count := client.View().Table.Bits.Slots()
	end, days := count, int(query.To.Sub(query.From)/(24*time.Hour))+1
	if query.Key != nil {
		first = int(client.View().Slot(query.Key))
		end = first + 1
	}
	page := usagePage{api.UsagePage{From: query.From.Format(time.DateOnly), To: query.To.Format(time.DateOnly)}, []json.RawMessage{}}
	for began := time.Now(); first < end && len(page.Keys)*days < usageDays && time.Since(began) < slotPatience; first += len(query.Slots) {
		query.Slots = slotRange(first, min(end, first+max(1, count/usageParts)))
		result, err := askUsage(ctx, client, query)
		if err != nil {
			return err
		}
		for _, slot := range query.Slots {
			page.Keys = append(page.Keys, scopeOf(r).usage(result[slot])...)
		}
	}
	if first < end {
		page.Next = strconv.Itoa(first)
	}
	return writeJSON(w, http.StatusOK, page)
}

// parseUsage returns the query without slots, and the first slot of the page.
func (g *keyListRoutes) parseUsage(r *http.Request) (query keylist.UsageQuery, first int, problem *api.Problem) {
	values, state := r.URL.Query(), g.replica.State()
	if query.From, query.To, problem = api.UsageDays(values, time.Now()); problem == nil && (values.Has("key") || values.Has("key_hex")) {
		if query.Key, problem = api.LookupKey(values); problem == nil {
			problem = state.Settings.Groups.Check(query.Key)
		}
	}
	first, err := strconv.Atoi(values.Get("after"))
	switch kinds := state.Nodes.Kinds(); {
	case problem != nil:
	case values.Has("after") && (err != nil || first < 0 || first >= state.Slots.Count()):
		problem = api.NewProblem(api.CodeInvalid, "it is not the field next of a page").InField("after")
	case len(kinds) > 0 && !slices.ContainsFunc(kinds, api.Kind.RunsPrograms):
		problem = api.NewProblem(api.CodeUnsupported, "the nodes are of the kind %s; only sidecars with --per-key count usage", kinds[0].Describe())
	}
	return query, first, problem
}

// askUsage returns the usage of all slots of a query, each from one node.
func askUsage(ctx context.Context, client *slotclient.Client, query keylist.UsageQuery) (keylist.UsageResult, error) {
	var mu sync.Mutex
	all := keylist.UsageResult{}
	missing := client.AskPrimaries(ctx, slotclient.Rounds{Slots: query.Slots, Patience: slotPatience}, func(b *slotclient.Batch) error {
		asked, result := query, keylist.UsageResult{}
		asked.Slots, asked.Now = b.Slots, time.Now()
		if err := client.Call(ctx, b.Node, slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + keylist.UsageName, Body: asked}, &result); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		maps.Copy(all, result)
		b.Done(slices.Collect(maps.Keys(result))...)
		return nil
	})
	if len(missing) > 0 {
		return nil, api.NewProblem(api.CodeOwnerDown, "cannot ask for slot %d: %s", missing[0].Slots[0], slotclient.Reason(missing[0].Err)).WithNext("stead doctor")
	}
	return all, nil
}
