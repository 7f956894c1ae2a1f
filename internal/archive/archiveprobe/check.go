package archiveprobe

import (
	"context"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// checkTimeout limits a node's check.
const checkTimeout = 10 * time.Second

// Check asks a node whether the bucket has the cluster's archive.
type Check struct {
	ID      string `json:"id"`
	Catalog uint64 `json:"catalog"` // the number of the last one that was committed
}

// Checked says what is wrong with the bucket. It is zero if nothing is.
type Checked struct {
	Lacks     string `json:"lacks,omitempty"`     // names objects that are missing, or cannot be read
	Lifecycle string `json:"lifecycle,omitempty"` // names a rule that removes objects
}

// CheckAny has the first node that can check the archive. Errors are *api.Problem.
func CheckAny(ctx context.Context, client *slotclient.Client, nodes []ring.Node, check Check) (checked Checked, err error) {
	if nodes = nodes[:min(len(nodes), 2)]; len(nodes) == 0 {
		return checked, api.NewProblem(api.CodeNoNodes, "no node is up that could look at the bucket")
	}
	failures := make([]error, len(nodes))
	for i, node := range nodes {
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		failures[i] = client.Call(ctx, node, slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + CheckName, Body: check}, &checked)
		if cancel(); failures[i] == nil {
			return checked, nil
		}
	}
	return checked, problemOf(nodes, failures)
}
