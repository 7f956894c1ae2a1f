package chaos

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestClassify checks that requests which may have been applied count as unknown.
func TestClassify(t *testing.T) {
	f := func(status int, code api.Code, want outcome) {
		t.Helper()
		var body []byte
		if code != "" {
			problem := api.NewProblem(code, "so it is")
			body, _ = json.Marshal(problem)
			status = problem.Status
		}
		if got, name := classify(status, body); got != want {
			t.Errorf("%d %s is %d (%s), want %d", status, code, got, name, want)
		}
	}
	f(http.StatusOK, "", outcomeAnswered)
	f(http.StatusCreated, "", outcomeAnswered)
	f(http.StatusNoContent, "", outcomeAnswered)
	f(http.StatusNotFound, "", outcomeAnswered)
	f(0, api.CodePrecondition, outcomeAnswered)
	f(0, api.CodeNotOwner, outcomeRefused)
	f(0, api.CodeSlotMoving, outcomeRefused)
	f(0, api.CodeTooFewInSync, outcomeRefused)
	f(0, api.CodeStorageFull, outcomeRefused)
	f(0, api.CodeOwnerDown, outcomeRefused)
	f(0, api.CodeNotConfirmed, outcomeRefused)
	f(0, api.CodeOutcomeUnknown, outcomeUnknown)
	f(0, api.CodeOwnerFailed, outcomeUnknown)
	f(0, api.CodeOwnerTimeout, outcomeUnknown)
	f(0, api.CodeStorageFailed, outcomeUnknown)
	f(0, api.CodeNoKey, outcomeInvalid)
	f(0, api.CodeNoRoute, outcomeInvalid)
	f(http.StatusTeapot, "", outcomeInvalid)
}

// TestClassifyError checks that a failed request counts as refused only if it cannot have been sent.
func TestClassifyError(t *testing.T) {
	closed := &http.Client{}
	_, err := closed.Get("http://127.0.0.1:1/")
	if got, _ := classifyError(err); got != outcomeRefused {
		t.Errorf("%v is %d", err, got)
	}
	ctx, cancel := context.WithDeadline(t.Context(), time.Now().Add(-time.Second))
	defer cancel()
	if got, _ := classifyError(ctx.Err()); got != outcomeUnknown {
		t.Errorf("%v is %d", ctx.Err(), got)
	}
}
