package doctor

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/doctor"
)

// TestMetricsOver: a service without metrics is an error, and so is another node.
func TestMetricsOver(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("stead_node_disk_full 1\n"))
	})
	f := func(handler http.Handler, wantText, wantErr string) {
		t.Helper()
		node := httptest.NewServer(handler)
		defer node.Close()
		text, err := metricsOver(transport.Security{})(t.Context(), "c1", transport.Identity{Role: transport.RoleNode, Name: "n1"}, node.Listener.Addr().String())
		if string(text) != wantText || (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
			t.Errorf("got %q, %v", text, err)
		}
	}
	f(mux, "stead_node_disk_full 1\n", "")
	f(http.NotFoundHandler(), "", "node n1 responded with 404")
	f(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		api.NewProblem(api.CodeWrongNode, "not %s of %s", r.Header.Get(api.HeaderNode), r.Header.Get(api.HeaderCluster)).WriteTo(w)
	}), "", "not n1 of c1 (wrong_node)")
}

// TestSubjectOfFindings: the table calls the cluster's warnings by that name, and other checks as JSON does.
func TestSubjectOfFindings(t *testing.T) {
	for check, want := range map[string]string{"alarms": "warnings", "key-alarms": "key-alarms", "ring": "ring"} {
		if got := subjectOf(doctor.Finding{Check: check}); got != want {
			t.Errorf("%s is printed as %s, want %s", check, got, want)
		}
	}
}
