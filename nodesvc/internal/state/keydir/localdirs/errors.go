package localdirs

import (
	"context"
	"errors"
	"fmt"

	"github.com/stead-io/stead/internal/safedir"
)

// ErrOutdated says that the store has another state of the key than the one from which the directory has changed.
var ErrOutdated = errors.New("the state of the key was changed elsewhere")

// ErrInterrupted ends the work for a key, see Config.IsUnwanted.
var ErrInterrupted = fmt.Errorf("an operator has interrupted the work on the key's files (%w)", context.Canceled)

// ErrUnguarded is the reason of a Refusal of a directory that has lost its guard.
var ErrUnguarded = errors.New("the guard file beside the key's directory was removed, so something is deleting the node's files")

// Refusal is the error for a path that cannot be replicated.
type Refusal struct {
	Path   string // below the key's directory
	Reason error
	Remedy string
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("%s cannot be replicated: %s; %s", r.Path, safedir.WithoutDescriptors(r.Reason.Error()), r.Remedy)
}

func (r *Refusal) Unwrap() error { return r.Reason }
