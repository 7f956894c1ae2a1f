package httpapi

import (
	"cmp"
	"context"
	"encoding/hex"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keylist"
)

const (
	// keyPageTimeout is how long the nodes may take for a page of keys. Package client waits longer.
	keyPageTimeout = 50 * time.Second
	// firstSlots is how many slots a page in the order of slots asks for, before it knows how many keys a slot has.
	firstSlots = 16
)

// Paths that respond with pages.
const (
	keyListPath  = "/v1/keys"
	keyUsagePath = "/v1/keys/usage"
)

// keyListRoutes list and describe keys.
type keyListRoutes struct {
	hosts   *domainRoutes
	replica Replica
	nodes   *keyNodes
}

// Any member can list keys: the nodes confirm that they serve the slots, so an old ring cannot falsify a list.
func (g *keyListRoutes) routes() []route {
	return []route{
		{"GET", keyListPath, anyMember, g.list},
		{"GET", "/v1/keys/show", onLeaderOrStale, g.show},
		{"GET", "/v1/keys/logs", anyMember, g.logs},
		{"GET", keyUsagePath, anyMember, g.usage},
		{"GET", "/v1/keys/releases", anyMember, g.countReleases},
	}
}

// list answers GET /v1/keys.
func (g *keyListRoutes) list(w http.ResponseWriter, r *http.Request) error {
	query, after, problem := parseKeyQuery(r.URL.Query(), g.replica.State().Slots.Count())
	if problem != nil {
		return problem
	}
	if query.Prefix, problem = scopeOf(r).narrow(query.Prefix); problem != nil {
		return problem
	}
	if problem := g.checkKeyed(); problem != nil {
		return problem
	}
	ctx, client, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, keyPageTimeout)
	defer cancel()
	limit := query.Limit
	query.Limit++ // says whether there is another page
	search := newKeySearch(client, query, after.HasWaited)
	if count := client.View().Table.Bits.Slots(); query.Order == api.KeysBySlot {
		searchInOrder(ctx, search, int(after.Rank), count)
	} else {
		search.ask(ctx, slotRange(0, count))
	}
	if search.covered == 0 && search.unsupported != nil {
		return search.unsupported
	}
	return writeJSON(w, http.StatusOK, scopeOf(r).page(pageOf(search, limit)))
}

// checkKeyed refuses a cluster of sidecars without state. They would pass a request about keys on to the service.
func (g *keyListRoutes) checkKeyed() *api.Problem {
	if slices.Contains(g.replica.State().Nodes.Kinds(), api.KindPlain) {
		return api.NewProblem(api.CodeUnsupported, "the sidecars of this cluster keep no state, so they do not know its keys").WithNext(insteadOfKeys)
	}
	return nil
}

// searchInOrder asks for one range of slots after another, until the page is full.
func searchInOrder(ctx context.Context, search *keySearch, from, end int) {
	const growthMax = 8
	for begin, count := from, firstSlots; from < end && search.first.Len() < search.query.Limit; {
		to := min(from+count, end)
		search.ask(ctx, slotRange(from, to))
		found := search.first.Len()
		needed := (search.query.Limit - found) * (to - begin) / max(found, 1)
		from, count = to, min(needed+needed/8+1, growthMax*(to-begin))
	}
}

func slotRange(from, to int) []api.Slot {
	slots := make([]api.Slot, to-from)
	for i := range slots {
		slots[i] = api.Slot(from + i)
	}
	return slots
}

func pageOf(search *keySearch, limit int) api.KeyPage {
	order, entries := search.query.Order, search.first.Entries()
	page := api.KeyPage{Keys: []api.KeySummary{}}
	if order != api.KeysBySlot {
		page.Total = &search.total
	}
	isLater := func(api.Slot) bool { return false }
	if len(entries) > limit {
		entries = entries[:limit]
		last := entries[limit-1]
		page.Next = keylist.Cursor{Order: order, Position: last.Position(order), HasWaited: search.hasWaited}.String()
		isLater = func(slot api.Slot) bool { return order == api.KeysBySlot && slot > last.Slot }
	}
	for _, entry := range entries {
		page.Keys = append(page.Keys, entry.Summary())
	}
	for _, missing := range search.missing {
		if missing.Slots = slices.DeleteFunc(missing.Slots, isLater); len(missing.Slots) > 0 {
			slices.Sort(missing.Slots)
			page.Missing = append(page.Missing, missing)
		}
	}
	slices.SortFunc(page.Missing, func(a, b api.MissingSlots) int { return cmp.Compare(a.Slots[0], b.Slots[0]) })
	return page
}

// parseKeyQuery reads ?prefix= or ?prefix_hex=, ?sort=, ?limit= and ?after=.
func parseKeyQuery(values url.Values, slots int) (query keylist.Query, after keylist.Cursor, problem *api.Problem) {
	query.Order = cmp.Or(api.KeyOrder(values.Get("sort")), api.KeysByBytes)
	if !slices.Contains(api.KeyOrders, query.Order) {
		return query, after, api.NewProblem(api.CodeInvalid, "%q is none of %v", api.Truncate(string(query.Order)), api.KeyOrders).InField("sort")
	}
	if query.Prefix, problem = parsePrefix(values); problem != nil {
		return query, after, problem
	}
	if query.Limit, problem = parseLimit(values, api.KeyPageDefault, api.KeyPageMax); problem != nil || values.Get("after") == "" {
		return query, after, problem
	}
	after, ok := keylist.ParseCursor(values.Get("after"))
	if !ok || after.Order != query.Order || after.Order == api.KeysBySlot && (after.Rank < 0 || after.Rank >= int64(slots)) {
		return query, after, api.NewProblem(api.CodeInvalid, "it is not the field next of a page in this order").InField("after")
	}
	query.After = &after.Position
	return query, after, nil
}

func parsePrefix(values url.Values) ([]byte, *api.Problem) {
	prefix := []byte(values.Get("prefix"))
	if values.Has("prefix_hex") {
		var err error
		if prefix, err = hex.DecodeString(values.Get("prefix_hex")); err != nil || values.Has("prefix") {
			return nil, api.NewProblem(api.CodeInvalid, "it must be hexadecimal, and takes the place of prefix").InField("prefix_hex")
		}
	}
	if len(prefix) > api.KeyLengthMax {
		return nil, api.NewProblem(api.CodeInvalid, "it has more than %d bytes", api.KeyLengthMax).InField("prefix")
	}
	return prefix, nil
}

func parseLimit(values url.Values, byDefault, most int) (int, *api.Problem) {
	limit, err := strconv.Atoi(cmp.Or(values.Get("limit"), strconv.Itoa(byDefault)))
	if err != nil || limit < 1 || limit > most {
		return 0, api.NewProblem(api.CodeInvalid, "it must be from 1 to %d", most).InField("limit")
	}
	return limit, nil
}
