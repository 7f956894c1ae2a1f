package httpapi

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// keyResultTimeout limits the write of a result to the history.
const keyResultTimeout = 5 * time.Second

// failedResult begins the result of a change that has failed.
const failedResult = "failed: "

// keyHistory records what operators do to the state of keys. It works on the leader.
type keyHistory struct {
	commands *commandWriter
	logger   *slog.Logger
}

// keyEntry is an entry of the history whose change is in progress.
type keyEntry struct {
	history keyHistory
	request *http.Request
	change  api.ChangeID
	// isRepeated says that an earlier request with the same Idempotency-Key may have made the change.
	isRepeated bool
	// result is that of the earlier request, if it has succeeded. Otherwise it is empty.
	result string
}

// begin adds an entry, before anything is changed. All readers see the cause, and only operators the keys, which are encoded.
func (h keyHistory) begin(w http.ResponseWriter, r *http.Request, aim *keyAim, cause string, keys ...string) (*keyEntry, error) {
	if problem := checkGroups(h.commands.replica.State(), keys...); problem != nil {
		return nil, problem
	}
	entry := &keyEntry{history: h, request: r}
	begun, err := aim.begin(w, r, history.RecordKeyChange{Cause: cause, Keys: strings.Join(keys, " ")}, func(id api.ChangeID) bool {
		earlier, gone := h.commands.replica.State().History().Change(id)
		if gone != nil || strings.HasPrefix(earlier.Detail, failedResult) {
			return false
		}
		if earlier.Finished != 0 {
			entry.result = earlier.Detail
		}
		return true
	})
	entry.change, entry.isRepeated = begun.Change, aim.isRepeated
	return entry, err
}

// end adds the result, which all readers see. Of an error it adds only the code, because the detail may name keys.
func (e *keyEntry) end(result string, failure error) {
	if e.result != "" {
		return
	}
	if failure != nil {
		result = failedResult + string(cmp.Or(api.CodeOf(failure), api.CodeInternal))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(e.request.Context()), keyResultTimeout)
	defer cancel()
	command := history.RecordData{Change: e.change, Result: result}
	if _, err := e.history.commands.proposer.Propose(ctx, fsm.Origin{Actor: actor(e.request)}, command); err != nil {
		e.history.logger.Warn("a change in the history lacks its result", "change", e.change, "result", result, "error", err)
	}
}
