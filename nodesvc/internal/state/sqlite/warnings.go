package sqlite

import (
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
)

// These are in database.warned for as long as a warning lasts.
const (
	warnedOfDelay = "delay" // writes wait for a round that succeeds
	warnedOfLock  = "lock"  // a connection keeps the file from being put in place
)

// warner is Config.Warn, with the warnings about files that stay where they are.
type warner func(api.FileWarning)

// inPlace tells of a database with writes that are not replicated, and that stays where it is.
func (warn warner) inPlace(path, reason, remedy string) {
	warn(api.FileWarning{Kind: api.FileSetAside, Path: path, Reason: reason, Remedy: remedy, Time: time.Now()})
}

// resolve ends what warner.inPlace has said about the database, also in an earlier process.
func (d *database) resolve() {
	delete(d.warned, warnedOfDelay)
	delete(d.warned, warnedOfLock)
	d.replicator.config.Resolve(d.path)
}

func (warn warner) unwatched(path string, err error) {
	warn(api.FileWarning{
		Kind: api.FileUnwatched, Path: path, Reason: "writes to it cannot be seen: " + err.Error(), Time: time.Now(),
		Remedy: "remove that cause, or declare it with --local; until then, requests for keys with databases in it fail",
	})
}

func (warn warner) hardLink(path string) {
	warn(api.FileWarning{
		Kind: api.FileUnwatched, Path: path, Time: time.Now(),
		Reason: "it has a hard link: writes by that name are seen only with the next request for its key, and the next node has no such link",
		Remedy: "copy databases instead of linking them",
	})
}

// warned has what was said about a database, by reason.
type warned map[string]bool

// isFirst reports whether this is the first time that something is said about the database since its key is in memory.
func (w *warned) isFirst(reason string) bool {
	const reasonsMax = 16
	if (*w)[reason] || len(*w) >= reasonsMax {
		return false
	}
	if *w == nil {
		*w = make(warned)
	}
	(*w)[reason] = true
	return true
}

// warnLost tells the operator of damage that has left nothing to keep.
func (r *Replicator) warnLost(path, reason string) {
	r.audits.ReportVanished(audit.Loser{Path: path, Name: strings.TrimPrefix(path, r.matcher.Root())}, reason)
}
