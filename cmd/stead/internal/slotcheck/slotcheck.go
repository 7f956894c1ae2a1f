// Package slotcheck has the nodes of a cluster check their files and compare their replicas now, for stead slots check. The nodes read,
// compare and repair. This package asks them, asks again until repairs are done, and sums up.
//
// Its invariant: a slot counts as sound or repaired only if a comparison has shown that all of its replicas are the same.
package slotcheck

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	parallel    = 8       // requests at a time
	responseMax = 1 << 20 // bytes
)

// Config configures a check.
type Config struct {
	Nodes slotclient.Config
	// Wait is for how long slots are compared again, while none of them gets a result, if they are being repaired or lack a replica.
	Wait time.Duration
	// Progress is called with how much of a stage is done, from several goroutines, but one call at a time.
	Progress func(stage string, done, all int)
}

// Report is the result of a check.
type Report struct {
	Nodes []NodeResult `json:"nodes"`
	Same  int          `json:"same"` // slots whose replicas were the same
	// Repaired has the slots whose replicas differed and are the same now, each with the comparison that has shown the difference.
	Repaired []api.SlotCheck `json:"repaired"`
	// Differed has the files of services in which an audit has found something else than the replicas had.
	Differed []string `json:"differed,omitempty"`
	// Open has the last comparison of all other slots.
	Open []api.SlotCheck `json:"open"`
}

// NodeResult says whether the files of a node are sound. They are if it has only the node.
type NodeResult struct {
	Node       api.NodeID `json:"node"`
	Damaged    string     `json:"damaged,omitempty"`    // which file is damaged
	Incomplete string     `json:"incomplete,omitempty"` // why not all files were read
}

// IsSound reports whether everything was checked, and is sound now.
func (r Report) IsSound() bool {
	return len(r.Open) == 0 && !slices.ContainsFunc(r.Nodes, func(n NodeResult) bool { return n != NodeResult{Node: n.Node} })
}

// Check is a check in progress.
type Check struct {
	config Config
	nodes  *slotclient.Client

	mu     sync.Mutex
	report Report
}

// New begins a check with a version of the ring. The caller closes it.
func New(config Config, view *ring.View) *Check {
	return &Check{
		config: config, nodes: slotclient.New(config.Nodes, view),
		report: Report{Nodes: []NodeResult{}, Repaired: []api.SlotCheck{}, Open: []api.SlotCheck{}},
	}
}

// Close closes the connections.
func (c *Check) Close() { c.nodes.Close() }

// Report returns what the check has found, in the order of nodes and slots.
func (c *Check) Report() Report {
	bySlot := func(a, b api.SlotCheck) int { return cmp.Compare(a.Slot, b.Slot) }
	slices.SortFunc(c.report.Nodes, func(a, b NodeResult) int { return cmp.Compare(a.Node, b.Node) })
	slices.SortFunc(c.report.Repaired, bySlot)
	slices.SortFunc(c.report.Open, bySlot)
	slices.Sort(c.report.Differed)
	return c.report
}

// post sends a request to a node, and decodes the response into result.
func (c *Check) post(ctx context.Context, node ring.Node, path string, result any) error {
	response, err := c.nodes.Open(ctx, node, slotclient.Request{Method: http.MethodPost, Target: path, IsWrite: true, Unsupported: "it cannot be checked"})
	if slotclient.LacksPath(err) {
		return fmt.Errorf("node %s cannot be checked", node.ID)
	} else if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, responseMax))
	if err = errors.Join(err, json.Unmarshal(body, result)); err != nil {
		return fmt.Errorf("%w: cannot read the response of node %s: %w", slotclient.ErrAgain, node.ID, err)
	}
	return nil
}
