// Package keychange has nodes copy, delete, restore and restart keys, for members and for other nodes. It owns the messages, and decides what an attempt may
// do after an earlier one has ended with an unknown outcome. Package nodesvc owns the work itself.
//
// The invariant: a call that returns another error than outcome_unknown has changed nothing.
package keychange

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// Names of the paths below api.NodeKeysPath.
const (
	CopyName   = "copy"   // POST a Copy to the target's node; the response is Events
	DeleteName = "delete" // POST a Delete; likewise
	ImageName  = "image"  // GET the image of a key; its digest is a trailer
	DigestName = "digest" // GET the Digest of a key's image
	LifeName   = "life"   // GET the Life of a key
)

// Event is a line of JSON in a node's response. The last one has a result or a problem.
type Event struct {
	Progress api.KeyProgress `json:"progress,omitzero"`
	Image    string          `json:"image,omitempty"` // the digest of the image that the node is about to install
	Result   json.RawMessage `json:"result,omitempty"`
	Problem  *api.Problem    `json:"problem,omitempty"`
	Again    bool            `json:"again,omitempty"` // with Problem: another attempt may succeed
}

// attempts are the attempts at one change.
type attempts struct {
	nodes    *slotclient.Client
	progress func(api.KeyProgress) // may be nil
	isUnsure bool                  // one of them may have made the change
	images   []string              // that they have named
}

// run posts what body returns to the node of a key, until there is a result or a final error. That is an *api.Problem.
func (a *attempts) run(ctx context.Context, key []byte, name string, body func() any, result any) error {
	err := a.nodes.Retry(ctx, a.nodes.View().Slot(key), func(node ring.Node) error {
		response, err := a.nodes.Open(ctx, node, slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + name, Body: body()})
		if err != nil {
			a.isUnsure = a.isUnsure || api.CodeOf(err) == "" && !slotclient.IsUnsent(err)
			return err
		}
		defer response.Body.Close()
		return a.follow(json.NewDecoder(response.Body), node.ID, result)
	})
	return finalError(err, a.isUnsure)
}

// finalError returns the result of some attempts, given that of the last one. isUnsure says that one of them may have made the change.
func finalError(err error, isUnsure bool) error {
	switch {
	case err == nil:
		return nil
	case isUnsure && api.CodeOf(err) != api.CodeOutcomeUnknown:
		return api.NewProblem(api.CodeOutcomeUnknown, "an attempt may have succeeded, and the last one has failed: %v", err)
	default:
		return ProblemOf(err)
	}
}

// follow reads the events of one attempt.
func (a *attempts) follow(events *json.Decoder, node api.NodeID, result any) error {
	for {
		var event Event
		if err := events.Decode(&event); err != nil {
			a.isUnsure = true
			return fmt.Errorf("%w: the response of node %s is incomplete: %w", slotclient.ErrAgain, node, err)
		}
		switch {
		case event.Result != nil:
			_ = events.Decode(&Event{}) // the end, so that the connection can be used again
			return json.Unmarshal(event.Result, result)
		case event.Problem != nil:
			a.isUnsure = a.isUnsure || event.Problem.Code == api.CodeOutcomeUnknown
			if event.Again {
				return fmt.Errorf("%w: %w", slotclient.ErrAgain, event.Problem)
			}
			return event.Problem
		case event.Image != "":
			a.images = append(a.images, event.Image)
		case a.progress != nil && event.Progress.Step != "":
			a.progress(event.Progress)
		}
	}
}

// ProblemOf returns the problem for a request to a node that has changed nothing.
func ProblemOf(err error) *api.Problem {
	problem, isProblem := errors.AsType[*api.Problem](err)
	switch {
	case !isProblem:
		return api.NewProblem(api.CodeOwnerDown, "%v", err)
	case problem.Status == http.StatusMisdirectedRequest: // only a node may respond so
		return api.NewProblem(api.CodeSlotMoving, "%v", err)
	default:
		return problem
	}
}
