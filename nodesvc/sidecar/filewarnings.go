package sidecar

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
)

// warningsFile is the file in the data directory that has the warnings about files.
const warningsFile = "file-warnings.json"

// openWarnings opens the list of the service's files that are not replicated, and their audit, and has the node report both.
func (s *Sidecar) openWarnings(node *node.Config) {
	s.warnings = filewarnings.Open(filewarnings.Config{
		File: filepath.Join(node.DataDir, warningsFile), Aside: filepath.Join(node.DataDir, asideDir), Logger: s.logger,
	})
	s.auditor = audit.New(audit.Config{Aside: filepath.Join(node.DataDir, asideDir), Warn: s.warnings.Warn, Logger: s.logger})
	node.Files, node.AuditFiles = s.fileReporter(), s.auditor.Check
}

// fileReporter returns a function for node.Hooks.Files, which returns the same report until that has changed.
func (s *Sidecar) fileReporter() func() *api.FileReport {
	var mu sync.Mutex
	var warnings, whole *api.FileReport
	return func() *api.FileReport {
		mu.Lock()
		defer mu.Unlock()
		if now, audits := s.warnings.Report(), s.auditor.Report(); now != warnings || audits != whole.Audit {
			warnings, whole = now, &api.FileReport{Kinds: now.Kinds, Examples: now.Examples, Audit: audits}
		}
		return whole
	}
}

// finishAudits audits what the service has written last, in a quarter of the time that the sidecar has to stop.
func (s *Sidecar) finishAudits(ctx context.Context) {
	if s.auditor == nil {
		return
	}
	if deadline, bounded := ctx.Deadline(); bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/4)
		defer cancel()
	}
	s.auditor.Stop(ctx)
}
