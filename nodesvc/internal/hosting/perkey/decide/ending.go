package decide

// Failure is the first reason for which a run's last writes are to be undone.
type Failure int

// The kinds of Failure.
const (
	NoFailure    Failure = iota
	CrashFailure         // a cut has found that the program has ended
	OtherFailure         // the sidecar has killed the program, for example because a file cannot be replicated
)

// Ending is how a run ends whose requests have finished.
type Ending int

// The kinds of Ending.
const (
	// EndInOrder gives the program SIGTERM and its time, and replicates what it saves.
	EndInOrder Ending = iota
	// EndAsCrash undoes the last writes, and has the key back off.
	EndAsCrash
	// EndWithUndo undoes the last writes, and does not blame the program.
	EndWithUndo
)

// AfterRequests returns how a run ends. hasDied says that the program has ended unasked, and not with status 0.
func AfterRequests(hasDied bool, failure Failure) Ending {
	switch {
	case hasDied && failure != OtherFailure:
		return EndAsCrash
	case failure == NoFailure:
		return EndInOrder
	default:
		return EndWithUndo
	}
}
