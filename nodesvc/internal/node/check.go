package node

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// The default of Config.CheckEvery, and its limits unless it is 0.
const (
	CheckEveryDefault = 7 * 24 * time.Hour
	checkEveryMin     = time.Second
	checkEveryMax     = 366 * 24 * time.Hour
)

// checkName is a file in the directory of the log: how far the background check is.
const checkName = "check.json"

// openChecks returns nil if the engine cannot be checked.
func (n *Node) openChecks(opened *nodeslots.Opened, layout datadir.ClusterLayout) *nodeslots.Checks {
	slots, ok := opened.Engine.(nodeslots.CheckedEngine)
	if !ok {
		return nil
	}
	audit := n.config.AuditFiles
	if audit == nil {
		audit = func(context.Context, api.Slot) ([]string, error) { return nil, nil }
	}
	return &nodeslots.Checks{Engine: slots, Audit: audit, Checker: nodeslots.NewChecker(nodeslots.CheckerConfig{
		Engine: slots, Slots: 1 << layout.SlotBits, Every: n.config.CheckEvery, Compares: opened.State == api.StateManaged,
		Path: n.dir.BesideLog(checkName), Logger: n.logger,
	})}
}
