package sidecar

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node/controlclient"
	"github.com/stead-io/stead/tests/wait"
)

// suspectsControl is a control plane that accepts suspects.
type suspectsControl struct {
	controlclient.Plane
	reports chan api.SuspectReport
}

func (c suspectsControl) ReportSuspects(_ context.Context, _ api.NodeID, report api.SuspectReport) (api.ChangeResponse, error) {
	c.reports <- report
	return api.ChangeResponse{}, nil
}

// TestEndOfServiceThatRunsAlone: the sidecar has no command, and notices the end by the broken request.
func TestEndOfServiceThatRunsAlone(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	service := new(http.Server)
	service.Handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/crash" {
			_ = service.Close()
		}
	})
	go func() { _ = service.Serve(listener) }()
	defer service.Close()
	basic := newTestControl()
	control := suspectsControl{controlclient.Complete(basic), make(chan api.SuspectReport, 1)}
	config := testConfig(control, listener.Addr().String())
	config.HealthInterval = time.Minute
	sidecar := openSidecar(t, config)
	basic.await(t, "beat")
	get(t, sidecar.Addr(), "/crash")
	select {
	case report := <-control.reports:
		if got := fmt.Sprint(report.Failure, " ", report.Keys); got != "killed [acme]" || report.Validate() != nil {
			t.Errorf("the report is %+v", report)
		}
	case <-time.After(wait.Limit):
		t.Error("there is no report")
	}
}
