package sidecar

import (
	"path/filepath"

	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/filewarnings"
)

// warningsFile is the file in the data directory that has the warnings about files.
const warningsFile = "file-warnings.json"

// openWarnings opens the list of the service's files that are not replicated, and has the node report it.
func (s *Sidecar) openWarnings(node *nodesvc.Config) {
	s.warnings = filewarnings.Open(filewarnings.Config{
		File: filepath.Join(node.DataDir, warningsFile), Aside: filepath.Join(node.DataDir, asideDir), Logger: s.logger,
	})
	node.Files = s.warnings.Report
}
