package perkey

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keyusage"
	"github.com/stead-io/stead/nodesvc/internal/hosting/stall"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// visit is a request, a stream or a socket that is in a key's program. It implements gate.Visit.
type visit struct {
	run     *run
	files   *cutter // of the run
	request *gate.Request
	ticket  stall.Ticket
	usage   keyusage.Request // zero for an alarm or a job
	held    context.Context  // of the request; does not end with it

	enteredAt   time.Time // of an unsafe request
	commits     uint64    // of the cutter, when it entered
	status      int       // of the response; 0: there is none yet
	isAnswering bool      // the directory counts it
	hasEntered  bool      // cutter.purposes counts it
	body        body
}

// beginVisit returns the visit of a request that has joined. It waits while the program works only for clients that have left.
func (r *run) beginVisit(request *gate.Request, arrived time.Time) (gate.Visit, error) {
	ticket, ok := r.stalls.Enter(r.stopping, request.HTTP, arrived)
	if !ok {
		r.runner.roster.leave(r.activation, false)
		return nil, r.errHeld()
	}
	v := &visit{run: r, files: r.files, request: request, ticket: ticket}
	request.Target, request.Ending, request.Pace = r.program.Target, r.stopping.Done(), v.pace
	if !guard.IsAlarmOrJob(request.HTTP) {
		v.usage = r.meter.Request()
		request.Meter = &v.usage
	}
	return v, nil
}

// Enter implements gate.Visit.
func (v *visit) Enter(held context.Context) error {
	if !v.request.IsSafe() {
		v.files.lull.admitWrite(v.files.saveWait())
		v.enterWrite()
		v.files.recheck()
		v.enteredAt = time.Now()
	}
	v.files.failIfOutdated()
	if v.run.program.HasEnded() || v.files.failed() != nil {
		v.run.stop()
		return v.run.config.errStarting() // the next activation serves it
	}
	v.held, v.commits, v.isAnswering = context.WithoutCancel(held), v.files.commits.Load(), true
	v.files.dir.AddRequests(1)
	v.hasEntered = true
	v.files.purposes.count(v.request.HTTP, 1)
	v.files.purposes.countUnanswered(v.request.HTTP, 1)
	if !v.request.IsSafe() {
		v.usage.MayWrite()
		v.files.writes.change(func() { v.files.writes.unanswered[v] = time.Now() })
	}
	return nil
}

// Head implements gate.Visit.
func (v *visit) Head(status int, header http.Header) int {
	v.status = status
	v.run.stalls.Answer(&v.ticket, status == http.StatusSwitchingProtocols || gate.IsEventStream(header))
	return 0
}

// Settle implements gate.Visit.
func (v *visit) Settle([]byte) error {
	if v.status != 0 && v.request.HTTP.Context().Err() == nil {
		v.run.stalls.Hear()
	}
	if v.status == 0 && v.request.HTTP.Context().Err() == nil && v.run.program.IsEnding() {
		v.run.awaitStatus() // so that no cut takes half a file from a program that has crashed
	}
	isReplicated, err := v.cut()
	if err == nil && !isReplicated {
		err = v.confirm()
	}
	if err == nil && v.status == 0 && v.run.program.WasTerminated() && v.request.IsSafe() {
		return gate.Repeatable{Problem: api.NewProblem(api.CodeSlotMoving, "the key's program was stopped")}
	}
	if err == nil {
		return v.checkDisk()
	}
	problem := problemOf(err)
	switch {
	case problem.Retryable() && v.Replicated() && !v.request.IsSafe():
		return api.NewProblem(api.CodeOutcomeUnknown, "a part of what the request has written may have been replicated: %s", problem.Detail)
	case problem.Code == api.CodeWriteUndone && !errors.Is(err, errCrashed):
		return gate.Repeatable{Problem: problem}
	case api.CodeOf(err) == api.CodeStorageFull: // a read may have met the write of another request
		return gate.Repeatable{Problem: problem}
	}
	return problem
}

// cut returns when what the program has written so far is replicated.
func (v *visit) cut() (isReplicated bool, err error) {
	w := &v.files.writes
	if v.status != 0 {
		v.usage.MayWrite() // a safe request only now, because it is repeated if it gets no response
		defer v.endAnswering()
	}
	if v.request.IsSafe() && v.status != http.StatusSwitchingProtocols {
		return v.files.settleRead(v.isAnswering)
	}
	isConfirmation := v.isAnswering && v.status >= http.StatusOK && v.status < http.StatusBadRequest
	if isConfirmation {
		v.files.noteRead()
		v.files.lull.awaitSave(v.saveWait(), v.run.program, v.files.dir)
	} else if v.isAnswering {
		v.files.lull.noteWrite()
	}
	waiting := &w.acknowledging
	if v.status == http.StatusSwitchingProtocols || v.isUpload() {
		waiting = &w.overlapping
	}
	w.change(func() {
		*waiting++
		if isConfirmation {
			delete(w.unanswered, v)
			w.confirmedAt = time.Now()
		}
	})
	settle := v.files.confirm
	if v.status == 0 { // the end of the program may have broken the request off, in the middle of a file
		settle = v.files.settle
	}
	isReplicated, err = settle(v.isAnswering)
	if isConfirmation {
		v.run.afterwork.noteResponse(v.Replicated() && v.status != http.StatusAccepted, time.Now())
	}
	w.change(func() {
		*waiting--
		switch {
		case v.status == http.StatusSwitchingProtocols: // a message may be saved next
			w.unsavedAt = time.Time{}
		case isConfirmation && v.Replicated():
			w.unsavedAt = time.Time{}
			w.savedAt = time.Now()
		case isConfirmation:
			w.noteUnsaved()
		}
	})
	return isReplicated, err
}

// confirm returns once the replicas have confirmed that what the program has read was current.
func (v *visit) confirm() error {
	err := v.run.config.Node.Read(v.held, v.run.key, v.files.dir.Check)
	if err != nil && api.CodeOf(err) == "" {
		v.files.fail(err, false)
	}
	return err
}

func (v *visit) endAnswering() {
	if v.isAnswering {
		v.isAnswering = false
		v.files.dir.AddRequests(-1)
		v.files.purposes.countUnanswered(v.request.HTTP, -1)
		v.files.writes.change(func() { delete(v.files.writes.unanswered, v) })
	}
}

// Replicated implements gate.Visit.
func (v *visit) Replicated() bool { return v.files.commits.Load() != v.commits }

// Undone implements gate.Visit. Request.Ending covers that case.
func (*visit) Undone() <-chan struct{} { return nil }

// LastWrite implements gate.Visit.
func (*visit) LastWrite() time.Time { return time.Time{} }

// Leave implements gate.Visit.
func (v *visit) Leave(outcome gate.Outcome) {
	isLost := outcome == gate.Failed && v.status == 0 && v.request.HTTP.Context().Err() != nil
	hasTimedOut := v.run.stalls.Leave(&v.ticket, isLost)
	if hasTimedOut {
		v.run.program.PreferNewest()
	}
	if isLost && !v.request.IsSafe() {
		v.run.runner.roster.noteAbandoned(v.run.activation)
	}
	if outcome != gate.NotSent {
		hasBrokenOff := outcome == gate.Failed && v.request.HTTP.Context().Err() == nil
		v.run.release.Count(v.status >= http.StatusInternalServerError || hasBrokenOff)
	}
	if v.hasEntered {
		v.files.purposes.count(v.request.HTTP, -1)
	}
	v.endAnswering()
	v.leaveWrite()
	v.usage.End()
	v.run.runner.roster.leave(v.run.activation, v.status == http.StatusSwitchingProtocols)
}

// checkDisk returns storage_full if the program has failed while its disk was full, and the request has changed nothing.
func (v *visit) checkDisk() error {
	if v.status != http.StatusInternalServerError || v.Replicated() {
		return nil
	}
	if free, size, err := v.files.shared.disk.bytes(); err != nil || !fulldisk.IsFull(free, size) {
		return nil
	}
	return api.NewProblem(api.CodeStorageFull, "the key's program has failed, and the disk of its directory is full")
}
