package keyfiles

import (
	"cmp"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
)

// activity is what the service, its requests and the rounds are doing to a key. The roster's lock guards it.
type activity struct {
	shared  *shared
	roster  *roster
	name    string
	witness *witness

	users     int // calls of use without release
	visits    map[*visit]bool
	author    *visit // the last request for another key that must have changed the files
	change    change
	hasStray  bool // the change is of stray removals
	isAwake   bool
	isPlacing bool // events are those of the sidecar
	isInRound bool
	isQueued  bool   // for a round in the background
	begun     uint64 // rounds
	commits   uint64 // rounds that have replicated something, or may have
	lastUsed  time.Time
	lastWrite time.Time
	nextRound time.Time // in the background, at the earliest
}

func (a *activity) pending() change {
	a.roster.mu.Lock()
	defer a.roster.mu.Unlock()
	return a.change
}

// note records an event of a path in the key's directory. The roster is locked.
func (a *activity) note(path string, op dirwatch.Op) {
	isRemoval := op == dirwatch.Removed || op == dirwatch.DirectoryMoved
	if a.isPlacing && op != dirwatch.Closed { // a placement writes its files elsewhere, and renames them
		a.change.add(change{since: time.Now()})
		return
	}
	a.witness.Note(cmp.Or(path, "."), op)
	a.change.add(change{since: time.Now(), isService: true, hasWrites: !isRemoval, isJob: len(a.roster.answering) == 0})
	isClaimed := a.isClaimed()
	if !isRemoval {
		a.hasStray = false
	} else if !isClaimed && !a.change.hasWrites {
		a.noteStray()
	}
	if !isRemoval && !a.isAwake && len(a.change.paths) < pathsMax && path != "" && path != "." {
		if a.change.paths == nil {
			a.change.paths = make(map[string]bool)
		}
		a.change.paths[path] = true
	}
	if !isClaimed && op != dirwatch.Written { // the end of a write counts: a job may go on for long
		a.noteForOthers()
	}
}

// isClaimed reports whether a request of the key may be changing its files. The roster is locked.
func (a *activity) isClaimed() bool {
	for v := range a.visits {
		if v.mayWrite() {
			return true
		}
	}
	return false
}

// checkWriters returns a problem if a request in the service may have lost files, to which its rows would refer.
func (a *activity) checkWriters() error {
	a.roster.mu.Lock()
	defer a.roster.mu.Unlock()
	for v := range a.visits {
		switch {
		case v.failure == nil || !v.mayWrite():
		case api.CodeOf(v.failure) == api.CodeStateUnusable:
			return v.failure
		default:
			return api.NewProblem(api.CodeWriteUndone, "the key's files were put back to what all replicas have")
		}
	}
	return nil
}

// noteForOthers has the responses of other keys wait for the key's round. The roster is locked.
func (a *activity) noteForOthers() {
	hasAuthor := len(a.roster.answering) == 1 && time.Since(a.roster.jobs[a.name]) > jobMemory
	for v := range a.roster.answering {
		if v.isOf(a) {
			continue
		}
		if v.others == nil {
			v.others = make(map[string]bool)
		}
		isAuthor := hasAuthor && v.mayWrite()
		if v.others[a.name] = v.others[a.name] || isAuthor; isAuthor {
			a.author = v
		}
	}
}

// failVisits fails the requests that are in the service. The roster is locked.
func (a *activity) failVisits(problem error) {
	for v := range a.visits {
		if v.failure == nil {
			v.failure = problem
			close(v.undone)
		}
	}
}

// queue reports whether the key is due for a round or a rest. The roster is locked.
func (a *activity) queue() bool {
	now, c := time.Now(), a.change
	isDue := a.isAwake && len(a.visits) == 0 && now.Sub(a.lastUsed) > idleAfter
	if c.exists() {
		mayLoseRoot := a.hasStray && a.shared.config.RemovalClock().Sub(a.roster.lastRemoved) < removalQuiet && now.Sub(c.since) < removalWaitMax
		isDue = now.After(a.nextRound) && !mayLoseRoot && !a.isAwaited()
	}
	if a.isQueued || !isDue {
		return false
	}
	a.isQueued = true
	return true
}

// isAwaited reports whether a response is about to run the key's round, and to get its result. The roster is locked.
func (a *activity) isAwaited() bool {
	const answerWait = time.Second
	for v := range a.roster.answering {
		if _, isOther := v.others[a.name]; (isOther || v.isOf(a)) && time.Since(a.change.since) < answerWait {
			return true
		}
	}
	return false
}
