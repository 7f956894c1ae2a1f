package dbfile

import (
	"slices"

	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// census is the endings that a log without an index had at a moment. The connection that has the log open has written all later ones.
// A File takes it when the log has restarted, and when a process has closed the log, which may have been killed in a commit.
type census struct {
	salt         [8]byte
	moment       uint64
	followsClose bool
	endings      []wal.Ending
}

// doubts reports whether a candidate may be left from before the log's restart, or from a killed process.
func (c *census) doubts(candidate wal.Candidate) bool {
	return (c.followsClose || !candidate.IsOfLog) && slices.Contains(c.endings, candidate.Ending)
}

// unindexedCommits says in which log a File has last read unsummed commits without an index, and when their connection was still open.
type unindexedCommits struct {
	salt   [8]byte
	moment uint64
}
