package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/controlplane/internal/archivewatch"
	"github.com/stead-io/stead/internal/archive/archiveprobe"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/random"
)

const (
	// archivePrefix begins the paths whose requests take as long as nodes need for the bucket.
	archivePrefix = "/v1/archive/"
	// archiveNotesMax is how many other archives the response to enable names.
	archiveNotesMax = 10
	// archiveEndSlack is how long nodes may still write to an archive that has ended.
	archiveEndSlack = 10 * time.Second
)

// archiveSettingRoutes enable, check and disable the archive, and drop former ones.
type archiveSettingRoutes struct {
	replica  Replica
	commands *commandWriter
	nodes    *keyNodes
	server   *Server
}

func (g *archiveSettingRoutes) routes() []route {
	return []route{
		{"POST", archivePrefix + "enable", onLeader, g.enable},
		{"POST", archivePrefix + "disable", onLeader, g.disable},
		{"POST", archivePrefix + "drop", onLeader, g.drop},
		{"POST", archivePrefix + "check", onLeader, g.check},
	}
}

// enable answers POST /v1/archive/enable.
func (g *archiveSettingRoutes) enable(w http.ResponseWriter, r *http.Request) error {
	var asked api.ArchiveEnable
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	state := g.replica.State()
	plan, problem := planArchive(state, asked)
	if problem != nil {
		return problem
	}
	up, down := upAndDown(state)
	if len(down) > 0 {
		return api.NewProblem(api.CodeConflict, "all nodes have to try the bucket, and these are down: %s", api.Truncate(strings.Join(down, ", "))).
			WithNext("start them, or remove them with stead nodes remove")
	} else if len(up) == 0 {
		return api.NewProblem(api.CodeNoNodes, "there is no node that could try the bucket").WithNext("start nodes with --archive-key-file")
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(func(api.KeyProgress)) (any, error) {
		survey, err := archiveprobe.Probe(ctx, nodes, up, plan.Settings)
		if err != nil {
			return nil, err
		}
		if problem := plan.complete(state, g.replica.State(), survey); problem != nil {
			return nil, problem
		}
		result, err := g.commands.proposer.Propose(ctx, originOf(r), plan.EnableArchive)
		enabled := api.ArchiveEnabled{
			ArchiveSettings: plan.Settings, Change: result.Change, New: plan.Settings.ID != plan.Replaces, Notes: plan.notes, Remains: survey.Remains,
		}
		if current := g.replica.State().Archives.Current; result.Replayed && current != nil {
			enabled.ArchiveSettings = current.ArchiveSettings
		}
		return enabled, err
	})
}

func upAndDown(state *fsm.State) (up []ring.Node, down []string) {
	for _, node := range state.Nodes.List() {
		if id := node.Registration.ID; node.Status == api.NodeDown {
			down = append(down, string(id))
		} else {
			up = append(up, ring.Node{ID: id, Address: api.HostPort(node.Registration.Address)})
		}
	}
	return up, down
}

// archivePlan is what a request to enable the archive leads to.
type archivePlan struct {
	archives.EnableArchive
	notes []string
}

// planArchive decides what can be decided before the nodes try the bucket.
func planArchive(state *fsm.State, asked api.ArchiveEnable) (*archivePlan, *api.Problem) {
	if problem := state.CheckArchivable(); problem != nil {
		return nil, problem
	}
	plan, url := &archivePlan{}, strings.TrimRight(asked.URL, "/")
	last := api.ArchiveSettings{ID: random.Hex(8), Keep: api.Duration(api.ArchiveKeepDefault), Every: api.Duration(api.ArchiveEveryDefault)}
	for _, former := range state.Archives.Former {
		if former.URL == url {
			last.ArchiveLocation, last.Parent, last.Keep, last.Every = former.ArchiveLocation, former.ID, former.Keep, former.Every
		}
	}
	current := state.Archives.Current
	if current != nil {
		plan.Replaces, last.KeyID, last.Keep, last.Every = current.ID, current.KeyID, current.Keep, current.Every
	}
	if current != nil && current.URL == url {
		last = current.ArchiveSettings
	}
	next := &plan.Settings
	*next = last
	next.URL, next.Endpoint, next.Region = url, cmp.Or(asked.Endpoint, last.Endpoint), cmp.Or(asked.Region, last.Region)
	next.Keep, next.Every, next.Parent = cmp.Or(asked.Keep, last.Keep), cmp.Or(asked.Every, last.Every), cmp.Or(asked.Parent, last.Parent)
	if problem := cmp.Or(next.Validate(), plan.rotate(asked.KeyID)); problem != nil {
		return nil, problem
	}
	if next.ID == plan.Replaces && next.Parent != last.Parent {
		return nil, api.NewProblem(api.CodeInvalid, "the cluster has an archive at this URL, whose parent cannot change").InField("parent")
	}
	if next.ID == plan.Replaces && next.Keep < last.Keep && !asked.Shorten {
		return nil, api.NewProblem(api.CodeInvalid, "it is shorter than %s, so history would expire", last.Keep).InField("keep").
			WithNext("to confirm that, set shorten")
	}
	return plan, nil
}

// rotate gives the current archive another key, unless it has that one, or the ID is empty.
func (p *archivePlan) rotate(keyID string) *api.Problem {
	switch next := &p.Settings; {
	case keyID == "" || keyID == next.KeyID:
	case next.ID != p.Replaces:
		return api.NewProblem(api.CodeInvalid, "only the current archive can get another key").InField("key_id")
	case next.OldKeyID != "":
		return api.NewProblem(api.CodeConflict, "the rotation to key %s has not ended", next.KeyID).WithNext("stead archive rotate %s", next.KeyID)
	default:
		next.KeyID, next.OldKeyID = keyID, next.KeyID
	}
	return nil
}

// complete adds what the nodes have found. before and after are the states before and after their probe.
func (p *archivePlan) complete(before, after *fsm.State, survey archiveprobe.Response) *api.Problem {
	next, found := &p.Settings, make(map[string]archiveprobe.Found)
	for _, one := range survey.Archives {
		found[one.ID] = one
	}
	if next.ID == p.Replaces && after.Archives.Current != nil {
		own := found[next.ID]
		if p.Contested = own.Catalog > after.Archives.Current.Catalog.Number+1; p.Contested {
			p.note("another cluster writes to archive %s, so a new one begins", next.ID)
		} else if own.Catalog < before.Archives.Current.Catalog.Number {
			p.note("the bucket lacks the last catalog of archive %s, or it is damaged, so a new archive begins", next.ID)
		}
		if len(p.notes) > 0 {
			next.ID, next.Parent = random.Hex(8), next.ID
		}
	}
	if next.ID != p.Replaces {
		if found[next.Parent].Catalog == 0 { // it is gone, or has another key
			next.Parent = ""
		}
		for _, other := range survey.Archives {
			if other.Catalog > 0 && next.Parent != "" && rootOf(other.ID, found) == rootOf(next.Parent, found) {
				other.Settings.ID, other.Settings.ArchiveLocation = other.ID, next.ArchiveLocation
				p.Ancestors = append(p.Ancestors, other.Settings)
			}
		}
	}
	next.KeyID, p.Versioned = cmp.Or(next.KeyID, survey.KeyID), survey.Versioned != nil && *survey.Versioned
	p.describe(after, survey)
	return next.Validate()
}

// rootOf returns the first archive from which one descends. Archives with the same root have the same tenants.
func rootOf(id string, found map[string]archiveprobe.Found) string {
	for range found { // a loop of parents ends too
		id = cmp.Or(found[id].Settings.Parent, id)
	}
	return id
}

func (p *archivePlan) note(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

// describe notes what an operator should know of the bucket.
func (p *archivePlan) describe(state *fsm.State, survey archiveprobe.Response) {
	if p.Versioned {
		p.note("the bucket keeps versions of deleted objects: expired and erased data stays until a lifecycle rule removes them")
	} else if survey.Remains != "" {
		p.note("%s; erasures end with exit code 3", survey.Remains)
	}
	if survey.Lifecycle != "" {
		finding := archivewatch.Lifecycle(survey.Lifecycle)
		p.note("warning: %s (%s)", finding.What, finding.Do)
	}
	others := slices.DeleteFunc(slices.Clone(survey.Archives), func(f archiveprobe.Found) bool { return f.ID == p.Settings.ID })
	for _, other := range others[max(0, len(others)-archiveNotesMax):] {
		whose := ""
		if other.Cluster != "" && other.Cluster != state.Cluster {
			whose = fmt.Sprintf(" of cluster %s", other.Cluster)
		}
		p.note("the URL also has archive %s%s, which stays as it is", other.Text, whose)
	}
	if len(others) > archiveNotesMax {
		p.note("the URL also has %d older archives", len(others)-archiveNotesMax)
	}
	if len(survey.Others) > 0 {
		p.note("the URL also has other directories, which stay as they are: %q", survey.Others)
	}
	if current := state.Archives.Current; current != nil && current.URL != p.Settings.URL {
		p.note("%s/%s has ended, and nothing in it expires; to delete it: stead archive drop %s", current.URL, current.ID, current.ID)
	}
}

// disable answers POST /v1/archive/disable.
func (g *archiveSettingRoutes) disable(w http.ResponseWriter, r *http.Request) error {
	return g.commands.changeRing(w, r, archives.DisableArchive{}, nil)
}

// drop answers POST /v1/archive/drop.
func (g *archiveSettingRoutes) drop(w http.ResponseWriter, r *http.Request) error {
	var asked api.ArchiveDrop
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	state := g.replica.State()
	if stored, problem := state.StoredResult(originOf(r)); problem != nil {
		return problem
	} else if stored != nil {
		dropped := api.ArchiveDropped{ID: asked.ID, Change: stored.Change}
		if _, problem := state.Archives.FindFormer(asked.ID); problem == nil {
			dropped.Remains = "the bucket may keep the deleted objects"
		}
		return writeJSON(w, http.StatusOK, dropped)
	}
	former, problem := state.Archives.FindFormer(asked.ID)
	if problem = cmp.Or(problem, state.History().CheckBase(originOf(r).BaseChange)); problem != nil {
		return problem
	}
	return respondWithProgress(w, r, func(func(api.KeyProgress)) (_ any, err error) {
		dropped, command := api.ArchiveDropped{}, archives.ForgetArchive{ID: asked.ID, Result: "forgotten; Stead has deleted nothing"}
		if !asked.Forget {
			if dropped, err = g.deleteObjects(r, state, former); err != nil {
				return nil, err
			}
			if command.Result = fmt.Sprintf("deleted %d objects with %d bytes", dropped.Objects, dropped.Bytes); dropped.Remains != "" {
				command.Result, command.Stays = command.Result+"; "+dropped.Remains, true
			}
		}
		origin := originOf(r)
		origin.BaseChange = 0 // it was checked before the deletion
		result, err := g.commands.proposer.Propose(context.WithoutCancel(r.Context()), origin, command)
		dropped.ID, dropped.Change = asked.ID, result.Change
		return dropped, err
	})
}

func (g *archiveSettingRoutes) deleteObjects(r *http.Request, state *fsm.State, former api.FormerArchive) (api.ArchiveDropped, error) {
	if problem := g.server.services.Cluster().CheckArchiveIsOwn(state, former.ID); problem != nil {
		return api.ArchiveDropped{}, problem
	}
	if current := state.Archives.Current; current != nil && !(api.ArchiveStatus{Summary: current.Summary}).IsComplete() {
		return api.ArchiveDropped{}, api.NewProblem(api.CodeConflict, "the current archive does not have all slots, so %s may be needed", former.ID).
			WithNext("wait until it has: stead archive status")
	}
	up, _ := upAndDown(state)
	if len(up) == 0 {
		return api.ArchiveDropped{}, api.NewProblem(api.CodeNoNodes, "no node is up that could delete the archive")
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return api.ArchiveDropped{}, err
	}
	if current := state.Archives.Current; current != nil { // an idle cluster does not notice that its bucket was emptied
		survey, err := archiveprobe.Probe(ctx, nodes, up, current.ArchiveSettings)
		if err != nil {
			return api.ArchiveDropped{}, err
		}
		isCurrent := func(f archiveprobe.Found) bool { return f.ID == current.ID && f.Catalog >= current.Catalog.Number }
		if !slices.ContainsFunc(survey.Archives, isCurrent) {
			problem := api.NewProblem(api.CodeConflict, "the bucket lacks the catalog of the current archive, so %s may be needed", former.ID)
			return api.ArchiveDropped{}, problem.WithNext("begin a new archive: stead archive enable %s", current.URL)
		}
	}
	quiet := 2 * former.Round()
	if !former.Inherited { // what this cluster has written does not count
		quiet = min(quiet, time.Since(former.Ended).Truncate(time.Second)-archiveEndSlack)
	}
	return archiveprobe.DropAll(ctx, nodes, up, archiveprobe.Drop{Location: former.ArchiveLocation, ID: former.ID, Quiet: api.Duration(quiet)})
}
