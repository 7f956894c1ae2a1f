package simulation

import (
	"context"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/pace"
)

const (
	callTimeout   = 2 * time.Second // for one member
	callDelay     = 50 * time.Millisecond
	registerDelay = 150 * time.Millisecond
)

var errEnded = errors.New("the process has ended")

// callLeader calls one member after another until a leader responds, as api/client does. A request that timed out may
// still arrive.
func callLeader[A any](ctx context.Context, p *process, f func(context.Context, *raftMember) (A, error)) (response A, err error) {
	for at := p.next(); ; at++ {
		s := p.controlPlane.members[at%memberCount]
		bounded, cancel := context.WithTimeout(ctx, callTimeout)
		response, err = call(bounded, p.network, host(p.id), s.host, func(ctx context.Context) (A, error) { return f(ctx, s) })
		cancel()
		switch {
		case !p.alive():
			return response, errEnded
		case ctx.Err() != nil:
			return response, ctx.Err()
		case err == nil || isFinal(err):
			p.hint.Store(int64(at % memberCount))
			return response, err
		}
		_ = pace.Sleep(ctx, callDelay)
	}
}

// isFinal reports whether an error is a leader's response, so that no other member needs to be asked.
func isFinal(err error) bool {
	code := api.CodeOf(err)
	return code != "" && code != api.CodeNoLeader && code != api.CodeInternal
}

func (p *process) next() int { return int(p.hint.Load()) }

// registerAndBeat registers the node and sends beats, as nodesvc does, until the process ends or leaves.
func (p *process) registerAndBeat() {
	defer close(p.beatsEnded)
	for p.ctx.Err() == nil && !p.leaving.Load() {
		registered, err := p.register()
		if err != nil {
			_ = pace.Sleep(p.ctx, registerDelay)
			continue
		}
		p.exchangeArchive()
		p.session.Store(&registered)
		p.continueMark(registered)
		p.engine.Registered(registered.Cursor)
		for !p.leaving.Load() && p.beat(registered.Session) && !p.generationChanged(registered) {
			_ = pace.Sleep(p.ctx, p.byClock(api.NodeBeatInterval))
		}
	}
}

// generationChanged reports whether the control plane's state was restored since the registration.
func (p *process) generationChanged(registered api.RegisterResponse) bool {
	return p.generation.Load() > registered.Cursor.Generation
}

func (p *process) register() (api.RegisterResponse, error) {
	ctx, cancel := context.WithTimeout(p.ctx, 5*time.Second)
	defer cancel()
	registered, err := callLeader(ctx, p, func(ctx context.Context, s *raftMember) (api.RegisterResponse, error) {
		return s.register(ctx, api.Registration{
			ID: p.id, Address: string(p.id) + ":1", TTL: api.Duration(api.TTLDefault), StoreID: p.store, Volatile: p.memory,
			Boot: p.boot, Nonce: p.nonce, Cluster: clusterID, State: api.StateManaged, SlotBits: slotBits, Reports: true,
			Mark: p.mark().Value(),
		})
	})
	if err != nil {
		return registered, err
	}
	generation := registered.Version.Generation
	former := p.engine.EndGeneration(generation)
	if registered.Report {
		_, err = callLeader(ctx, p, func(ctx context.Context, s *raftMember) (struct{}, error) {
			return struct{}{}, s.report(ctx, p.id, registered.Session, api.Version{Generation: generation - 1}, former)
		})
	}
	return registered, err
}

// beat returns false if the node has to register again.
func (p *process) beat(session api.SessionID) bool {
	ctx, cancel := context.WithTimeout(p.ctx, api.TTLDefault)
	defer cancel()
	beat := api.Beat{Session: session, Mark: p.mark().Value(), Links: &api.Links{Unreached: p.links.Unreached()}}
	if !p.alive() {
		return false // its mark may be from after the crash
	}
	_, err := callLeader(ctx, p, func(_ context.Context, s *raftMember) (struct{}, error) {
		return struct{}{}, s.beat(p.id, beat)
	})
	if err == nil {
		p.exchangeArchive()
	}
	code := api.CodeOf(err)
	return p.ctx.Err() == nil && code != api.CodeNodeUnknown && code != api.CodeUnknownSession
}

// Propose implements replication.Control.
func (p *process) Propose(ctx context.Context, proposals []api.SlotProposal) (api.ProposalResults, error) {
	registered := p.session.Load()
	if registered == nil {
		return api.ProposalResults{}, noLeader()
	}
	asked := ringstate.ProposeSlots{Node: p.id, Session: registered.Session, Generation: registered.Cursor.Generation, Proposals: proposals}
	peersHeard := p.links.HeardLately(time.Now())
	return callLeader(ctx, p, func(ctx context.Context, s *raftMember) (api.ProposalResults, error) {
		return s.proposeSlots(ctx, asked, peersHeard)
	})
}

// watchSlots follows the slots' configurations at any member, including those that lag.
func (p *process) watchSlots() {
	var after api.SlotCursor
	for at := int(p.boot); p.ctx.Err() == nil; at++ {
		s := p.controlPlane.members[at%memberCount]
		for {
			feed, err := p.poll(s, after)
			if err != nil {
				break
			}
			after = feed.Cursor
			p.generation.Store(max(p.generation.Load(), after.Generation))
			p.engine.ApplyConfigs(feed)
		}
		_ = pace.Sleep(p.ctx, callDelay)
	}
}

// pollTimeout is shorter than that of real long-polls, because the member may be cut off.
const pollTimeout = 3 * time.Second

func (p *process) poll(s *raftMember, after api.SlotCursor) (api.SlotFeed, error) {
	ctx, cancel := context.WithTimeout(p.ctx, pollTimeout)
	defer cancel()
	return call(ctx, p.network, host(p.id), s.host, func(context.Context) (api.SlotFeed, error) { return s.feed(ctx, after) })
}
