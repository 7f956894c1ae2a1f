package api

// ChangeKindData is the kind of changes that say what an operator has done to the data on the nodes.
const ChangeKindData = "data"

// DataChangeTextMax is the limit for each text of a [DataChange], in bytes.
const DataChangeTextMax = 512

// DataChange is the body of POST /v1/ring/changes. The data is on the nodes, so the control plane knows only what a command
// reports: its cause before the first write, and its result at the end.
type DataChange struct {
	Cause  string   `json:"cause,omitempty"`  // begins a change: the command, such as "import --replace"
	Change ChangeID `json:"change,omitempty"` // ends this change
	Result string   `json:"result,omitempty"` // of the change that ends
}

// Validate returns a problem unless the request either begins a change or ends one.
func (d DataChange) Validate() *Problem {
	switch {
	case (d.Cause == "") == (d.Change == 0) || (d.Result == "") != (d.Change == 0):
		return NewProblem(CodeInvalid, "give either a cause, or a change and its result")
	case len(d.Cause) > DataChangeTextMax || len(d.Result) > DataChangeTextMax:
		return NewProblem(CodeInvalid, "a cause or result has at most %d bytes", DataChangeTextMax)
	}
	return nil
}
