package api

// SizeState says what the size of a key has led to.
type SizeState string

// The states of a LargeKey.
const (
	SizeNear    SizeState = "near"    // a disk has less room than twice the key's margin
	SizeRefused SizeState = "refused" // its writes get key_full
	SizeKilled  SizeState = "killed"  // its program was killed, and its last writes are undone
)

// Severity orders the states. It is 0 for an unknown one.
func (s SizeState) Severity() int {
	switch s {
	case SizeNear:
		return 1
	case SizeRefused:
		return 2
	case SizeKilled:
		return 3
	default:
		return 0
	}
}

// Describe returns the words that follow the key's name in a sentence.
func (s SizeState) Describe() string {
	switch s {
	case SizeNear:
		return "will soon be too large for a disk"
	case SizeKilled:
		return "was killed for its size"
	default:
		return "is refused writes for its size"
	}
}

// SizeCause says for what a key is too large.
type SizeCause string

// The causes of a LargeKey.
const (
	SizeCauseDisk  SizeCause = "disk"  // the room on a disk of its replicas, in bytes or in inodes
	SizeCauseLimit SizeCause = "limit" // its limit of bytes
	// SizeCauseUnreplicated is the room on its primary's disk, which its program takes with temporary, excluded or deleted files.
	SizeCauseUnreplicated SizeCause = "unreplicated"
)

// LargeKeys are the keys of a node that are too large, or nearly so.
type LargeKeys struct {
	Count int `json:"count"`
	// Examples are the worst five of them. Only operators see them.
	Examples []LargeKey `json:"examples,omitempty"`
}

// LargeKey is a key with a program that is too large for a disk or for its limit, or nearly so.
type LargeKey struct {
	Key    string    `json:"key"` // as EncodeKey returns it
	State  SizeState `json:"state"`
	Cause  SizeCause `json:"cause"`
	Reason string    `json:"reason"`
	// ByOneWrite says that the key was too large only together with a write that was refused or undone. Its files are not to blame.
	ByOneWrite bool  `json:"by_one_write,omitempty"`
	Bytes      int64 `json:"bytes"`
	Files      int   `json:"files"` // with directories and links
	// Largest is the path of its largest file, encoded as a key is. It is absent if the key has no file.
	Largest      string `json:"largest,omitempty"`
	LargestBytes int64  `json:"largest_bytes,omitempty"`
	// Fullest is the deepest directory with most of its size, if that is in many files. It is encoded as a key is.
	Fullest      string `json:"fullest,omitempty"`
	FullestFiles int    `json:"fullest_files,omitempty"`
}

// Limit cuts the examples to their limits, and makes their texts printable. l may be nil.
func (l *LargeKeys) Limit() {
	if l == nil {
		return
	}
	const encodedMax = 3 * KeyLengthMax // also for paths
	l.Examples = l.Examples[:min(len(l.Examples), FailedKeysNamed)]
	for i := range l.Examples {
		e := &l.Examples[i]
		for _, encoded := range []*string{&e.Key, &e.Largest, &e.Fullest} {
			*encoded = withoutMiddle(escapeUnprintable(*encoded), encodedMax)
		}
		e.Reason = withoutMiddle(escapeUnprintable(e.Reason), FileTextMax)
	}
}

// ShortDisksMax is the maximum length of ShortDisks.Nodes.
const ShortDisksMax = 64

// ShortDisks tells a primary which followers have so little room that the margins of keys matter.
type ShortDisks struct {
	Nodes []ShortDisk `json:"nodes"` // those with the least room first
}

// ShortDisk is the disk of a node.
type ShortDisk struct {
	Node NodeID `json:"node"`
	Room uint64 `json:"room"` // bytes that are free beyond its reserve
	Size uint64 `json:"size"`
}
