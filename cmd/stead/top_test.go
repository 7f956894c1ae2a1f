package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

// TestTopWithAnEarlierLeader checks that the error says what to do.
func TestTopWithAnEarlierLeader(t *testing.T) {
	earlier := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		api.NewProblem(api.CodeNotFound, "/v1/traffic is not a path of the control API").WriteTo(w)
	}))
	defer earlier.Close()
	var out strings.Builder
	if code := run([]string{"top", "--control", earlier.URL}, &out, &out); code != exit.CodeFailed || !strings.Contains(out.String(), "finish the upgrade") {
		t.Errorf("exit code %d, printed %s", code, out.String())
	}
}
