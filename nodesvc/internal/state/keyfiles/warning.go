package keyfiles

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// The operator is told of a key's writes that are not replicated, until they are. These methods need the key's turn.

// warnOfDelay tells the operator of writes that have waited for long, or that can be neither replicated nor set aside.
func (k *key) warnOfDelay(c change, cause error) {
	if refusal, isRefusal := errors.AsType[*localdirs.Refusal](cause); isRefusal {
		k.warn(filepath.Join(k.path, refusal.Path), refusal.Reason.Error(), refusal.Remedy)
	} else if c.hasWrites && time.Since(c.since) > delayMax {
		k.warn(k.path, "it has writes that are not replicated yet: "+cause.Error(), "the sidecar tries again; keep this node running until this warning has ended")
	}
}

func (k *key) warn(path, reason, remedy string) {
	if k.warned != path {
		k.resolveWarning()
	}
	k.warned = path
	k.keeper.config.Warn(api.FileWarning{Kind: api.FileSetAside, Path: path, Reason: reason, Remedy: remedy})
}

func (k *key) resolveWarning() {
	k.keeper.config.Resolve(k.path)
	if k.warned != "" {
		k.keeper.config.Resolve(k.warned)
	}
	k.warned = ""
}
