package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// hostileText has what would control a terminal, or turn its line around.
const hostileText = "a\x1b[2J\u009b2J\r\u202e\u2066z"

func expectNoControls(t *testing.T, output string) {
	t.Helper()
	if strings.ContainsAny(output, "\x1b\u009b\r\u202e\u2066") || !strings.Contains(output, "[2J") {
		t.Errorf("%q", output)
	}
}

// TestOutputHasNoControls: in tables, JSON and errors. JSON keeps its meaning.
func TestOutputHasNoControls(t *testing.T) {
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/ring/changes" {
			api.NewProblem(api.CodeInvalid, "%s", hostileText).WriteTo(w)
			return
		}
		_ = json.NewEncoder(w).Encode(api.ChangeList{Changes: []api.Change{{ID: 1, Detail: hostileText}}})
	}))
	defer member.Close()
	f := func(args ...string) []byte {
		t.Helper()
		var out bytes.Buffer
		run(append(args, "--control", member.Listener.Addr().String()), &out, &out)
		expectNoControls(t, out.String())
		return out.Bytes()
	}
	f("nodes")
	f("ring", "history")
	var list api.ChangeList
	if err := json.Unmarshal(f("ring", "history", "-o", "json"), &list); err != nil || list.Changes[0].Detail != hostileText {
		t.Errorf("%+v, %v", list, err)
	}
}
