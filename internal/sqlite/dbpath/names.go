package dbpath

import "strings"

// StandbyDir is the directory of standbys, beside the databases.
const StandbyDir = ".stead"

// Suffixes of the files that SQLite keeps beside a database.
const (
	JournalSuffix = "-journal"
	LogSuffix     = "-wal"
	IndexSuffix   = "-shm"
)

// Suffixes are those of all files that a database consists of.
var Suffixes = [...]string{JournalSuffix, LogSuffix, IndexSuffix, ""}

// Split returns the database to which a file belongs, and the file's suffix.
func Split(path string) (database, suffix string) {
	for _, suffix = range Suffixes {
		if database, found := strings.CutSuffix(path, suffix); found {
			return database, suffix
		}
	}
	return path, ""
}

// isAuxiliary reports whether a file is one that SQLite keeps beside a database.
func isAuxiliary(name string) bool {
	_, suffix := Split(name)
	return suffix != ""
}

// IsReserved reports whether a name in the service's directory is the sidecar's own.
func IsReserved(name string) bool { return name == StandbyDir || IsTemporary(name) }
