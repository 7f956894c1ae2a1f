package keychange

import (
	"context"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// RemoveFilesName is the path below api.NodeKeysPath to which an api.FileRemoval is posted. The response is an api.FilesRemoved.
const RemoveFilesName = "remove-files"

// RemoveFiles has a key's node remove files. It makes no attempt after one that may have succeeded, because the key's program may have
// made new files at the same paths since. An error is an *api.Problem.
func RemoveFiles(ctx context.Context, nodes *slotclient.Client, key []byte, asked api.FileRemoval) (removed api.FilesRemoved, err error) {
	err = nodes.Retry(ctx, nodes.View().Slot(key), func(node ring.Node) error {
		err := nodes.Call(ctx, node, slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + RemoveFilesName, Body: asked}, &removed)
		isLost := err != nil && api.CodeOf(err) == "" && !slotclient.IsUnsent(err)
		isUnsure := isLost || api.CodeOf(err) == api.CodeOutcomeUnknown
		if isUnsure && !asked.DryRun {
			return UnknownRemoval(slotclient.Reason(err))
		}
		return err
	})
	return removed, finalError(err, false)
}

// UnknownRemoval returns the problem for a removal of files that may have taken effect.
func UnknownRemoval(reason string) *api.Problem {
	return api.NewProblem(api.CodeOutcomeUnknown, "it is not known whether the files were removed: %s", reason).
		WithNext("look at them before you try again: stead keys show KEY")
}
