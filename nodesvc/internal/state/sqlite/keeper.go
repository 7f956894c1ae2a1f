package sqlite

import (
	"context"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// keeper is the gate's keeper of SQLite databases. It calls the Replicator at each step of a request, and refuses a response if the service
// has written its database to the wrong place, or has failed on a full disk.
type keeper struct {
	databases *Replicator
	pattern   *patternCheck
}

// Keeper returns the gate's keeper of the databases.
func (r *Replicator) Keeper() gate.Keeper {
	return keeper{databases: r, pattern: &patternCheck{pattern: r.config.Pattern, logger: r.logger}}
}

// Options implements gate.Keeper.
func (keeper) Options() gate.Options { return gate.Options{} }

// Begin implements gate.Keeper.
func (k keeper) Begin(r *gate.Request) (gate.Visit, error) {
	return &gateVisit{keeper: k, request: r}, nil
}

// gateVisit adapts a Visit to the gate.
type gateVisit struct {
	*Visit  // nil before Enter has succeeded
	keeper  keeper
	request *gate.Request
	lasting context.Context // of the hold; does not end with the request
	status  int             // of the response
}

// Enter implements gate.Visit.
func (v *gateVisit) Enter(held context.Context) (err error) {
	enter := v.keeper.databases.Enter
	if v.request.IsSafe() && v.request.HTTP.Header.Get("Upgrade") == "" {
		enter = v.keeper.databases.EnterToRead
	}
	if v.Visit, err = enter(held, v.request.Slot, v.request.Key); err != nil {
		return err
	}
	v.lasting = v.keeper.databases.Lasting(held)
	if v.request.IsSafe() {
		v.MarkSafe()
		if v.request.Hold != nil && v.request.HTTP.Header.Get(api.HeaderRead) != api.ReadLocal {
			v.ConfirmBy(v.request.Hold.BeginRead())
		}
	}
	if v.request.Key != nil {
		v.request.HTTP.Header.Set(gate.HeaderState, strconv.FormatUint(v.State(), 10))
	}
	return nil
}

// Head implements gate.Visit.
func (v *gateVisit) Head(status int, _ http.Header) int {
	v.status = status
	return 0
}

// Settle implements gate.Visit.
func (v *gateVisit) Settle([]byte) error {
	err := v.Visit.Settle(v.lasting)
	if err != nil && api.CodeOf(err) != api.CodeStateUnusable && v.Replicated() && !v.request.IsSafe() {
		return api.NewProblem(api.CodeOutcomeUnknown, "a part of what the request has written may have been replicated: %v", err)
	}
	if err == nil {
		err = v.checkDisk()
	}
	if err == nil && v.request.Key != nil {
		err = v.keeper.pattern.checkName(v.request.HTTP, v.route())
	}
	return err
}

// Leave implements gate.Visit.
func (v *gateVisit) Leave(outcome gate.Outcome) {
	if v.Visit == nil {
		return
	}
	if outcome != gate.NotSent && v.status == 0 && !v.request.IsSafe() {
		v.MarkUnfinished()
	}
	v.Visit.Leave()
	if outcome == gate.Responded && v.request.Key != nil {
		v.keeper.pattern.responded(v.request.HTTP.Method, v.status, v.route())
	}
}

func (v *gateVisit) route() nodesvc.Route {
	return nodesvc.Route{Key: v.request.Key, Slot: v.request.Slot}
}

// checkDisk returns storage_full if the service has failed while its disk was full, and the request has changed nothing. A service
// reports a full disk as any other error of its database.
func (v *gateVisit) checkDisk() error {
	if v.status != http.StatusInternalServerError || v.request.Key == nil || v.Replicated() {
		return nil
	}
	if free, size, err := durable.DiskSpace(v.keeper.pattern.pattern.Root()); err != nil || !fulldisk.IsFull(free, size) {
		return nil
	}
	return api.NewProblem(api.CodeStorageFull, "the service has failed, and the disk of its databases is full")
}
