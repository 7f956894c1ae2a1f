package filewarnings

import (
	"hash/maphash"
	"log/slog"
	"time"

	"github.com/stead-io/stead/api"
)

// Limits of the log.
const (
	// linesMax is how many files the log names in each linesWindow that are like one that it has named before.
	linesMax    = 20
	linesWindow = time.Minute
	// rememberedMax is how many files and groups the log remembers at least, so that it does not name them again.
	rememberedMax = 100_000
)

// limitedLog writes warnings to the log: all events, and other files once, at a limited rate.
type limitedLog struct {
	logger *slog.Logger
	seed   maphash.Seed

	recent, older map[uint64]struct{} // hashes of files and groups; older is dropped when recent is full

	window  time.Time // when the present one began
	lines   int       // in the window
	omitted int       // files that were not named since the last summary
	last    api.FileWarning
}

func newLimitedLog(logger *slog.Logger) limitedLog {
	return limitedLog{logger: logger, seed: maphash.MakeSeed(), recent: make(map[uint64]struct{})}
}

// write logs a warning, or counts it for the next summary. It returns false if it had the warning before.
func (l *limitedLog) write(w api.FileWarning, now time.Time) bool {
	if !isEvent(w.Kind) {
		if !l.remember(maphash.Comparable(l.seed, keyOf(w))) {
			return false
		}
		l.advance(now)
		if first := l.remember(maphash.Comparable(l.seed, groupOf(w))); !first {
			if l.lines++; l.lines > linesMax {
				l.omitted, l.last = l.omitted+1, w
				return true
			}
		}
	}
	message := "a file is not replicated"
	if w.Kind == api.FileHealed {
		message = "a change that may be damage or a missed write is replicated now"
	} else if w.Kind == api.FileSavedLate {
		message = "a key's program saves after it has responded"
	}
	l.logger.Warn(message, "kind", w.Kind, "path", w.Path, "kept_at", w.KeptAt, "reason", w.Reason, "remedy", w.Remedy)
	return true
}

// remember returns true if the hash is new.
func (l *limitedLog) remember(hash uint64) bool {
	if _, known := l.recent[hash]; known {
		return false
	}
	_, known := l.older[hash]
	if len(l.recent) >= rememberedMax {
		l.recent, l.older = make(map[uint64]struct{}), l.recent
	}
	l.recent[hash] = struct{}{}
	return !known
}

// advance begins a new window if the present one is over.
func (l *limitedLog) advance(now time.Time) {
	if now.Sub(l.window) >= linesWindow {
		l.flush()
		l.window, l.lines = now, 0
	}
}

// flush logs how many files were not named.
func (l *limitedLog) flush() {
	if l.omitted > 0 {
		l.logger.Warn("more files are not replicated; the last one", "files", l.omitted, "path", l.last.Path, "remedy", l.last.Remedy)
		l.omitted = 0
	}
}
