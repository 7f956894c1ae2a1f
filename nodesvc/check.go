package nodesvc

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/checker"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// The default of Config.CheckEvery, and its limits unless it is 0.
const (
	CheckEveryDefault = 7 * 24 * time.Hour
	checkEveryMin     = time.Second
	checkEveryMax     = 366 * 24 * time.Hour
)

const (
	checkName = "check.json" // in the directory of the log: how far the background check is
	partsMax  = 1 << 16      // into which an operator's check divides the files
)

// Verifier is a [Service] that can find out whether its files still have the bytes that it has written:
//
//	type Verifier interface {
//		// VerifyFiles reads a part of the files from the disk. The parts from 0 to parts-1 cover all files. It calls pace before it
//		// reads so many bytes, and ends with the error of pace.
//		VerifyFiles(ctx context.Context, part, parts int, pace func(bytes int) error) error
//	}
//
// The background check and stead slots check call it. An error that wraps [ErrDamaged] stops the node. At its next start the
// node calls Snapshot for each slot, and gets those again from other replicas for which that fails likewise. Without a Verifier, the node
// only reads the snapshots of the slots, and compares them with those of the other replicas.
type Verifier = replication.Verifier

// checkedEngine is an engine that can be checked. *replication.Engine implements it.
type checkedEngine interface {
	checker.Engine
	Differing() []api.Slot
	DamagedSlots() []api.Slot
	Sizes() []uint64
	HasFullDisk(api.Slot) bool
}

// nodeChecks are the checks of a node's files and replicas.
type nodeChecks struct {
	*checker.Checker
	engine checkedEngine
	audit  func(context.Context, api.Slot) (differed []string, err error)
}

// openChecks returns nil if the engine cannot be checked.
func (o slotsOpener) openChecks(opened *openedSlots, layout storeLayout) *nodeChecks {
	slots, ok := opened.engine.(checkedEngine)
	if !ok {
		return nil
	}
	audit := o.config.AuditFiles
	if audit == nil {
		audit = func(context.Context, api.Slot) ([]string, error) { return nil, nil }
	}
	return &nodeChecks{engine: slots, audit: audit, Checker: checker.New(checker.Config{
		Engine: slots, Slots: 1 << layout.SlotBits, Every: o.config.CheckEvery, Compares: opened.state == api.StateManaged,
		Path: o.dir.besideLog(checkName), Logger: o.logger,
	})}
}

// checkHandler returns a handler for an operator's check. The check may take as long as it needs, but ends when the node leaves.
func (s *slotRoutes) checkHandler(check func(context.Context, *nodeChecks, *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		opened := s.slots.opened.Load()
		if opened == nil || opened.checks == nil {
			s.slots.notOpenYet().WriteTo(w)
			return
		}
		limits := http.NewResponseController(w)
		_, _ = limits.SetReadDeadline(time.Time{}), limits.SetWriteDeadline(time.Time{}) // the server of a test may not support them
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		go func() {
			select {
			case <-s.life.draining:
				cancel()
			case <-ctx.Done():
			}
		}()
		result, err := check(ctx, opened.checks, r)
		if w = (&stallWriter{ResponseWriter: w, limits: limits}); err != nil {
			endpoint.ProblemOf(err).WriteTo(w)
			return
		}
		endpoint.WriteJSON(w, result)
	}
}

// checkFiles serves POST /.stead/check.
func (s *slotRoutes) checkFiles(ctx context.Context, checks *nodeChecks, r *http.Request) (any, error) {
	part, parts := 0, 1
	if query := r.URL.Query(); query.Has("part") || query.Has("parts") {
		parts, _ = strconv.Atoi(query.Get("parts")) // 0 is refused
		var err error
		if part, err = strconv.Atoi(query.Get("part")); err != nil || part < 0 || part >= parts || parts > partsMax {
			return nil, api.NewProblem(api.CodeInvalid, "parts is 1 to %d, and part is 0 to parts-1", partsMax).InField("part")
		}
	}
	err := checks.engine.VerifyFiles(ctx, part, parts, replication.Urgent)
	if damage := findDamage(s.slots, s.life); damage != nil {
		return api.FilesCheck{Damaged: damage.Error()}, nil
	}
	return api.FilesCheck{}, err
}

// checkSlot serves POST /.stead/slots/{slot}/compare.
func (s *slotRoutes) checkSlot(ctx context.Context, checks *nodeChecks, r *http.Request) (any, error) {
	view := s.slots.view()
	if view == nil {
		return nil, endpoint.NoRing()
	}
	slot, err := strconv.ParseUint(r.PathValue("slot"), 10, 32)
	if err != nil || slot >= uint64(view.Table.Bits.Slots()) {
		return nil, api.NewProblem(api.CodeInvalid, "slots are numbered from 0 to %d", view.Table.Bits.Slots()-1).InField("slot")
	}
	keep := api.NodeID(r.URL.Query().Get("keep"))
	if r.URL.Query().Has("keep") {
		if err := keep.Validate(); err != nil {
			return nil, api.NewProblem(api.CodeInvalid, "%v", err).InField("keep")
		}
	}
	differed, auditErr := checks.audit(ctx, api.Slot(slot))
	result, err := checks.Compare(ctx, api.Slot(slot), keep, replication.Urgent)
	if result.Audited, result.Differed = auditErr == nil, differed; auditErr != nil && result.Outcome == api.CheckSame {
		result.Outcome, result.Detail = api.CheckIncomplete, "cannot audit the service's files: "+auditErr.Error()
	}
	if keep != "" && result.Outcome == api.CheckRepairing {
		s.logger.Warn("an operator has chosen the replica to keep", "slot", slot, "keep", keep, "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
	}
	return result, err
}
