package archiving

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/archivefill"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// rebuildSamples is how many states a survey tries before it says that the node runs another service.
const rebuildSamples = 4

// rebuildRoutes serve `stead archive rebuild`.
type rebuildRoutes struct {
	agent *Agent
	turn  chan struct{} // has a token while a request is served
}

func newRebuildRoutes(a *Agent) rebuildRoutes { return rebuildRoutes{a, make(chan struct{}, 1)} }

func (g rebuildRoutes) routes() []endpoint.KeyRoute {
	return []endpoint.KeyRoute{
		{Method: http.MethodPost, Name: archivefill.SurveyName, Serve: g.inTurn(g.serveSurvey)},
		{Method: http.MethodPost, Name: archivefill.FillName, Serve: g.inTurn(g.serveFill)},
	}
}

// inTurn decodes a request, and serves it when the one before has ended. It breaks it off when the node leaves.
func (g rebuildRoutes) inTurn(serve func(context.Context, http.ResponseWriter, archivefill.Request) error) endpoint.KeyFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		var asked archivefill.Request
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, archivefill.RequestSizeMax))
		if err == nil {
			err = json.Unmarshal(body, &asked)
		}
		if err != nil || asked.ID != "" && !archive.IsID(asked.ID) {
			return api.NewProblem(api.CodeInvalid, "the body is not a request in JSON that names an archive")
		}
		select {
		case g.turn <- struct{}{}:
			defer func() { <-g.turn }()
		case <-r.Context().Done():
			return r.Context().Err()
		}
		var watching sync.WaitGroup
		defer watching.Wait()
		ctx, cancel := context.WithCancelCause(r.Context())
		defer cancel(nil)
		watching.Go(func() {
			select {
			case <-g.agent.Draining:
				cancel(endpoint.Draining())
			case <-ctx.Done():
			}
		})
		return serve(ctx, w, asked)
	}
}

func (g rebuildRoutes) serveSurvey(ctx context.Context, w http.ResponseWriter, asked archivefill.Request) error {
	var survey archivefill.Survey
	err := g.withSource(ctx, asked, func(ctx context.Context, s *rebuildSource) error {
		catalog, err := s.archive.Newest(ctx)
		if err == nil {
			err = s.checkService(catalog)
		}
		var uploads []string
		if err == nil {
			uploads, err = s.lastUploads(ctx, catalog)
		}
		if err == nil && !asked.IsBrief {
			survey, err = s.survey(ctx)
		}
		survey.Uploads = uploads
		return err
	})
	if err == nil {
		endpoint.WriteJSON(w, survey)
	}
	return err
}

const sameService = "start the nodes with the service and the flags that the lost cluster had"

// checkService refuses a node that could not serve the archive's state.
func (s *rebuildSource) checkService(catalog *archive.Catalog) error {
	own, had := s.agent.Kind, catalog.Cluster.Kind
	summary := catalog.Summary(time.Time{})
	switch {
	case had != "" && !own.Serves(had):
		return api.NewProblem(api.CodeServiceMismatch, "it is of kind %s, and the archive is of kind %s", own.Describe(), had.Describe()).
			WithNext(sameService)
	case !s.agent.replaysKeys() && !summary.Whole && !summary.Since.IsZero():
		return api.NewProblem(api.CodeServiceMismatch, "the archive has single keys, which its service cannot replay").WithNext(sameService)
	}
	return nil
}

func (s *rebuildSource) survey(ctx context.Context) (survey archivefill.Survey, err error) {
	if err := s.read(ctx); err != nil {
		return survey, err
	}
	if err := s.checkMoment(); err != nil {
		return survey, err
	}
	catalog := s.reader.Catalog()
	survey = archivefill.Survey{
		Settings: catalog.Settings, Cluster: catalog.Cluster.ID, Changed: catalog.Changed(), Until: catalog.Uploaded.Until,
		Faults: append(s.reader.Faults(), s.gapWarning()...), Losses: s.lostUploads(),
	}
	if survey.Snapshot, err = s.archive.Snapshot(ctx, catalog); err != nil {
		return survey, err
	}
	for _, found := range s.unread {
		survey.Faults = append(survey.Faults, fmt.Sprintf("archive %v cannot be read; if it is a later one, keys that it has erased come back", found))
	}
	for _, successor := range s.later {
		snapshot, err := successor.Snapshot(ctx, successor.Newest)
		if err != nil {
			survey.Losses = append(survey.Losses, archivefill.Loss{Reason: fmt.Sprintf("later erasures are not known: %v", err)})
			continue
		}
		survey.Later = append(survey.Later, snapshot)
	}
	var refusals []error // of the samples; nil for one that fits
	for i := range catalog.Lines {
		slot := api.Slot(i)
		at, lacks, err := s.slotPoint(ctx, slot)
		survey.Last = append(survey.Last, at.Seq)
		if missing := errors.Join(lacks, err); missing != nil {
			survey.Losses = append(survey.Losses, archivefill.Loss{Slot: &slot, Reason: missing.Error()})
		}
		if err != nil {
			survey.Empty++
		} else if len(refusals) < rebuildSamples && !slices.Contains(refusals, nil) {
			if isTried, refusal := s.trySample(ctx, slot, at); isTried {
				refusals = append(refusals, refusal)
			}
		}
	}
	if len(refusals) > 0 && !slices.Contains(refusals, nil) {
		return survey, api.NewProblem(api.CodeServiceMismatch, "its service cannot read the archive's state: %v", refusals[0]).WithNext(sameService)
	}
	return survey, nil
}

// trySample has the service read the first state of a slot. An object that cannot be read says nothing about the service.
func (s *rebuildSource) trySample(ctx context.Context, slot api.Slot, at archive.Point) (isTried bool, refusal error) {
	for key, err := range s.reader.Keys(ctx, slot) {
		if err != nil {
			break
		}
		stream, err := s.reader.Open(ctx, slot, key, archive.State, at)
		switch {
		case err != nil, stream.IsEmpty(), len(key) == 0 && !stream.HasImage:
			return false, nil
		case len(key) == 0:
			image := stream.Image(ctx)
			defer image.Close()
			if _, err := io.Copy(io.Discard, image); err != nil {
				return false, nil
			}
			again := stream.Image(ctx)
			defer again.Close()
			if err := s.opened.Engine.CheckRestore(0, again); api.CodeOf(err) == api.CodeInvalid { // every ring has slot 0
				return true, err
			}
			return true, nil
		}
		_, err = s.fold(ctx, stream, io.Discard)
		_, isUnusable := errors.AsType[*archive.ObjectError](err)
		return !isUnusable && !errors.Is(err, archive.ErrDamaged), err
	}
	return false, nil
}

func (g rebuildRoutes) serveFill(ctx context.Context, w http.ResponseWriter, asked archivefill.Request) error {
	if err := g.agent.checkFilling(asked.ID, asked.At); err != nil {
		return err
	}
	view := g.agent.Node.View()
	if view == nil || slices.ContainsFunc(asked.Slots, func(s api.Slot) bool { return int(s) >= view.Table.Bits.Slots() }) {
		return api.NewProblem(api.CodeNoRing, "the node's ring does not have these slots")
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	report := &fillReport{to: w}
	err := g.withSource(ctx, asked, func(ctx context.Context, s *rebuildSource) error {
		return newSlotFiller(s, report).fillAll(ctx, asked.Slots)
	})
	if err != nil {
		report.send(archivefill.Event{Failed: endpoint.ProblemOf(err)})
	}
	return nil
}

// checkFilling returns an error unless the node knows that the cluster is being rebuilt to this state, and so serves no client.
func (a *Agent) checkFilling(id string, at time.Time) error {
	if rebuild := a.Restrictions.Rebuild(); rebuild == nil || rebuild.Archive != id || !rebuild.At.Equal(at) {
		return api.NewProblem(api.CodeNoRing, "the node knows of no rebuild from archive %s to this moment", id)
	}
	return nil
}

// fillReport is the response to a request to fill slots.
type fillReport struct {
	keys atomic.Int64 // that no event has counted
	sent atomic.Int64 // when the last event was, in milliseconds since 1970

	mu sync.Mutex
	to http.ResponseWriter
}

func (r *fillReport) countKey() {
	if r.keys.Add(1); time.Since(time.UnixMilli(r.sent.Load())) >= keyops.ReportInterval {
		r.send(archivefill.Event{})
	}
}

func (r *fillReport) send(event archivefill.Event) {
	r.sent.Store(time.Now().UnixMilli())
	r.mu.Lock()
	defer r.mu.Unlock()
	event.Keys = r.keys.Swap(0)
	_ = json.NewEncoder(r.to).Encode(event) // if the caller has gone, the request's context ends
	_ = http.NewResponseController(r.to).Flush()
}
