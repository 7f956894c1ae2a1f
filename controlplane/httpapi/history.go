package httpapi

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/controlplane/fsm"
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
	versions, more := state.Versions(before, limit)
	list := api.VersionList{Versions: versions, Oldest: state.OldestVersion()}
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
	versions, _ := state.Versions(version.Number+1, 1)
	shown := api.RingVersion{Version: version, Cause: "the oldest kept"}
	if len(versions) == 1 && versions[0].Version == version {
		shown = versions[0]
	}
	shown.Digest = past.Table.Digest().String()
	return writeJSON(w, http.StatusOK, shown)
}

func pastAt(state *fsm.State, version api.Version) (fsm.RingAt, *api.Problem) {
	switch {
	case version.Generation > state.Generation:
		return fsm.RingAt{}, api.NewProblem(api.CodeVersionUnknown, "the ring is in generation %d", state.Generation)
	case version.Generation < state.Generation:
		problem := api.NewProblem(api.CodeVersionGone, "generation %d is no longer kept", version.Generation)
		problem.Oldest = state.OldestVersion().String()
		return fsm.RingAt{}, problem
	}
	return state.At(version.Number)
}

// listChanges answers GET /v1/ring/changes.
func (g *historyRoutes) listChanges(w http.ResponseWriter, r *http.Request) error {
	before, limit, problem := page(r)
	if problem != nil {
		return problem
	}
	return writeJSON(w, http.StatusOK, g.changes(api.ChangeID(before), limit, seesKeys(r)))
}

func (g *historyRoutes) changes(before api.ChangeID, limit int, seesKeys bool) api.ChangeList {
	state := g.replica.State()
	changes, more := state.History(before, limit)
	list := api.ChangeList{Changes: []api.Change{}, Oldest: state.OldestChange()}
	for _, change := range changes {
		list.Changes = append(list.Changes, g.show(change, seesKeys))
	}
	if more {
		list.Next = changes[len(changes)-1].ID
	}
	return list
}

// showChange answers GET /v1/ring/changes/{id}.
func (g *historyRoutes) showChange(w http.ResponseWriter, r *http.Request) error {
	id, problem := changeOf(r)
	if problem != nil {
		return problem
	}
	state := g.replica.State()
	change, problem := state.Change(id)
	if older, _ := state.History(id+1, 1); len(older) == 1 && older[0].ID == id {
		change = older[0]
	} else if problem != nil {
		return problem
	}
	shown := g.show(change, seesKeys(r))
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
	state := g.replica.State()
	query := r.URL.Query()
	if query.Has("change") {
		return diffChange(w, state, query)
	}
	if query.Get("from") == "" {
		return api.NewProblem(api.CodeInvalid, "a version such as 7 or 1-7, or a change such as c3, is required").InField("from")
	}
	from, problem := point(state, query.Get("from"))
	if problem != nil {
		return inField(problem, "from")
	}
	to := fsm.RingAt{Table: state.Table(), Settings: state.Settings}
	if text := query.Get("to"); text != "" {
		if to, problem = point(state, text); problem != nil {
			return inField(problem, "to")
		}
	}
	return writeJSON(w, http.StatusOK, ring.Diff(from.Table, to.Table))
}

// diffChange compares the ring before a change with the ring after it.
func diffChange(w http.ResponseWriter, state *fsm.State, query url.Values) error {
	if query.Has("from") || query.Has("to") {
		return api.NewProblem(api.CodeInvalid, "change cannot be combined with from or to").InField("change")
	}
	id, err := strconv.ParseUint(strings.TrimPrefix(query.Get("change"), "c"), 10, 53)
	if err != nil {
		return api.NewProblem(api.CodeInvalid, "%q is not a change such as c3", api.Truncate(query.Get("change"))).InField("change")
	}
	change, problem := state.Change(api.ChangeID(id))
	if problem != nil {
		return problem
	}
	from := change.First
	// First is the version at which the change was recorded. If the change made that version itself, the ring before it is the
	// previous one.
	if made, _ := state.Versions(from.Number+1, 1); len(made) == 1 && made[0].Version == from && made[0].Change == change.ID {
		from.Number--
	}
	before, problem := pastAt(state, from)
	if problem != nil {
		return problem
	}
	after, problem := pastAt(state, change.Last)
	if problem != nil {
		return problem
	}
	return writeJSON(w, http.StatusOK, ring.Diff(before.Table, after.Table))
}

func inField(problem *api.Problem, field string) *api.Problem {
	if problem.Code == api.CodeInvalid {
		problem.Field = field
	}
	return problem
}

// point returns the ring at a version ("7", "1-7") or after a change ("c3").
func point(state *fsm.State, text string) (fsm.RingAt, *api.Problem) {
	if number, isChange := strings.CutPrefix(text, "c"); isChange {
		id, err := strconv.ParseUint(number, 10, 53)
		if err != nil {
			return fsm.RingAt{}, api.NewProblem(api.CodeInvalid, "%q is not a change such as c3", api.Truncate(text))
		}
		change, problem := state.Change(api.ChangeID(id))
		if problem != nil {
			return fsm.RingAt{}, problem
		}
		return pastAt(state, change.Last)
	}
	version, problem := parseVersion(text, state.Generation)
	if problem != nil {
		return fsm.RingAt{}, problem
	}
	return pastAt(state, version)
}

// show returns a change with its progress, and with the keys that it is about if the client may see them.
func (g *historyRoutes) show(change *fsm.Change, seesKeys bool) api.Change {
	if !seesKeys {
		shown := g.progress.showProgress(change.API())
		shown.Progress.Blocked = blockedWithoutKeys(shown.Progress.Blocked)
		if use := inUseWithoutKey(shown.Progress.InUse); use != nil {
			use.Next = wayOut(use.Oldest, shown.ID)
			shown.Progress.InUse = use
		}
		return shown
	}
	shown := g.progress.showProgress(change.ForOperators())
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
	return g.commands.proposeAndRespond(w, r, fsm.RecordData{DataChange: asked})
}
