package nodeslots

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// CheckedEngine is an engine that can be checked. *replication.Engine implements it.
type CheckedEngine interface {
	comparingEngine
	Differing() []api.Slot
	DamagedSlots() []api.Slot
	Sizes() []uint64
	HasFullDisk(api.Slot) bool
}

// Checks are the checks of a node's files and replicas.
type Checks struct {
	*Checker
	Engine CheckedEngine
	Audit  func(context.Context, api.Slot) (differed []string, err error)
}

// VerifyAfterDamage reads all files if the last process has found damage. Otherwise a node that could not repair it would take its slots
// back, and fail again at some later read.
func VerifyAfterDamage(ctx context.Context, dir *datadir.Dir, slots CheckedEngine, logger *slog.Logger) error {
	if !dir.IsSuspect() {
		return nil
	}
	path := dir.BesideLog(datadir.DamagedName)
	logger.Warn("the last process has found damage; reading all files before the node registers", "see", path)
	if err := slots.VerifyFiles(ctx, 0, 1, replication.Urgent); err != nil {
		return fmt.Errorf("cannot verify the files, which %s asks for: %w", path, err)
	}
	return os.Remove(path)
}
