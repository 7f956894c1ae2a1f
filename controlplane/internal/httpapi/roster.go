package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// rosterWait is how long a poll for a newer roster waits.
	rosterWait = 5 * time.Second
	// rosterCoalesce is how long after a roster further changes are collected.
	rosterCoalesce = 50 * time.Millisecond
	// rosterRetryDelay is the delay before the next poll if no member has responded.
	rosterRetryDelay = 250 * time.Millisecond
	// clusterTimeout limits a request for the cluster's id.
	clusterTimeout = time.Second
	// reasonMax is how much of an error response is read, in bytes.
	reasonMax = 1 << 10
)

// rosterRoutes send the leader's roster to the other members.
type rosterRoutes struct {
	replica Replica
	roster  RosterHolder
}

func (g *rosterRoutes) routes() []route {
	return []route{
		{"GET", "/v1/roster", onLeaderNow, g.pollRoster},
	}
}

// pollRoster answers GET /v1/roster, with which members poll their leader. The response is a roster that is newer than ?after=, or
// 204 if there is none in time.
func (g *rosterRoutes) pollRoster(w http.ResponseWriter, r *http.Request) error {
	after, err := api.ParseRosterVersion(r.URL.Query().Get("after"))
	if err != nil {
		return api.NewProblem(api.CodeInvalid, "%v", err).InField("after")
	}
	deadline := time.NewTimer(rosterWait)
	defer deadline.Stop()
	for {
		changed := g.roster.RosterChanged()
		roster := g.roster.Roster()
		if !g.replica.IsLeader() {
			return api.NewProblem(api.CodeNoLeader, "this member is no longer the leader")
		}
		// A roster of an earlier term comes from the previous leader. This one has not published its own yet.
		if roster != nil && roster.Mark.Term == g.replica.Term() && after.Before(roster.Mark) {
			return writeJSON(w, http.StatusOK, roster)
		}
		select {
		case <-changed:
		case <-deadline.C:
			w.WriteHeader(http.StatusNoContent)
			return nil
		case <-r.Context().Done():
			return nil
		}
	}
}

// rosterFollower copies the leader's roster to this member.
type rosterFollower struct {
	replica Replica
	members Membership
	roster  RosterHolder
	forward *forwarder
	logger  *slog.Logger
}

// rosterSource is a member to poll.
type rosterSource struct {
	base     string
	isLeader bool // otherwise it forwards the poll to its leader
}

// run polls until ctx ends.
func (f *rosterFollower) run(ctx context.Context) {
	for ctx.Err() == nil {
		if len(f.sources()) > 0 {
			f.follow(ctx)
		}
		_ = pace.Sleep(ctx, leaderCheckInterval)
	}
}

// follow polls each source for as long as it responds. It stops when this member learns of another leader, or loses its leader.
func (f *rosterFollower) follow(ctx context.Context) {
	ctx, stop := f.forward.withLeaderContext(ctx)
	defer stop()
	for _, source := range f.sources() {
		err := f.fetch(ctx, source)
		for err == nil {
			_ = pace.Sleep(ctx, rosterCoalesce)
			err = f.fetch(ctx, source)
		}
		f.logger.Debug("cannot get the roster", "from", source.base, "error", err)
	}
	_ = pace.Sleep(ctx, rosterRetryDelay)
}

// sources returns the leader, and then the other members: they may reach a leader that this member has lost. A member that does not know
// its cluster yet asks only the leader, because it could not recognize the roster of another cluster.
func (f *rosterFollower) sources() (sources []rosterSource) {
	leader, isKnown := f.replica.LeaderURL()
	if isKnown {
		sources = append(sources, rosterSource{base: leader, isLeader: true})
	}
	if f.replica.IsLeader() || !f.replica.KnowsCluster() {
		return sources
	}
	for _, member := range f.members.Members() {
		if member.Alive && member.ID != f.replica.ID() && member.API != leader {
			sources = append(sources, rosterSource{base: member.API})
		}
	}
	return sources
}

// fetch polls once. After a start it first asks the leader for the cluster's id.
func (f *rosterFollower) fetch(ctx context.Context, source rosterSource) error {
	if err := f.fetchCluster(ctx, source.base); err != nil {
		return err
	}
	return f.fetchRoster(ctx, source)
}

// fetchCluster asks the leader for the cluster's id, unless this member knows it.
func (f *rosterFollower) fetchCluster(ctx context.Context, base string) error {
	if f.replica.KnowsCluster() {
		return nil
	}
	header, err := f.forward.askReady(ctx, base)
	if err == nil {
		f.replica.SetLeaderCluster(api.ClusterID(header.Get(api.HeaderCluster)))
	}
	return err
}

// askReady returns the headers with which a member that is ready names its cluster and its log index.
func (f *forwarder) askReady(ctx context.Context, base string) (http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/readyz", nil)
	if err != nil {
		return nil, fmt.Errorf("cannot request the cluster's id: %w", err)
	}
	response, err := f.http.Do(request)
	if err != nil {
		return nil, fmt.Errorf("cannot request the cluster's id: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK || response.Header.Get(api.HeaderCluster) == "" {
		return nil, fmt.Errorf("cannot get the cluster's id: %s responded with %d", base, response.StatusCode)
	}
	return response.Header, nil
}

// fetchRoster polls once for a roster newer than the one known.
func (f *rosterFollower) fetchRoster(ctx context.Context, source rosterSource) error {
	var after api.RosterVersion
	if known := f.roster.Roster(); known != nil {
		after = known.Mark
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, source.base+"/v1/roster?after="+after.String(), nil)
	if err != nil {
		return fmt.Errorf("cannot request the roster: %w", err)
	}
	if source.isLeader {
		request.Header.Set(api.HeaderForwarded, string(f.replica.ID())) // it must not be forwarded again
	}
	response, err := f.forward.do(f.forward.http, request)
	if err != nil {
		return fmt.Errorf("cannot request the roster: %w", err)
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusNoContent:
		return nil
	case http.StatusOK:
	default:
		reason, _ := io.ReadAll(io.LimitReader(response.Body, reasonMax))
		return fmt.Errorf("cannot get the roster: %s responded with %d %s", source.base, response.StatusCode, reason)
	}
	var roster api.Roster
	if err := json.NewDecoder(io.LimitReader(response.Body, api.RosterMax)).Decode(&roster); err != nil {
		return fmt.Errorf("cannot decode the roster: %w", err)
	}
	f.roster.UpdateRoster(roster)
	return nil
}
