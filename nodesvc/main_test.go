package nodesvc

import (
	"net/http"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// AlarmsHandler returns the handler with which a sidecar's service changes its alarms.
func (n *Node) AlarmsHandler() http.Handler { return n.node.Alarms.ForService() }
