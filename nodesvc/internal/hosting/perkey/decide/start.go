package decide

// FailedStart is what is known of a program that has not become ready, or whose first cut has failed.
type FailedStart struct {
	IsInterrupted bool // the run was told to stop
	IsOutdated    bool // the store has another state than the one that the program has started from
	IsDiskFull    bool
	IsRefused     bool // the program has written a file that cannot be replicated
	LacksRoom     bool // on this node; another node may run the release
	Failure       Failure
	CanFallBack   bool // the key has a former release
	IsDamaged     bool // the release's files on this node were; it matters only unless IsVoid
}

// IsVoid reports whether the start says nothing about the program.
func (s FailedStart) IsVoid() bool { return s.IsInterrupted || s.IsOutdated }

// IsCrash reports whether the program itself has failed.
func (s FailedStart) IsCrash() bool {
	isBlameless := s.IsInterrupted || s.IsDiskFull
	if s.Failure == NoFailure {
		return !isBlameless
	}
	return s.Failure == CrashFailure
}

// StartVerdict is what follows a failed start, after its writes are undone.
type StartVerdict int

// The kinds of StartVerdict.
const (
	// StartAgain has the requests wait for the key's next run.
	StartAgain StartVerdict = iota
	// FallBack blames the release, and has the next run start the former one.
	FallBack
	// Postpone has the next run start the former release, and leaves the upgrade for later.
	Postpone
	// BackOff has the key back off, and does not blame the release.
	BackOff
	// GiveUp has the key back off, and blames the release.
	GiveUp
	// Refuse gives the requests the error. The next request tries again.
	Refuse
)

// AfterFailedStart returns what follows a failed start.
func AfterFailedStart(s FailedStart) StartVerdict {
	isOwnCrash := s.IsCrash() && !s.LacksRoom
	isToBlame := s.IsRefused || isOwnCrash
	switch {
	case s.IsVoid() || s.IsDamaged:
		return StartAgain
	case s.CanFallBack && isToBlame:
		return FallBack
	case s.CanFallBack:
		return Postpone
	case s.IsCrash() && s.LacksRoom:
		return BackOff
	case isToBlame:
		return GiveUp
	default:
		return Refuse
	}
}
