package archiving

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/archiving/drill"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

const (
	// drillInterval is the time between two drills that a node begins by itself.
	drillInterval = 24 * time.Hour
	// drillRetryRounds is after how many rounds of the archiver a drill is repeated that has failed.
	drillRetryRounds = 60
	// drillsKept is how many drills of operators a node remembers, those that wait included.
	drillsKept = 16
)

// drills runs the drills of a node, one at a time: those that operators ask for, and a daily one.
type drills struct {
	agent *Agent
	wake  chan struct{}

	// Only run uses these.
	due     time.Time // of the next drill; zero: as soon as the archive has the node's slots
	uploads uint64    // of the node before its last drill, if that has succeeded
	catalog uint64    // the last one that lacked a slot
	of      string    // the ID of the archive to which they refer
	keyID   string    // with which the last drill has begun

	mu     sync.Mutex
	asked  []*askedDrill // the oldest first
	last   *api.ArchiveDrill
	lastOf string // the ID of its archive
}

// askedDrill is a drill of an operator. drills.mu guards it.
type askedDrill struct {
	api.DrillRequest
	running *drill.Drill
	result  *api.NodeDrill
}

func newDrills(a *Agent) *drills {
	d := &drills{agent: a, wake: make(chan struct{}, 1)}
	a.observe(func(ordered *orderedArchive) {
		if ordered != nil {
			d.wakeUp() // with each beat, so run needs no timer
		}
	})
	a.reportBy(func(report *api.ArchiveReport) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if report.Archive == d.lastOf {
			report.Drill = d.last
		}
	})
	return d
}

func (d *drills) wakeUp() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

func (d *drills) routes() []endpoint.KeyRoute {
	return []endpoint.KeyRoute{{Method: http.MethodPost, Name: "archive-drill", Serve: d.serve}}
}

// serve responds with the progress of a drill, which it begins if it is new.
func (d *drills) serve(w http.ResponseWriter, r *http.Request) error {
	var request api.DrillRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, keyops.RequestSizeMax)).Decode(&request); err != nil {
		return api.NewProblem(api.CodeInvalid, "the body is not a request in JSON: %v", err)
	}
	if problem := request.Validate(); problem != nil {
		return problem
	}
	if _, problem := d.agent.require(); problem != nil {
		return problem
	}
	progress, err := d.progressOf(request)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(progress) // the caller asks again
	return nil
}

func (d *drills) progressOf(request api.DrillRequest) (api.NodeDrill, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch at := slices.IndexFunc(d.asked, func(a *askedDrill) bool { return a.DrillRequest == request }); {
	case at >= 0 && d.asked[at].result != nil:
		return *d.asked[at].result, nil
	case at >= 0 && d.asked[at].running != nil:
		return d.asked[at].running.Progress(), nil
	case at >= 0:
		return api.NodeDrill{}, nil
	case len(d.asked) == drillsKept && d.asked[0].result == nil:
		return api.NodeDrill{}, api.NewProblem(api.CodeConflict, "%d drills are waiting already", drillsKept)
	}
	d.asked = append(d.asked[max(0, len(d.asked)+1-drillsKept):], &askedDrill{DrillRequest: request})
	d.wakeUp()
	return api.NodeDrill{}, nil
}

// run runs the drills until ctx ends.
func (d *drills) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.wake:
		}
		for asked := d.nextAsked(); asked != nil; asked = d.nextAsked() {
			d.drill(ctx, asked)
		}
		if ordered, problem := d.agent.require(); problem == nil && d.isDue(ctx, ordered) {
			d.drill(ctx, new(askedDrill))
		}
	}
}

func (d *drills) nextAsked() *askedDrill {
	d.mu.Lock()
	defer d.mu.Unlock()
	if at := slices.IndexFunc(d.asked, func(a *askedDrill) bool { return a.result == nil }); at >= 0 {
		return d.asked[at]
	}
	return nil
}

// isDue reports whether the node should begin a drill by itself. An idle node sends no request for that.
func (d *drills) isDue(ctx context.Context, ordered *orderedArchive) bool {
	if d.of != ordered.ID {
		d.of, d.due, d.uploads, d.catalog = ordered.ID, time.Time{}, 0, 0
	}
	if d.uploads == 0 && d.keyID != ordered.KeyID { // the last drill may have failed only because a rotation began
		d.due = time.Time{}
	}
	if time.Now().Before(d.due) || ordered.Catalog.Number == d.catalog || d.agent.Report().Uploads == d.uploads {
		return false
	}
	slots := slices.Collect(maps.Keys(d.agent.served()))
	if len(slots) == 0 {
		return false
	}
	d.catalog = ordered.Catalog.Number
	catalog, err := ordered.archive.Catalog(ctx, ordered.Catalog.Name)
	if err != nil || slices.ContainsFunc(slots, func(slot api.Slot) bool { line, _ := catalog.Line(slot); return !line.IsComplete }) {
		return false
	}
	d.catalog = 0
	return true
}

func (d *drills) drill(ctx context.Context, asked *askedDrill) {
	a := d.agent
	ordered, problem := a.require()
	if problem != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		asked.result = &api.NodeDrill{Done: true, Problem: problem.Detail}
		return
	}
	pool := a.newPool()
	defer pool.Close()
	node := &drilledNode{agent: a}
	config := drill.Config{
		Node: node, Slots: slices.Sorted(maps.Keys(a.served())), All: asked.All, IsWhole: !a.replaysKeys(),
		Archive: ordered.archive, Fold: pool.Fold, TempDir: a.ScratchDir,
	}
	running, uploads := drill.New(config), a.Report().Uploads
	d.mu.Lock()
	asked.running = running
	d.mu.Unlock()
	running.Run(ctx)
	result := running.Progress()
	result.Done = true
	node.renewSlots()
	d.of, d.keyID, d.due, d.uploads = ordered.ID, ordered.KeyID, time.Now().Add(drillInterval), uploads
	if result.Different > 0 || result.Problem != "" || result.Keys == 0 && result.Skipped > 0 {
		d.due, d.uploads = time.Now().Add(drillRetryRounds*ordered.Round()), 0
	}
	if ctx.Err() == nil {
		d.log(result)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	asked.running, asked.result, d.last, d.lastOf = nil, &result, summaryOfDrill(result), ordered.ID
}

// summaryOfDrill names no key, because readers see it.
func summaryOfDrill(result api.NodeDrill) *api.ArchiveDrill {
	summary := &api.ArchiveDrill{Time: time.Now(), Keys: result.Keys, Different: result.Different, Problem: result.Problem}
	if summary.Problem == "" && result.Keys == 0 && result.Skipped > 0 {
		summary.Problem = fmt.Sprintf("none of %d keys was compared: their slots were moving, or being uploaded", result.Skipped)
	}
	return summary
}

func (d *drills) log(result api.NodeDrill) {
	if result.Different > 0 || result.Problem != "" {
		d.agent.Logger.Warn("a drill of the archive has failed", "keys", result.Keys, "different", result.Different, "problem", result.Problem)
	} else {
		d.agent.Logger.Info("a drill found the archive equal to the live state", "keys", result.Keys, "skipped", result.Skipped)
	}
}
