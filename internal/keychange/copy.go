package keychange

import (
	"context"
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/slotclient"
)

// Copy asks the node of the target for a copy.
type Copy struct {
	api.KeyCopy
	// Life is the one of the source for which the copy is meant, as in package lifecheck.
	Life api.Life `json:"life,omitempty"`
	// Earlier is nil unless an earlier attempt may have made the copy.
	Earlier *Earlier `json:"earlier,omitempty"`
}

// Earlier is what is known of earlier attempts at a copy, as digests of images. No replica remembers them, so the target's state must
// show what they have done.
type Earlier struct {
	Before string   `json:"before,omitempty"` // of the target before the first one; empty: it had no state, or that is not known
	Images []string `json:"images,omitempty"` // that they may have installed
}

// Digest is the SHA-256 of an image, in hex. It is empty if the key has no state.
type Digest struct {
	Digest string `json:"digest"`
}

// Decide says what to do with a target, by its digest and that of the image. If both results are zero, the target is the copy already.
func (e *Earlier) Decide(target, image string) (install bool, problem *api.Problem) {
	switch {
	case target == image:
		return false, nil
	case target == e.Before:
		return true, nil
	case slices.Contains(e.Images, target):
		return false, nil
	default:
		return false, api.NewProblem(api.CodeOutcomeUnknown,
			"the copy was interrupted, and the target is not a plain copy now: it may be one that was written to since").
			WithNext("look at the target; to overwrite it, copy again with --replace")
	}
}

// CopyKey copies a key. isRepeated says that an earlier call may have done so. progress may be nil. Errors are *api.Problem.
func CopyKey(ctx context.Context, nodes *slotclient.Client, asked Copy, isRepeated bool, progress func(api.KeyProgress)) (api.KeyCopied, error) {
	var (
		copied api.KeyCopied
		before Digest
	)
	_, to, problem := asked.Keys()
	if problem != nil {
		return copied, problem
	}
	if asked.Replace && !isRepeated {
		request := slotclient.Request{Method: http.MethodGet, Target: slotclient.KeyTarget(api.NodeKeysPath+DigestName, to)}
		if err := nodes.CallSlot(ctx, nodes.View().Slot(to), request, &before); err != nil {
			return copied, ProblemOf(err)
		}
	}
	a := &attempts{nodes: nodes, progress: progress, isUnsure: isRepeated}
	err := a.run(ctx, to, CopyName, func() any {
		if !a.isUnsure {
			a.images = nil
			return asked
		}
		return Copy{KeyCopy: asked.KeyCopy, Life: asked.Life, Earlier: &Earlier{Before: before.Digest, Images: a.images}}
	}, &copied)
	return copied, err
}
