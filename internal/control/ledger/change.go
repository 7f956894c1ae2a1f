package ledger

import "github.com/stead-io/stead/api"

// Change is what the ledger keeps of a change: neither keys nor wanted replicas. Times are in milliseconds since 1970.
type Change struct {
	ID             api.ChangeID
	Kind           string
	Node           api.NodeID
	Actor          string
	Words          string // the cause, if kind and node are not enough
	Detail         string
	Status         api.ChangeStatus
	Time, Finished int64 // Finished is 0 if the change has not reported its end
	First, Last    api.Version
	With           api.ChangeID // the later change that it was planned together with
	Done, Total    int          // slots
	LeavesState    int
	IsLossy        bool
	IsPlanned      bool
}

// change writes the ID first, so that a search needs to read no more.
func (w *writer) change(c Change) {
	w.number(uint64(c.ID))
	for _, text := range []string{c.Kind, string(c.Node), c.Actor, c.Words, c.Detail, string(c.Status)} {
		w.text(text)
	}
	w.signed(c.Time)
	hasFinished := c.Finished != 0
	w.flagged(uint64(c.With), hasFinished)
	if hasFinished {
		w.signed(c.Finished - c.Time)
	}
	w.number(c.First.Generation)
	w.number(c.First.Number)
	w.number(c.Last.Generation)
	w.signed(int64(c.Last.Number - c.First.Number))
	w.flagged(uint64(c.Done), c.IsPlanned)
	w.number(uint64(c.Total))
	w.flagged(uint64(c.LeavesState), c.IsLossy)
}

func (r *reader) change() (c Change) {
	c.ID = api.ChangeID(r.number())
	c.Kind = r.text()
	c.Node = api.NodeID(r.text())
	c.Actor = r.text()
	c.Words = r.text()
	c.Detail = r.text()
	c.Status = api.ChangeStatus(r.text())
	c.Time = r.signed()
	with, hasFinished := r.flagged()
	c.With = api.ChangeID(with)
	if hasFinished {
		c.Finished = c.Time + r.signed()
	}
	c.First.Generation = r.number()
	c.First.Number = r.number()
	c.Last.Generation = r.number()
	c.Last.Number = c.First.Number + uint64(r.signed())
	done, isPlanned := r.flagged()
	c.Done, c.IsPlanned = int(done), isPlanned
	c.Total = int(r.number())
	leavesState, isLossy := r.flagged()
	c.LeavesState, c.IsLossy = int(leavesState), isLossy
	return c
}
