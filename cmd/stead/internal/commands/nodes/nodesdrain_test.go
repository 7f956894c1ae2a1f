package nodes

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
	"github.com/stead-io/stead/tests/wait"
)

// TestDrainWaits: the command waits until the drain is ended or Ctrl-C is pressed.
func TestDrainWaits(t *testing.T) {
	f := func(node api.Node, then func(context.CancelFunc), want, next string) {
		t.Helper()
		ctx, interrupt := context.WithTimeout(t.Context(), wait.Limit)
		defer interrupt()
		mux := http.NewServeMux()
		mux.HandleFunc("GET /v1/nodes/n2", func(w http.ResponseWriter, _ *http.Request) { fakecontrol.Respond(w, node) })
		mux.HandleFunc("GET /v1/slots", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("after") {
				then(interrupt)
				<-r.Context().Done()
				return
			}
			fakecontrol.ServeSlots(w, r)
		})
		server := httptest.NewServer(mux)
		defer server.Close()
		made, err := client.New(client.Config{Members: []string{server.URL}})
		if err != nil {
			t.Fatal(err)
		}
		defer made.Close()
		var stderr strings.Builder
		command := &cobra.Command{}
		command.SetContext(ctx)
		command.SetErr(&stderr)
		err = AwaitDrained(connection.NewSession(command, made, output.AsTable), "n2", api.ChangeResponse{}, 0)
		if err == nil || err.Error() != want || exit.NextStep(err) != next {
			t.Errorf("got %v (next %q), want %q", err, exit.NextStep(err), want)
		}
		if errors.As(err, new(exit.UsageError)) {
			t.Error("the command line was fine")
		}
	}
	draining := fakecontrol.Nodes().Nodes[1]
	f(draining, func(interrupt context.CancelFunc) { interrupt() }, "no longer waiting; the drain of n2 continues",
		"to continue waiting: stead nodes drain n2; to end the drain: stead nodes undrain n2")
	back := draining
	back.Draining = false
	f(back, func(context.CancelFunc) {}, "the drain of n2 was ended; it still holds 2 slots", "")
}
