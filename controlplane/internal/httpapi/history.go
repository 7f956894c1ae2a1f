package httpapi

import (
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// historyRoutes show the versions and changes of the ring.
type historyRoutes struct {
	replica  Replica
	commands *commandWriter
	progress *progressReporter
}

func (g *historyRoutes) routes() []route {
	return []route{
		{"GET", "/v1/ring/versions", onLeaderOrStale, g.listVersions},
		{"GET", "/v1/ring/versions/{version}", onLeaderOrStale, g.showVersion},
		{"GET", "/v1/ring/changes", onLeaderOrStale, g.listChanges},
		{"POST", "/v1/ring/changes", onLeader, g.recordData},
		{"GET", "/v1/ring/changes/{id}", onLeaderOrStale, g.showChange},
		{"GET", "/v1/ring/diff", onLeaderOrStale, g.diffRing},
	}
}

// listVersions answers GET /v1/ring/versions.
func (g *historyRoutes) listVersions(w http.ResponseWriter, r *http.Request) error {
	before, limit, problem := page(r)
	if problem != nil {
		return problem
	}
	state := g.replica.State()
	versions, more := state.History().Versions(before, limit)
	list := api.VersionList{Versions: versions, Oldest: state.History().OldestVersion()}
	if more {
		list.Next = versions[len(versions)-1].Version.Number
	}
	return writeJSON(w, http.StatusOK, list)
}

// showVersion answers GET /v1/ring/versions/{version}.
func (g *historyRoutes) showVersion(w http.ResponseWriter, r *http.Request) error {
	state := g.replica.State()
	version, problem := parseVersion(r.PathValue("version"), state.Generation)
	if problem != nil {
		return problem
	}
	past, problem := pastAt(state, version)
	if problem != nil {
		return problem
	}
	versions, _ := state.History().Versions(version.Number+1, 1)
	shown := api.RingVersion{Version: version, Cause: "the oldest kept"}
	if len(versions) == 1 && versions[0].Version == version {
		shown = versions[0]
	}
	shown.Digest = past.Table.Digest().String()
	return writeJSON(w, http.StatusOK, shown)
}

func pastAt(state *fsm.State, version api.Version) (history.RingAt, *api.Problem) {
	switch {
	case version.Generation > state.Generation:
		return history.RingAt{}, api.NewProblem(api.CodeVersionUnknown, "the ring is in generation %d", state.Generation)
	case version.Generation < state.Generation:
		problem := api.NewProblem(api.CodeVersionGone, "generation %d is no longer kept", version.Generation)
		problem.Oldest = state.History().OldestVersion().String()
		return history.RingAt{}, problem
	}
	return state.At(version.Number)
}

// listChanges answers GET /v1/ring/changes.
func (g *historyRoutes) listChanges(w http.ResponseWriter, r *http.Request) error {
	before, limit, problem := page(r)
	if problem != nil {
		return problem
	}
	filter, problem := changeFilterOf(r.URL.Query())
	if problem != nil {
		return problem
	}
	list, err := g.changes(filter, api.ChangeID(before), limit, seesKeys(r))
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, list)
}

func (g *historyRoutes) changes(filter api.ChangeFilter, before api.ChangeID, limit int, seesKeys bool) (api.ChangeList, error) {
	past := g.replica.State().Past()
	completeSince, problem := past.CompleteSince(filter, time.Now())
	if problem != nil {
		return api.ChangeList{}, problem
	}
	changes, more := past.Changes(filter, before, limit)
	list := api.ChangeList{Changes: []api.Change{}, Oldest: past.OldestChange(), Filter: filter, CompleteSince: completeSince}
	list.Gaps = past.Gaps(filter.Since, filter.Until)
	for _, change := range changes {
		list.Changes = append(list.Changes, g.show(past, change, seesKeys))
	}
	if more {
		list.Next = changes[len(changes)-1].ID
	}
	return list, nil
}

// showChange answers GET /v1/ring/changes/{id}.
func (g *historyRoutes) showChange(w http.ResponseWriter, r *http.Request) error {
	id, problem := changeOf(r)
	if problem != nil {
		return problem
	}
	past := g.replica.State().Past()
	change, problem := past.Change(id)
	if problem != nil {
		return problem
	}
	shown := g.show(past, change, seesKeys(r))
	shown.Want = change.Want()
	return writeJSON(w, http.StatusOK, shown)
}

func changeOf(r *http.Request) (api.ChangeID, *api.Problem) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 53)
	if err != nil {
		return 0, api.NewProblem(api.CodeInvalid, "%q is not a change id", api.Truncate(r.PathValue("id"))).InField("id")
	}
	return api.ChangeID(id), nil
}

// diffRing answers GET /v1/ring/diff?from=&to=, or ?change= for the effect of one change.
func (g *historyRoutes) diffRing(w http.ResponseWriter, r *http.Request) error {
	past, query := g.replica.State().Past(), r.URL.Query()
	compare := diffPoints
	if query.Has("change") {
		compare = diffChange
	}
	diff, problem := compare(past, query)
	if problem != nil {
		return problem
	}
	return writeJSON(w, http.StatusOK, diff)
}

func diffPoints(past *history.Past, query url.Values) (api.RingDiff, *api.Problem) {
	if query.Get("from") == "" {
		return api.RingDiff{}, api.NewProblem(api.CodeInvalid, "a version such as 7 or 1-7, or a change such as c3, is required").InField("from")
	}
	now := time.Now()
	from, problem := past.Ring(api.RingPoint(withPlus(query.Get("from"))), now)
	if problem != nil {
		return api.RingDiff{}, inField(problem, "from")
	}
	to, problem := past.Ring(api.RingPoint(withPlus(query.Get("to"))), now)
	if problem != nil {
		return api.RingDiff{}, inField(problem, "to")
	}
	return history.Diff(from, to)
}

func diffChange(past *history.Past, query url.Values) (api.RingDiff, *api.Problem) {
	if query.Has("from") || query.Has("to") {
		return api.RingDiff{}, api.NewProblem(api.CodeInvalid, "change cannot be combined with from or to").InField("change")
	}
	diff, problem := past.DiffChange(query.Get("change"))
	if problem != nil {
		return diff, inField(problem, "change")
	}
	return diff, nil
}

func inField(problem *api.Problem, field string) *api.Problem {
	if problem.Code == api.CodeInvalid {
		problem.Field = field
	}
	return problem
}

// show returns a change with its progress, and with the keys that it is about if the client may see them.
func (g *historyRoutes) show(past *history.Past, change *history.Change, seesKeys bool) api.Change {
	shown := g.progress.showProgress(past.Show(change, seesKeys))
	if !seesKeys {
		shown.Progress.Blocked = blockedWithoutKeys(shown.Progress.Blocked)
		if use := inUseWithoutKey(shown.Progress.InUse); use != nil {
			use.Next = wayOut(use.Oldest, shown.ID)
			shown.Progress.InUse = use
		}
		return shown
	}
	switch {
	case change.Key == "":
	case change.Kind == api.ChangeKindData, change.Kind == api.ChangeKindDomain:
		shown.Cause = change.Words + " " + change.Key
	default:
		shown.Cause = change.Kind + " key " + change.Key
	}
	return shown
}

// recordData answers POST /v1/ring/changes.
func (g *historyRoutes) recordData(w http.ResponseWriter, r *http.Request) error {
	var asked api.DataChange
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	if problem := asked.Validate(); problem != nil {
		return problem
	}
	return g.commands.proposeAndRespond(w, r, history.RecordData{DataChange: asked})
}
