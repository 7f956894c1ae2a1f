package nodesync

import (
	"context"
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
)

// Members below api.ReadingLevel take no whole reading, so each step is a request and a change. This file goes when api.LevelOldest has
// reached that level.

// sendEach is send with a request for each step. If the members refuse the step of one node, it continues with the other nodes.
func (s Syncer) sendEach(ctx context.Context, read reading) (decide.Plan, error) {
	done, newest := read.Plan, read.cluster.Change
	done.Steps = nil
	var refused api.NodeID // a node's steps follow each other
	for _, step := range read.Steps {
		if step.Node == refused {
			continue
		}
		changed, err := s.Members.Apply(ctx, step, newest)
		if err != nil && !concernsOneNode(err) {
			return done, err
		}
		if err != nil {
			refused = step.Node
			done.Problems = append(done.Problems, err.Error())
			continue
		}
		newest = max(newest, changed.Change)
		done.Steps = append(done.Steps, step)
		if changed.Note != "" {
			done.Notes = append(done.Notes, fmt.Sprintf("%s: %s", step.Node, changed.Note))
		}
	}
	return done, nil
}

func concernsOneNode(err error) bool {
	problem, isRefusal := errors.AsType[*api.Problem](err)
	if !isRefusal {
		return false
	}
	switch problem.Code {
	case api.CodeAddressRefused, api.CodeAddressInUse, api.CodeNodeIDInUse, api.CodeLastNode, api.CodeLastCopy:
		return true
	default:
		return false
	}
}

// Apply implements Members. The response has a note only for a new node whose slots depend on an operator.
func (m ClientMembers) Apply(ctx context.Context, step decide.Step, newest api.ChangeID) (changed api.ChangeResponse, err error) {
	ctx = client.WithIfMatch(ctx, newest)
	note := ""
	switch step.Action {
	case api.SourceDrain:
		changed, err = m.Client.DrainGone(ctx, step.Node)
	case api.SourceUndrain:
		changed, err = m.Client.Undrain(ctx, step.Node)
	case api.SourceRemove:
		changed, err = m.Client.Remove(ctx, step.Node, false)
	default:
		var registered api.RegisterResponse
		registered, err = m.Client.Register(ctx, step.Registration)
		changed.Change = registered.Change
		if step.Action == api.SourceAdd && registered.Node.OnDown == api.OnDownWait {
			note = registered.Note
		}
	}
	return api.ChangeResponse{Change: changed.Change, Note: note}, yieldAfter(ctx, err)
}
