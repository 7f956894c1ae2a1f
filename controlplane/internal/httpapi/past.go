package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/commalist"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// Limits of a filter of changes.
const (
	filterKindsMax = 64
	filterActorMax = 256 // bytes
)

// pastRoutes say which nodes have served the slots earlier.
type pastRoutes struct {
	replica Replica
}

func (g *pastRoutes) routes() []route {
	return []route{
		{"GET", "/v1/ring/primaries", onLeaderOrStale, g.showPrimaries},
		{"GET", "/v1/ring/moves", onLeaderOrStale, g.listMoves},
		{"GET", "/v1/ring/timeline", onLeaderOrStale, g.showTimeline},
	}
}

// showPrimaries answers GET /v1/ring/primaries?at=.
func (g *pastRoutes) showPrimaries(w http.ResponseWriter, r *http.Request) error {
	point, field, problem := pointOf(r.URL.Query())
	if problem != nil {
		return problem
	}
	then, problem := g.replica.State().Past().Ring(point, time.Now())
	if problem != nil {
		return inField(problem, field)
	}
	shown := then.Primaries()
	shown.At = point
	return writeJSON(w, http.StatusOK, shown)
}

// listMoves answers GET /v1/ring/moves?key= or ?key_hex=.
func (g *pastRoutes) listMoves(w http.ResponseWriter, r *http.Request) error {
	key, problem := api.LookupKey(r.URL.Query())
	if problem != nil {
		return problem
	}
	before, limit, problem := page(r)
	problem = cmp.Or(problem, refusePast(r.URL.Query(), "at", "since", "until"))
	if problem != nil {
		return problem
	}
	state := g.replica.State()
	view, err := ring.NewView(state.Settings, state.Ring().Table())
	if err != nil {
		return err
	}
	past, now := state.Past(), view.Location(key)
	moves, more := past.Moves(key, before, limit)
	list := api.KeyMoveList{Key: now.Key, KeyHex: now.KeyHex, Group: now.Group, Slot: now.Slot, Moves: moves}
	list.Rules, list.HistoryReach = past.KeyRulesChanges(), past.Reach()
	if !slices.ContainsFunc(list.Rules, func(earlier api.KeyRulesChange) bool { return hintFor(earlier.Before, key) == nil }) {
		list.Hint = hintFor(state.Settings.Keys, key)
	}
	if len(now.Replicas) > 0 {
		list.Primary = now.Replicas[0].ID
	}
	if more {
		list.Next = moves[len(moves)-1].Version.Number
	}
	return writeJSON(w, http.StatusOK, list)
}

// showTimeline answers GET /v1/ring/timeline?since=&until=.
func (g *pastRoutes) showTimeline(w http.ResponseWriter, r *http.Request) error {
	since, until, problem := periodOf(r.URL.Query())
	if problem != nil {
		return problem
	}
	timeline, problem := g.replica.State().Past().Timeline(since, until, time.Now())
	if problem != nil {
		return problem
	}
	return writeJSON(w, http.StatusOK, timeline)
}

// pointOf returns the point that a query asks for, and the parameter that has it. The point is empty only if there is no such parameter.
func pointOf(query url.Values) (point api.RingPoint, field string, problem *api.Problem) {
	switch {
	case query.Has("at") && query.Has("version"):
		return "", "", api.NewProblem(api.CodeInvalid, "give either at or version").InField("at")
	case query.Has("at"):
		field = "at"
	case query.Has("version"):
		field = "version"
	default:
		return "", "", nil
	}
	if query.Get(field) == "" {
		return "", "", api.NewProblem(api.CodeInvalid, "it is empty; leave it out to ask for the present").InField(field)
	}
	return api.RingPoint(withPlus(query.Get(field))), field, nil
}

// withPlus returns a time whose offset a query has left unescaped, so that its plus sign has become a space.
func withPlus(text string) string { return strings.ReplaceAll(text, " ", "+") }

// refusePast refuses the parameters with which a client may ask about the past, for a route that would answer for the present.
func refusePast(query url.Values, names ...string) *api.Problem {
	for _, name := range names {
		if query.Has(name) {
			return api.NewProblem(api.CodeInvalid, "this route does not take it").InField(name).
				WithNext("for the past: GET /v1/ring/primaries?at=, or GET /v1/ring/locate?key=&at=")
		}
	}
	return nil
}

// periodOf reads ?since= and ?until=.
func periodOf(query url.Values) (since, until time.Time, problem *api.Problem) {
	since, sinceProblem := timeParameter(query, "since")
	until, untilProblem := timeParameter(query, "until")
	problem = cmp.Or(sinceProblem, untilProblem, refusePast(query, "at"))
	if problem == nil && !until.IsZero() && until.Before(since) {
		problem = api.NewProblem(api.CodeInvalid, "it is earlier than since").InField("until")
	}
	return since, until, problem
}

func timeParameter(query url.Values, name string) (time.Time, *api.Problem) {
	text := query.Get(name)
	if text == "" {
		return time.Time{}, nil
	}
	at, err := time.Parse(time.RFC3339, withPlus(text))
	at = at.UTC()
	if err != nil || at.Year() < 1970 || at.Year() > 9999 {
		return time.Time{}, api.NewProblem(api.CodeInvalid, "%q is not a time from 1970 on, such as 2027-01-02T15:04:05Z", api.Truncate(text)).InField(name)
	}
	return at, nil
}

func flagParameter(query url.Values, name string) (bool, *api.Problem) {
	isSet, err := strconv.ParseBool(cmp.Or(query.Get(name), "false"))
	if err != nil {
		return false, api.NewProblem(api.CodeInvalid, "%q is neither true nor false", api.Truncate(query.Get(name))).InField(name)
	}
	return isSet, nil
}

// changeFilterOf reads the parameters that api.ChangeFilter.Query writes.
func changeFilterOf(query url.Values) (api.ChangeFilter, *api.Problem) {
	filter := api.ChangeFilter{Node: api.NodeID(query.Get("node")), Actor: query.Get("actor")}
	if kinds := query.Get("kind"); kinds != "" {
		filter.Kinds = commalist.Split(kinds)
	}
	if len(filter.Kinds) > filterKindsMax {
		return filter, api.NewProblem(api.CodeInvalid, "a filter has at most %d kinds", filterKindsMax).InField("kind")
	}
	if len(filter.Actor) > filterActorMax {
		return filter, api.NewProblem(api.CodeInvalid, "an actor has at most %d bytes", filterActorMax).InField("actor")
	}
	var period, noData, people *api.Problem
	filter.Since, filter.Until, period = periodOf(query)
	filter.NoData, noData = flagParameter(query, "no_data")
	filter.People, people = flagParameter(query, "people")
	return filter, cmp.Or(period, noData, people, history.CheckFilter(filter))
}
