package decide

// FailedCut is what is known of a cut that has failed while the program was meant to run.
type FailedCut struct {
	HasEnded      bool // the program has, so its files may be half written
	IsRestless    bool // the files have kept changing while the cut read them
	MayPass       bool // the replicas have taken nothing, and a later attempt may succeed
	IsAnswering   bool // the cut is for a response, which can tell its client of an error
	HasUnanswered bool // some changes were made while no request was in the program, so no client can be told of their loss
}

// CutVerdict is what follows a failed cut.
type CutVerdict int

// The kinds of CutVerdict.
const (
	// KeepChanges lets the program run. Its changes wait for the next cut.
	KeepChanges CutVerdict = iota
	// UndoChanges kills the program, and undoes what it has written since the last cut.
	UndoChanges
	// UndoAsCrash is UndoChanges with the program's end as the reason.
	UndoAsCrash
)

// AfterFailedCut returns what follows a failed cut. Changes that the replicas refuse for now are undone only if a request can be told.
func AfterFailedCut(c FailedCut) CutVerdict {
	canTell := c.IsAnswering && !c.HasUnanswered
	switch {
	case c.HasEnded:
		return UndoAsCrash
	case c.IsRestless:
		return KeepChanges
	case c.MayPass && !canTell:
		return KeepChanges
	default:
		return UndoChanges
	}
}
