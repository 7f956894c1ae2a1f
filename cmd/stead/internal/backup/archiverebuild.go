package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/archive/archivefill"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/slotclient"
)

// surveyAttempts is how often a node is asked about an archive, if it cannot respond for a passing reason.
const surveyAttempts = 20

// emptyCluster is the advice for a cluster that is in use.
const emptyCluster = "check --control; a rebuild needs members and nodes that were started with empty directories"

// Rebuilder is the part of the control plane that keeps clients away during a rebuild. *client.Client implements it.
type Rebuilder interface {
	Restrictions(context.Context) (api.Restrictions, error)
	BeginRebuild(context.Context, api.ArchiveRebuild) (api.ChangeResponse, error)
	EndRebuild(context.Context) (api.ChangeResponse, error)
}

// ArchiveOptions say what FromArchive reads.
type ArchiveOptions struct {
	Control  Rebuilder
	Location api.ArchiveLocation
	// Wanted has the moment, and the archive's ID if the operator has named one.
	Wanted api.ArchiveRebuild
	// Partial begins although slots do not have the moment.
	Partial bool
	// IsRehearsal only warns if the archive's cluster still runs.
	IsRehearsal bool
	// Confirm is called before the first change. Its error ends the rebuild.
	Confirm func(survey archivefill.Survey, settings api.Settings, rebuild api.ArchiveRebuild) error
	// Progress, if not nil, gets the number of slots that are filled, of all slots, and of the keys that this run has written.
	Progress func(done, total int, keys int64)
}

// Rebuilt is what a cluster has got from an archive.
type Rebuilt struct {
	Archive    api.ArchiveSettings `json:"archive"`
	At         time.Time           `json:"at,omitzero"`
	LastChange time.Time           `json:"last_change,omitzero"`    // that the cluster has
	Until      time.Time           `json:"complete_until,omitzero"` // every slot has its changes up to then; zero: that is not known
	Erased     int64               `json:"erased,omitempty"`        // keys that were left out
	Slots      int                 `json:"slots"`
	Before     int                 `json:"before"` // slots that earlier runs have filled
	Keys       int64               `json:"keys"`   // not counted in slots that are archived as a whole
	Losses     []archivefill.Loss  `json:"losses"`

	progressFile string
}

// ForgetProgress deletes what a later run would continue with. Call it when the rebuild has ended.
func (r Rebuilt) ForgetProgress() { _ = os.Remove(r.progressFile) }

// ErrIncomplete is wrapped by the errors of a rebuild that has changed the cluster.
var ErrIncomplete = errors.New("the rebuild is not complete, and the cluster serves no key")

// archiveRun is a running rebuild from an archive.
type archiveRun struct {
	config   Config
	target   *target
	options  ArchiveOptions
	source   archivefill.Request
	survey   archivefill.Survey
	only     []api.Slot // the slots to fill; nil: all
	isWarned bool       // that the archive's cluster still runs
}

// FromArchive makes an empty cluster the successor of an archive's, and has the nodes fill their slots. It checks all that it can before
// the first change. The cluster serves no key until the caller ends the rebuild; before that, another call continues.
func FromArchive(ctx context.Context, config Config, options ArchiveOptions) (Rebuilt, error) {
	view, err := awaitRing(ctx, config, Options{NewCluster: true})
	if err != nil {
		return Rebuilt{}, err
	}
	r := newArchiveRun(config, view, options)
	defer r.target.nodes.Close()
	var rebuilt Rebuilt
	if err = r.begin(ctx); err == nil {
		rebuilt, err = r.fill(ctx)
	}
	if err == nil {
		err = r.checkQuiet(ctx)
	}
	switch {
	case err == nil:
		return rebuilt, nil
	case r.target.isChanged:
		return rebuilt, fmt.Errorf("%w: %w", ErrIncomplete, err)
	}
	return rebuilt, fmt.Errorf("cannot rebuild; nothing was changed: %w", err)
}

func newArchiveRun(config Config, view *ring.View, options ArchiveOptions) *archiveRun {
	return &archiveRun{config: config, target: newTarget(config, view), options: options}
}

// begin closes the cluster and gives it the lost one's settings, unless an earlier run has.
func (r *archiveRun) begin(ctx context.Context) error {
	restrictions, err := r.options.Control.Restrictions(ctx)
	if err != nil {
		return err
	}
	wanted, begun := r.options.Wanted, restrictions.Rebuild
	isSame := begun != nil && (wanted.Archive == "" || wanted.Archive == begun.Archive) &&
		(wanted.AtText == begun.AtText || wanted.At.Equal(begun.At))
	if isSame {
		wanted = *begun
	} else if begun != nil {
		return otherRebuild(*begun)
	}
	r.source = archivefill.Request{ArchiveLocation: r.options.Location, ID: wanted.Archive, At: wanted.At}
	saved, err := r.surveyArchive(ctx)
	if err != nil {
		return err
	}
	wanted.Archive = r.source.ID
	fits := geometryOf(saved.settings) == geometryOf(r.target.nodes.View().Settings)
	switch {
	case fits && begun == nil:
		return &Refusal{"the cluster is not empty: it has written this archive, or has been rebuilt from it already", emptyCluster}
	case fits:
		r.config.say("continuing the rebuild from archive %s", wanted.Archive)
		r.target.isChanged = true
		return r.watch(ctx)
	}
	return r.succeed(ctx, saved, wanted)
}

func otherRebuild(begun api.ArchiveRebuild) error {
	command := "stead archive rebuild URL/" + begun.Archive
	if !begun.At.IsZero() {
		command += " --at " + begun.At.UTC().Format(time.RFC3339Nano)
	}
	return &Refusal{
		"the cluster is being rebuilt from another archive, or to another moment",
		"continue with " + command + ", or begin again with a new cluster or service, and empty nodes",
	}
}

// surveyArchive has a node find and describe the archive, and returns its snapshot.
func (r *archiveRun) surveyArchive(ctx context.Context) (saved snapshot, err error) {
	if err := r.askAnyNode(ctx, r.source, &r.survey); err != nil {
		return saved, err
	}
	r.source.ID = r.survey.Settings.ID
	state, err := fsm.DecodeState(bytes.NewReader(r.survey.Snapshot))
	for i := 0; err == nil && i < len(r.survey.Later); i++ {
		var later *fsm.State
		if later, err = fsm.DecodeState(bytes.NewReader(r.survey.Later[i])); err == nil {
			state = state.WithKnowledgeOf(later)
		}
	}
	var content bytes.Buffer
	if err == nil {
		err = state.Encode(&content)
	}
	if err != nil {
		return saved, fmt.Errorf("cannot use the archive's snapshot of the control plane: %w", err)
	}
	return snapshot{content.Bytes(), state.Settings}, nil
}

// askAnyNode waits for a node that is up, and asks it about the archive.
func (r *archiveRun) askAnyNode(ctx context.Context, asked archivefill.Request, survey *archivefill.Survey) error {
	var first ring.Node
	err := r.target.await(ctx, func(ctx context.Context) (*obstacle, error) {
		feed, err := r.config.Cluster.Slots(ctx)
		for _, node := range feed.Nodes {
			if node.Status == api.NodeUp {
				first = ring.Node{ID: node.ID, Address: node.Address}
				return nil, nil
			}
		}
		return r.target.missingNodes(nil, feed.Settings), err
	})
	if err != nil {
		return err
	}
	return r.askSurvey(ctx, first, asked, survey)
}

func (r *archiveRun) askSurvey(ctx context.Context, node ring.Node, asked archivefill.Request, survey *archivefill.Survey) error {
	request := slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + archivefill.SurveyName, Body: asked}
	for attempt := 1; ; attempt++ {
		err := r.target.nodes.Call(ctx, node, request, survey)
		if !errors.Is(err, slotclient.ErrAgain) || attempt == surveyAttempts {
			return err
		}
		if err := pace.Sleep(ctx, lookInterval); err != nil {
			return err
		}
	}
}

// succeed makes the cluster the successor of the archive's, if the operator agrees.
func (r *archiveRun) succeed(ctx context.Context, saved snapshot, wanted api.ArchiveRebuild) error {
	if err := r.checkMoment(1 << saved.settings.SlotBits); err != nil {
		return err
	}
	if _, err := r.checkNodes(ctx, saved.settings); err != nil {
		return err
	}
	if err := r.watch(ctx); err != nil {
		return err
	}
	if err := r.options.Confirm(r.survey, saved.settings, wanted); err != nil {
		return err
	}
	feed, err := r.checkNodes(ctx, saved.settings) // the operator may have taken long
	if err != nil {
		return err
	}
	if _, err := r.options.Control.BeginRebuild(ctx, wanted); err != nil {
		return err
	}
	if err = r.target.takeSettings(ctx, feed, saved, "the lost one"); err != nil && !r.target.isChanged {
		_, endErr := r.options.Control.EndRebuild(ctx)
		r.target.isChanged = endErr != nil
	}
	return err
}

// checkMoment refuses a rebuild that would fill no slot. Another moment cannot be chosen later, so it also refuses one that slots lack.
func (r *archiveRun) checkMoment(slots int) error {
	lacking := slices.DeleteFunc(slices.Clone(r.survey.Losses), func(loss archivefill.Loss) bool { return loss.Slot == nil })
	if len(lacking) == 0 || r.survey.Empty < slots && (r.source.At.IsZero() || r.options.Partial) {
		return nil
	}
	reason := fmt.Sprintf("%d of %d slots cannot be filled: %s", len(lacking), slots, lacking[len(lacking)-1].Reason)
	next := "choose another time with --at"
	if r.survey.Empty < slots {
		next += "; with --partial, a slot in a gap gets its last state before that, and the others stay empty"
	}
	if parent := r.survey.Settings.Parent; parent != "" {
		next += fmt.Sprintf("; the archive before this one is %s/%s", r.source.URL, parent)
	}
	return &Refusal{reason, next}
}

// checkNodes waits for enough nodes, and returns an error unless all are empty, can read the archive, and run its service.
func (r *archiveRun) checkNodes(ctx context.Context, next api.Settings) (feed api.SlotFeed, err error) {
	err = r.target.await(ctx, func(ctx context.Context) (found *obstacle, err error) {
		feed, err = r.config.Cluster.Slots(ctx)
		nodes := make(map[api.NodeID]api.SlotNode)
		for _, node := range feed.Nodes {
			nodes[node.ID] = node
		}
		return r.target.missingNodes(nodes, next), err
	})
	if err == nil {
		err = r.target.checkNewCluster(ctx, feed, next, nil)
	}
	if err == nil { // the archive's size is not known, so this finds only disks that are full
		err = r.target.checkRoom(ctx, 0, 1)
	}
	if refusal, isRefused := errors.AsType[*Refusal](err); isRefused && refusal.Next == startAgain {
		refusal.Next = emptyCluster
	}
	brief := r.source
	brief.IsBrief = true
	for _, node := range feed.Nodes {
		if err == nil {
			err = r.askSurvey(ctx, ring.Node{ID: node.ID, Address: node.Address}, brief, new(archivefill.Survey))
		}
	}
	return feed, err
}
