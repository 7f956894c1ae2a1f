package sidecar

import (
	"context"
	"path/filepath"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
)

// Names in the data directory.
const (
	warningsFile = "file-warnings.json" // has the warnings about files
	asideDir     = "set-aside"          // has the files that were in the way
)

// fileAudits has the warnings about the service's files that are not replicated, and the audit of those that are.
type fileAudits struct {
	warnings *filewarnings.List
	auditor  *audit.Auditor
}

func openFileAudits(env *environment) fileAudits {
	dataDir := env.config.Node.DataDir
	aside := filepath.Join(dataDir, asideDir)
	warnings := filewarnings.Open(filewarnings.Config{File: filepath.Join(dataDir, warningsFile), Aside: aside, Logger: env.logger})
	return fileAudits{warnings: warnings, auditor: audit.New(audit.Config{Aside: aside, Warn: warnings.Warn, Logger: env.logger})}
}

// reporter returns a function for node.Hooks.Files, which returns the same report until that has changed.
func (a fileAudits) reporter() func() *api.FileReport {
	var mu sync.Mutex
	var warnings, whole *api.FileReport
	return func() *api.FileReport {
		mu.Lock()
		defer mu.Unlock()
		if now, audits := a.warnings.Report(), a.auditor.Report(); now != warnings || audits != whole.Audit {
			warnings, whole = now, &api.FileReport{Kinds: now.Kinds, Examples: now.Examples, Audit: audits}
		}
		return whole
	}
}

// fileEraser is a keeper that has files of keys.
type fileEraser interface {
	Erase(ctx context.Context, slot api.Slot, key []byte) error
	Owner(slot api.Slot, key []byte) filewarnings.Owner
}

// erase removes a key's files from a keeper. What the keeper has set aside goes, too.
func (a fileAudits) erase(ctx context.Context, keeper fileEraser, slot api.Slot, key []byte) error {
	if err := keeper.Erase(ctx, slot, key); err != nil {
		return err
	}
	return a.warnings.Erase(keeper.Owner(slot, key))
}

// finish audits what the service has written last, in a quarter of the time that the sidecar has to stop.
func (a fileAudits) finish(ctx context.Context) {
	ctx, cancel := withShareOfTime(ctx, 4)
	defer cancel()
	a.auditor.Stop(ctx)
}
