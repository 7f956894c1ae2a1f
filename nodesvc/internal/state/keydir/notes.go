package keydir

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// fileNote is what cuts remember about a file while its key is awake. For most files it is zero.
type fileNote struct {
	restsAt      filestat.Stamp // see writer.go; zero: it does not rest
	rewrittenAt  time.Time      // when a cut for no unsafe request last found it written anew and closed
	keptTag      uint64         // of the stored version that a cut has kept before it failed
	isOpaque     bool           // it looks like a database, and has to be replicated byte by byte
	isAppended   bool           // only its end was read
	mayBeHalf    bool           // the store retains its version when it next takes the file, see rewrite.go
	isSlow       bool           // the log has named it for its cost
	isUnverified bool           // it is compared with the store when it is next opened

	// These are only for a service that has all directories.
	habit   habit
	isOfJob bool // the service has made it while it was idle
}

// fileNotes has the notes that are not zero, by path.
type fileNotes map[string]fileNote

func (notes fileNotes) change(name string, change func(*fileNote)) {
	note := notes[name]
	change(&note)
	if note == (fileNote{}) {
		delete(notes, name)
	} else {
		notes[name] = note
	}
}
