package api

// ProgramsLevel is the cluster level from which on the programs of keys can have sandboxes, releases, and limits of memory and processes.
const ProgramsLevel = 12

// ProgramReport is what a sidecar that runs a program for each key says about these programs.
type ProgramReport struct {
	Awake       int    `json:"awake"`        // keys whose programs run
	Starts      uint64 `json:"starts"`       // of programs, since the sidecar has started
	Crashes     uint64 `json:"crashes"`      // programs that have failed, or have not become ready
	MemoryBytes uint64 `json:"memory_bytes"` // resident, without what files back
}

// KeyList is the response to GET /.stead/keys.
type KeyList struct {
	Keys []string `json:"keys"` // as EncodeKey returns them
}

// KeyChange is the response to a request that creates, imports, deletes or restarts a key.
type KeyChange struct {
	Key    string `json:"key"`    // as EncodeKey returns it
	Result string `json:"result"` // created, replaced, equal, deleted, restarted or set
}

// Limits of an [Exec], in bytes.
const (
	ExecCommandMax = 128 << 10
	ExecStdinMax   = 16 << 20
)

// Exec is the body of POST /.stead/key/exec.
type Exec struct {
	Command []string `json:"command"`
	Stdin   []byte   `json:"stdin,omitempty"`
}

// ExecEvent is a line of the response to that request. The last one has a status or a problem. Without it, the outcome is not known.
type ExecEvent struct {
	Stdout  []byte   `json:"stdout,omitempty"`
	Stderr  []byte   `json:"stderr,omitempty"`
	Release int      `json:"release,omitempty"` // whose files and variables the command gets; it comes before any output
	Status  *int     `json:"status,omitempty"`  // the command has ended, and what it has written is replicated
	Problem *Problem `json:"problem,omitempty"`
}
