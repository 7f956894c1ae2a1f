package consensus

import "sync"

// lastCommit is the last command that Raft has passed to the state machine. Raft tells of a commit in no other way.
type lastCommit struct {
	mu          sync.Mutex
	index, term uint64
	changed     chan struct{} // closed and replaced by set
}

func newLastCommit() *lastCommit { return &lastCommit{changed: make(chan struct{})} }

func (c *lastCommit) set(index, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.changed)
	c.index, c.term, c.changed = index, term, make(chan struct{})
}

// covers reports whether the log of a term's leader is committed up to an index. If not, the channel is closed at the next commit.
// An entry of another term proves nothing: a later leader may have replaced the entry at that index.
func (c *lastCommit) covers(index, term uint64) (bool, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.index >= index && c.term == term, c.changed
}
