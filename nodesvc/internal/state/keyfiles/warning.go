package keyfiles

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// warning tells the operator of a key's writes that are not replicated, until they are. The key's turn guards it.
type warning struct {
	shared *shared
	path   string // of the key's directory
	warned string // the path of a warning that lasts
}

// ofDelay tells the operator of writes that have waited for long, or that can be neither replicated nor set aside.
func (w *warning) ofDelay(c change, cause error) {
	if refusal, isRefusal := errors.AsType[*localdirs.Refusal](cause); isRefusal {
		w.raise(filepath.Join(w.path, refusal.Path), refusal.Reason.Error(), refusal.Remedy)
	} else if c.hasWrites && time.Since(c.since) > delayMax {
		w.raise(w.path, "it has writes that are not replicated yet: "+cause.Error(), "the sidecar tries again; keep this node running until this warning has ended")
	}
}

func (w *warning) raise(path, reason, remedy string) {
	if w.warned != path {
		w.resolve()
	}
	w.warned = path
	w.shared.config.Warn(api.FileWarning{Kind: api.FileSetAside, Path: path, Reason: reason, Remedy: remedy})
}

func (w *warning) resolve() {
	if w.shared.config.Resolve(w.path); w.warned != "" {
		w.shared.config.Resolve(w.warned)
	}
	w.warned = ""
}
